import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Runs with `fedavg`, whose momentums are longer than their models.
@Suite(.slow) struct WeightedRunTests {
  private func topology(_ precision: Precision, fault: String) throws -> Topology {
    let text = """
      model: {analytic: quadratic, dimension: 1030, noise: 1}
      training: {steps: 12, aggregation: fedavg, precision: \(precision)}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: \(fault.hasPrefix("worker") ? 1 : 0)}
      """
    return try Topology(yaml: text, file: "run.yaml", faults: [fault])
  }

  @Test(arguments: [Precision.float32, .int4], ["reversed", "false-votes", "arbitrary", "silent"])
  func aServerDoesNoHarm(precision: Precision, fault: String) throws {
    #expect(Swarm.run(try topology(precision, fault: "server-4=\(fault)")).violations == [])
  }

  @Test(arguments: [Precision.float32, .int4], ["reversed", "little-is-enough"])
  func anAttackerKeepsItsWeight(precision: Precision, fault: String) throws {
    var counts: Set<Int> = []
    _ = Swarm.run(try topology(precision, fault: "worker-3=\(fault)")) { event in
      if case .reported(.updated(_, _, _, let selected, _)) = event.what { counts.insert(selected.workers.count) }
    }
    #expect(counts == [4])
  }
}

/// With `fedavg` and momentum at the servers, a faulty server does not change the global model.
@Suite(.slow) struct ServerMomentumTests {
  private static let steps = 30
  private static let gatherEvery = 3
  private static let text = """
    model: {analytic: quadratic, dimension: 1030, noise: 1}
    training:
      steps: \(steps)
      gather_every: \(gatherEvery)
      aggregation: fedavg
      learning_rate: 0.005
      momentum: {at: server, form: nesterov, coefficient: 0.9}
    servers: {count: 4, byzantine: 1}
    workers: {count: 4, byzantine: 0}
    quorum: {start_grace_ms: 500}
    simulation: {gradient_ms: 1000, delay_ms: {from: 5, to: 20}}
    """

  /// The models that the honest servers compute, by step.
  private func models(set assignments: [String], faults: [String] = []) throws -> [Int: [Vector]] {
    let topology = try Topology(yaml: Self.text, file: "run.yaml", overriding: assignments, faults: faults)
    var models: [Int: [Vector]] = [:]
    let result = Swarm.run(topology) { event in
      guard topology.faults[event.node] == nil else { return }
      if case .reported(.updated(let step, let model, _, _, _)) = event.what {
        models[step, default: []].append(model)
      }
    }
    #expect(result.violations == [])
    return models
  }

  /// The steps of which `models` has none, or another one than `expected`.
  private func differingSteps(of models: [Int: [Vector]], from expected: [Int: [Vector]]) -> [Int] {
    (1...Self.steps).filter { step in
      guard let found = models[step], let wanted = expected[step]?.first else { return true }
      return found.contains { $0 != wanted }
    }
  }

  @Test(arguments: [Precision.float32, .int8], ["crash:step=2", "reversed", "false-votes", "split-growth"])
  func aFaultyServerChangesNoModel(precision: Precision, fault: String) throws {
    let assignments = ["training.precision=\(precision)"]
    let expected = try models(set: assignments)
    let attacked = try models(set: assignments, faults: ["server-3=\(fault)"])
    let differing = differingSteps(of: attacked, from: expected)
    #expect(differing == [])
  }

  @Test(arguments: ["adam", "yogi"], ["crash:step=2", "reversed", "false-votes"])
  func aFaultyServerChangesNoAdaptiveModel(form: String, fault: String) throws {
    let assignments = ["training.momentum.form=\(form)"]
    let attacked = try models(set: assignments, faults: ["server-3=\(fault)"])
    #expect(differingSteps(of: attacked, from: try models(set: assignments)) == [])
  }

  @Test(arguments: ["adam", "yogi"]) func bothMomentsOutlastAPowerFailure(form: String) throws {
    let assignments = ["training.momentum.form=\(form)"]
    let resumed = try models(set: assignments + ["simulation.outages=[{at_ms: 12500, after_ms: 1000}]"])
    #expect(differingSteps(of: resumed, from: try models(set: assignments)) == [])
  }

  /// The hostile server can choose between the moments of the restarted one and those of the others.
  @Test(arguments: ["adam", "yogi"], ["reversed", "split-growth", "arbitrary"])
  func aHostileAndARestartedServerCauseNoLongStep(form: String, fault: String) throws {
    let restart = "simulation.restarts=[{node: server-0, at_ms: 10500, after_ms: 2000, disk: true}]"
    let found = try models(set: ["training.momentum.form=\(form)", restart], faults: ["server-3=\(fault)"])
    let limit = Float(0.005 * 2.35 * Double(Self.gatherEvery))
    for (step, models) in found {
      guard let previous = found[step - 1]?.first else { continue }
      let moves = models.flatMap { zip($0.elements, previous.elements).map { abs($0 - $1) } }
      #expect(moves.allSatisfy { $0 <= limit }, "step \(step)")
    }
  }

  /// If the first server kept its stale momentum, the second restart would be one fault too many.
  @Test func oneGatherRepairsARestartedServer() throws {
    let first = "{node: server-0, at_ms: 6500, after_ms: 2000, disk: true}"
    let second = "{node: server-1, at_ms: 18500, after_ms: 2000, disk: false}"
    let expected = try models(set: [])
    let restarted = try models(set: ["simulation.restarts=[\(first), \(second)]"])
    let differing = differingSteps(of: restarted, from: expected)
    #expect(differing.count <= 2 * (Self.gatherEvery - 1), "\(differing)")
    #expect(!differing.contains(Self.steps))
  }
}
