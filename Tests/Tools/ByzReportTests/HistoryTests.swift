import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzReport
@testable import ByzRunStore

@Suite struct HistoryTests {
  @Test func ofALongRunSomeStepsAreKept() throws {
    var values = Downsampled<Int>(unit: 5)
    for step in stride(from: 5, through: 100_000, by: 5) where values.keeps(step) { values[step] = step }
    #expect(values.values.count > 500 && values.values.count <= 1024)
    let steps = values.sorted.map(\.step)
    #expect(zip(steps, steps.dropFirst()).allSatisfy { $1 - $0 == values.stride })
    values.removeSteps(after: 50_000)
    #expect(values.sorted.last.map { $0.step <= 50_000 } == true)
  }

  /// The data on all pairs of nodes must fit into memory.
  @Test(arguments: [(5, 7, 1024), (100, 1000, 128)]) func ofManyNodesFewerStepsAreKept(
    servers: Int, workers: Int, maxCount: Int
  ) throws {
    let text = TemporaryRunDirectory.text().replacing("count: 5", with: "count: \(servers)")
      .replacing("count: 7", with: "count: \(workers)")
    #expect(try Topology(yaml: text, file: "drawn.yaml").quorums.maxKeptSteps == maxCount)
    var values = Downsampled<Int>(maxCount: maxCount)
    for step in 0..<10_000 where values.keeps(step) { values[step] = step }
    #expect(values.values.count > maxCount / 2 && values.values.count <= maxCount)
  }

  /// Untrusted files may have lines in any order.
  @Test func theStrideIsBounded() throws {
    var values = Downsampled<Int>()
    for step in 0..<100_000 { values[step] = step }
    #expect(values.values.count <= 1025)
  }

  @Test func stepsAfterARestoredCheckpointAreRemoved() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    let more: [MetricsEvent] = [
      .continued(at: 200), .resumed(step: 20), .updated(step: 21, workers: [], selected: []),
    ]
    try fixture.write(more, of: .server(0))
    let server = try #require(try fixture.history().nodes[.server(0)])
    #expect(server.step == 21 && server.steps[22] == nil && server.evaluations.sorted.map(\.step) == [20])
    #expect(server.processes.restarts == 0)
    #expect(server.steps[21].map { $0.time >= 100 } == true)
  }

  @Test func impossibleValuesAreSkipped() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    try fixture.write(
      text: """
        {"seconds":1,"started":1e308}
        {"seconds":1,"started":1}
        {"seconds":1,"step":99999999999999999999,"workers":[],"selected":[]}
        {"seconds":1,"step":41,"workers":[],"selected":[]}
        {"seconds":1e400,"step":3,"workers":[],"selected":[]}
        {"seconds":1,"step":-3,"workers":[],"selected":[]}
        {"seconds":1,"evaluated":20,"accuracy":97,"loss":null}
        {"seconds":1,"resumed":-5}
        {"seconds":1,"step":2,"workers":["worker-99","<b>"],"selected":["worker-1"],"projection":[1,2,3]}
        \u{0}\u{7}{{{{

        """, of: .server(0))
    let history = try fixture.history()
    let server = try #require(history.nodes[.server(0)])
    #expect(server.step == 2 && server.steps.sorted.map(\.step) == [2])
    #expect(server.evaluations[20]?.accuracy == nil)
    #expect(!ReportPage([history]).page.isEmpty)
  }
}
