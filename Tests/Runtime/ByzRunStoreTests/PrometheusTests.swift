import ByzNumerics
import ByzProtocol
import ByzTopology
import ByzTransport
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

@Suite struct PrometheusTests {
  @Test func metricsOfANode() throws {
    let text = try metricsText(of: .server(0)) { record, traffic in
      record.note(
        .updated(step: 1, parameters: Vector([1]), contributors: [.worker(0), .worker(1)], selected: [.worker(1)]))
      traffic.countSent(.vector(.model, step: 1, Vector(repeating: 1, count: 9)))
      traffic.countDropped(from: nil, #"a "strange" reason\"#)
    }
    let lines = text.split(separator: "\n").map(String.init)
    for line in [
      #"byzsgd_step{node="server-0"} 1.0"#,
      #"byzsgd_selected_ratio{node="server-0",peer="worker-0"} 0.0"#,
      #"byzsgd_selected_ratio{node="server-0",peer="worker-1"} 1.0"#,
      #"byzsgd_sent_bytes_total{node="server-0",kind="model"} 100.0"#,
      #"byzsgd_dropped_messages_total{node="server-0",peer="unknown",reason="a \"strange\" reason\\"} 1.0"#,
    ] {
      #expect(lines.contains(line), "\(line)\n\(text)")
    }
  }

  /// Prometheus rejects duplicate names and values without a type.
  @Test func eachNameHasOneType() throws {
    let text = try metricsText(of: .worker(1)) { _, _ in }
    let types = text.matches(of: /# TYPE (\w+) (gauge|counter)\n/).map { String($0.1) }
    #expect(Set(types).count == types.count)
    let names = text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { String($0.prefix { $0 != "{" }) }
    #expect(Set(names) == Set(types))
  }

  private func metricsText(of node: NodeID, _ work: (NodeRecord, inout TrafficCounters) -> Void) throws -> String {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 10}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    let temporary = TemporaryDirectory()
    let directory = RunDirectory(path: temporary["run"])
    let record = try NodeRecord(of: node, in: topology, directory: directory)
    var traffic = TrafficCounters()
    work(record, &traffic)
    let usage = ResourceUsage(step: 1, residentBytes: 1, proportionalBytes: 1, cpu: CPUTime())
    return PrometheusText(of: record.snapshot(traffic), using: usage, steps: 10).text
  }
}
