import ByzTopology
import Testing

struct LeavingTests {
  /// A trusted server waits for all workers until one has left.
  @Test(arguments: [5, 6]) func theRuleMustAcceptTheWorkersThatRemain(workers: Int) throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic}
        training: {aggregation: krum}
        servers: {count: 1, byzantine: 0}
        workers: {count: \(workers), byzantine: 1}
        simulation: {leaves: {worker-4: 10}}
        """, file: "test.yaml")
    #expect(((try? topology.described(by: topology.model)) == nil) == (workers == 5))
  }
}
