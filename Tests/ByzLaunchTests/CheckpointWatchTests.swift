import ByzProtocol
import ByzRecord
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// How a launcher reports failed checkpoints.
@Suite struct CheckpointWatchTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  /// In the format of a node.
  private func log(_ text: String, of node: NodeID, day: Int = 21) throws {
    try directory.makeDirectory(of: node)
    let file = try FileHandle.appending(to: directory.log(of: node))
    try file.write(contentsOf: Data("2026-12-\(day)T22:42:28.123Z warning \(text)\n".utf8))
  }

  @Test func eachNodeIsReportedOnce() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 3}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    let failure = RunDirectory.logText(ofCheckpointFailure: "cannot write a/b.safetensors: No space left on device")
    // From an earlier launch.
    try log(String(repeating: "x", count: 2_000), of: .server(0), day: 20)
    try log(failure, of: .server(0), day: 20)
    var watch = CheckpointWatch(of: topology, in: directory)
    var time = MonotonicTime.now.milliseconds
    func news() -> String? {
      time += 10_000
      return watch.newFailures(now: MonotonicTime(milliseconds: time))
    }
    trimFile(at: directory.log(of: .server(0)), above: 1_000, firstLine: "trimmed")
    try log("something else", of: .server(1))
    #expect(news() == nil)
    for node in [NodeID.server(1), .worker(2)] { try log(failure, of: node) }
    #expect(
      news() == "server-1, worker-2: checkpoints fail, retrying: cannot write a/b.safetensors: No space "
        + "left on device")
    try log(failure, of: .server(1))
    #expect(news() == nil)
    try log(failure, of: .server(0))
    #expect(news()?.hasPrefix("server-0: ") == true)
  }
}
