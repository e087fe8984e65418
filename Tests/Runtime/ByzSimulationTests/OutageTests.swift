import ByzAdversary
import ByzNumerics
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation

/// Runs in which all nodes stop.
@Suite struct OutageTests {
  /// A run with equally fast nodes, which stop orderly at `time`.
  private func run(stoppedAt time: Double? = nil) -> [TraceEvent] {
    let outages = time.map { [Schedule.Outage(at: $0, after: 0, isOrderly: true)] } ?? []
    let draft = quadratic(steps: 40, schedule: Schedule(delay: 1...1, outages: outages))
    var training = draft.training
    var settings = draft.settings
    training.momentum = Momentum(coefficient: 0.9, form: .dampened)
    settings.graceMilliseconds = 1_000
    settings.startGraceMilliseconds = 1_000
    settings.checkpointEvery = 5
    let (result, occurrences) = watch(
      Topology(
        name: "outage", seed: 1, model: draft.model, training: training, quorums: draft.quorums, settings: settings,
        schedule: draft.schedule, rule: draft.rule))
    #expect(result.violations.isEmpty, "\(result.violations)")
    return occurrences
  }

  /// The models of `step`, and when the last server reached it.
  private func models(of step: Int, in occurrences: [TraceEvent]) -> (models: Set<Vector>, time: Double) {
    var found: (models: Set<Vector>, time: Double) = ([], 0)
    for occurrence in occurrences {
      guard case .reported(.updated(step, let parameters, _, _, _)) = occurrence.what else { continue }
      found = (found.models.union([parameters]), occurrence.time.seconds * 1000)
    }
    return found
  }

  /// With n_ps = 3 f_ps + 1 and a dead server, there cannot be 2 f_ps + 1 checkpoints of other servers.
  @Test func aSynchronousRunResumesWithoutADeadServer() {
    let mode = ProtocolKind.synchronous
    let draft = quadratic(steps: 20)
    let training = TrainingParameters(
      steps: 20, gatherEvery: 5, learningRate: LearningRate(initial: 0.2), momentum: nil, batch: 1,
      evaluateEvery: 20)
    var settings = draft.settings
    settings.checkpointEvery = 3
    settings.kind = mode
    settings.deltaMilliseconds = 50
    let (result, occurrences) = watch(
      Topology(
        name: "dead", seed: 1, model: draft.model, training: training,
        quorums: Quorums(servers: (4, 1), workers: (4, 1), in: mode), settings: settings,
        faults: [.server(3): FaultSpecification(name: "crash", parameters: ["step": 0])],
        schedule: Schedule(delay: 1...1, outages: [Schedule.Outage(at: 100, after: 50)]), rule: draft.rule))
    #expect(result.violations.isEmpty, "\(result.violations)")
    #expect(occurrences.contains { if case .reported(.resumed) = $0.what { true } else { false } })
  }

  /// If all nodes stop after a gather and with no momentum in flight, the resumed run gives the same models as an
  /// uninterrupted one.
  @Test func aResumedRunGivesTheSameModels() {
    let undisturbed = run()
    let end = models(of: 40, in: undisturbed).models
    #expect(end.count == 1)
    for step in stride(from: 5, to: 40, by: 5) {
      let stopped = run(stoppedAt: models(of: step, in: undisturbed).time + 0.5)
      let resumed = stopped.compactMap { occurrence in
        if case .reported(.resumed(let step, _)) = occurrence.what { step } else { nil }
      }
      #expect(resumed.max() == step && models(of: 40, in: stopped).models == end, "\(step): \(resumed)")
    }
  }
}
