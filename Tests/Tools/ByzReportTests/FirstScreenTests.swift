import ByzMetrics
import ByzProtocol
import ByzRunStore
import ByzTopology
import Testing

@testable import ByzReport

@Suite struct FirstScreenTests {
  /// The last worker's update arrives in every fourth of 100 steps. Worker i has the loss i + step.
  private func report(workers: String) throws -> ReportPage {
    let text = """
      model: {analytic: quadratic}
      security: none
      training: {steps: 100, evaluate_every: 50}
      servers: {nodes: [{id: server-0, site: south, address: "tcp://127.0.0.1:7000"}]}
      workers: \(workers)
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
    let all = fixture.topology.quorums.workerIDs
    let updates = (1...100).map {
      MetricsEvent.updated(step: $0, workers: $0 % 4 == 0 ? all : all.dropLast(), selected: Selection(all.dropLast()))
    }
    try fixture.write([.started(at: 1)] + updates + [.evaluated(step: 100, accuracy: 0.875, loss: 1)], of: .server(0))
    for worker in all {
      let steps = (1...100).map {
        MetricsEvent.estimated(step: $0, loss: Double(worker.index + $0), servers: [], source: .median, distances: [])
      }
      try fixture.write(steps, of: worker)
    }
    return ReportPage([try fixture.history()])
  }

  private func firstScreen(of report: ReportPage) throws -> String {
    try #require(report.fragments.first { $0.id == "result" }).content.text.replacing(/(<[^>]*>|\s)+/, with: " ")
  }

  @Test func sitesHaveNamesAndOneColourEach() throws {
    let nodes = ["north", "east", "west", "south"].enumerated().map { "{id: worker-\($0), site: \($1)}" }
    let report = try report(workers: "{byzantine: 1, nodes: [\(nodes.joined(separator: ", "))]}")
    let text = try firstScreen(of: report)
    #expect(text.contains("right on 87.5 % of the test examples"))
    #expect(text.contains("In trouble: south (worker-3)."))
    #expect(text.contains("often late 25 % 0.00"))
    #expect(text.contains("step 100 south (server-0): 0.875"))
    let lines = Figures(runs: report.runs).all.flatMap(\.lines).filter { $0.name != nil }
    #expect(Set(lines.map(\.tint)).count == 4)
    #expect(Set(lines.filter { $0.name?.hasPrefix("south") == true }.map(\.tint)).count == 1)
    #expect(report.points.last { $0.figure == "training-loss" && $0.of == "worker-2" }?.y == 101.5)
  }

  @Test func manyWorkersShareRowsAndLines() throws {
    let report = try report(workers: "{count: 21, byzantine: 1}")
    let text = try firstScreen(of: report)
    #expect(text.contains("In trouble: worker-20."))
    #expect(text.contains("25 % 0.00 server-0"))
    #expect(text.contains("worker-0 to 19"))
    #expect(report.page.contains("median of 21 nodes: 109.5"))
  }
}
