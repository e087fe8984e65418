import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation

/// Default times, and links on which a vector takes 32 s.
@Suite struct SlowVectorTests {
  @Test func requestsAreFewAndEveryWorkerCounts() throws {
    let text = """
      model: {analytic: quadratic, dimension: 1000}
      training: {steps: 12, gather_every: 4}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      simulation: {mbit_per_s: 0.001}
      """
    let (result, events) = watch(try Topology(yaml: text, file: "/t.yaml"))
    var requests = 0
    var vectors = 0
    var used = [NodeID: Int]()
    for event in events {
      switch event.what {
      case .sent(.request, let receivers): requests += receivers.count
      case .sent(.vector, let receivers): vectors += receivers.count
      case .reported(.updated(_, _, let contributors, _, _)):
        for worker in contributors { used[worker, default: 0] += 1 }
      default: break
      }
    }
    #expect(result.violations.isEmpty)
    #expect(requests <= 12 * vectors, "\(requests) requests for \(vectors) vectors")
    #expect(used.count == 7 && used.values.allSatisfy { $0 >= 5 * 12 * 3 / 4 }, "\(used)")
  }
}
