import ByzAggregation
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
      model: {analytic: quadratic, dimension: 130, noise: 1}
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
      if case .reported(.updated(_, _, _, let selected, _)) = event.what { counts.insert(selected.count) }
    }
    #expect(counts == [4])
  }
}
