import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests

/// The default rule undoes most of a gather's move. That must not drive honest servers apart.
@Suite(.slow) struct RuleMemoryTests {
  /// The largest distance between two servers' models in the step before each gather.
  private func spreads(workers: Int, grace: Int, faults: [NodeID: FaultSpecification] = [:]) -> [Double] {
    let steps = 1_000
    let period = 25
    let topology = Topology(
      name: "quadratic", seed: 1, model: AnalyticProblem.quadratic(dimension: 50, noise: 1),
      training: TrainingParameters(
        steps: steps, gatherEvery: period, learningRate: LearningRate(initial: 0.05), momentum: .default, batch: 1,
        evaluateEvery: steps),
      quorums: Quorums(servers: (5, 1), workers: (workers, 2)),
      settings: ProtocolSettings(graceMilliseconds: grace, startGraceMilliseconds: grace), faults: faults,
      schedule: Schedule(), rule: GuardedMinimumDiameterAveraging())
    var models: [Int: [Vector]] = [:]
    for occurrence in watch(topology).occurrences {
      if case .reported(.updated(let step, let model, _, _, _)) = occurrence.what {
        models[step, default: []].append(model)
      }
    }
    return stride(from: period - 1, to: steps, by: period).map { step in
      let models = models[step] ?? []
      return models.flatMap { model in models.map(model.distance) }.max() ?? .nan
    }
  }

  @Test func serversWithDifferentMomentumsStayClose() {
    let spreads = spreads(workers: 10, grace: 0)
    #expect(spreads[0] > 0 && spreads.suffix(5).reduce(0, +) < 2 * spreads[2..<7].reduce(0, +), "\(spreads)")
  }

  @Test func serversAgreeAgainAfterAnEquivocation() {
    let fault = FaultSpecification(name: "equivocation", parameters: ["until": 50])
    let spreads = spreads(workers: 7, grace: 1_000, faults: [.worker(6): fault])
    #expect(spreads[spreads.count - 1] < spreads[2] / 3, "\(spreads)")
  }
}
