import ByzAdversary
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzText
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// One server and two workers, as many as declared, that waste the time or bandwidth of the others.
@Suite(.slow) struct FairShareTests {
  private static let greedy: [NodeID] = [.server(4), .worker(5), .worker(6)]

  private static func topology(
    _ fault: FaultSpecification?, steps: Int = 200, gatherEvery: Int = 10, schedule: Schedule = Schedule()
  ) -> Topology {
    Topology(
      name: "shares", seed: 1, model: AnalyticProblem.quadratic(dimension: 3, noise: 1),
      training: TrainingParameters(
        steps: steps, gatherEvery: gatherEvery, learningRate: LearningRate(initial: 0.2), momentum: nil, batch: 1,
        evaluateEvery: steps),
      quorums: Quorums(servers: (5, 1), workers: (7, 2)),
      settings: ProtocolSettings(startGraceMilliseconds: 0),
      faults: fault.map { fault in Dictionary(uniqueKeysWithValues: greedy.map { ($0, fault) }) } ?? [:],
      schedule: schedule, rule: MinimumDiameterAveraging())
  }

  private static func seconds(_ fault: FaultSpecification, gradient: Double, gatherEvery: Int) -> Double {
    let schedule = Schedule(delay: 0.1...1, gradient: gradient)
    let result = Swarm.run(topology(fault, steps: 60, gatherEvery: gatherEvery, schedule: schedule))
    #expect(result.violations == [])
    return result.end.seconds
  }

  /// With late nodes a run is at least half as fast as with silent ones.
  @Test(arguments: [2.0, 20, 200], [2, 10]) func lateNodesSlowARunAtMostLikeSilentOnes(
    gradient: Double, gatherEvery: Int
  ) {
    let silent = Self.seconds(FaultSpecification(name: "silent"), gradient: gradient, gatherEvery: gatherEvery)
    for milliseconds in [1.0, 3, 8, 20, 49] {
      // An attack without an effect makes the nodes Byzantine, so the run ends without them, as without silent ones.
      let late = FaultSpecification([
        Specification(name: "flood", parameters: ["copies": 0]),
        Specification(name: "slow", parameters: ["ms": milliseconds]),
      ])
      let seconds = Self.seconds(late, gradient: gradient, gatherEvery: gatherEvery)
      #expect(seconds < 2 * silent, "\(milliseconds) ms late: \(seconds) s instead of \(silent) s")
    }
  }

  /// Servers wait for a worker that is a little slow.
  @Test func honestNodesAreWaitedFor() {
    let schedule = Schedule(delay: 0.1...1, gradient: 20, slow: [.worker(3): 1])
    let (result, occurrences) = watch(Self.topology(nil, schedule: schedule))
    #expect(result.violations == [])
    let numbers = occurrences.compactMap { occurrence -> Int? in
      guard case .reported(.updated(_, _, let contributors, _, _)) = occurrence.what else { return nil }
      return contributors.count
    }
    #expect(numbers.count == 1000 && numbers.count { $0 == 7 } > 990)
  }

  /// The number of vectors that honest nodes send to nodes with `fault`.
  private func vectorsSent(_ fault: FaultSpecification?) -> Int {
    let (result, occurrences) = watch(Self.topology(fault))
    #expect(result.violations == [])
    return occurrences.reduce(0) { sum, occurrence in
      guard case .sent(.vector, let receivers) = occurrence.what, !Self.greedy.contains(occurrence.node) else {
        return sum
      }
      return sum + receivers.count { Self.greedy.contains($0) }
    }
  }

  /// They request 21 times as often, and receive a few more vectors.
  @Test func greedyNodesGainLittle() {
    let usual = vectorsSent(nil)
    let greedy = vectorsSent(FaultSpecification(name: "greedy"))
    #expect(greedy > usual && greedy < 4 * usual, "\(greedy) vectors instead of \(usual)")
  }
}
