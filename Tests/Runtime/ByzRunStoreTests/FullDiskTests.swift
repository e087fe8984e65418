import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// Records of a node on a full disk.
@Suite struct FullDiskTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  @Test func linesWithoutRoomAreCounted() throws {
    try makeFullFile(at: temporary["metrics.jsonl"])
    let log = try MetricsLog(path: temporary["metrics.jsonl"])
    #expect(log.missingLines == 0)
    for step in 1...3 { log.write(.adopted(step: step, servers: [])) }
    #expect(log.missingLines == 3)
  }

  /// Metrics must not fill the space that a node frees for its checkpoints.
  @Test(arguments: [(0, 1), (Int.max, 2)]) func linesLeaveRoomForCheckpoints(spared: Int, missing: Int) throws {
    let path = temporary["metrics.jsonl"]
    try makeFullFile(at: path)
    let log = try MetricsLog(path: path, sparing: spared)
    log.write(.ready)
    #expect(log.missingLines == 1 && truncate(path, 0) == 0)
    log.write(.ready)
    #expect(log.missingLines == missing)
  }

  /// Only a completed server must write its model. A directory at the checkpoint's path makes the write fail.
  @Test(arguments: [(NodeID.worker(0), Outcome.completed), (.server(0), .interrupted), (.worker(0), .interrupted)])
  func aLastCheckpointWithoutRoomIsNoFailure(node: NodeID, outcome: Outcome) throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 1}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    let record = try NodeRecord(of: node, in: topology, directory: directory)
    if outcome == .completed { record.note(.estimated(step: 0, loss: 1, contributors: [.server(0)])) }
    try FileManager.default.createDirectory(
      atPath: "\(directory.checkpoint(of: node, step: 1))/x", withIntermediateDirectories: true)
    let checkpoint = Checkpoint(step: 1, model: node.role == .server ? Vector([1]) : nil, momentum: Vector([1]))
    let summary = try record.finish(outcome, reason: nil, traffic: TrafficCounters(), checkpoints: [checkpoint])
    #expect(summary.outcome == outcome && directory.readSummary(of: node, in: topology)?.outcome == outcome)
  }

  /// A directory at the model's path makes the write fail. The summary can still be written.
  @Test func aModelThatCannotBeWrittenIsInTheSummary() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 1}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    let record = try NodeRecord(of: .server(0), in: topology, directory: directory)
    record.note(.updated(step: 1, parameters: Vector([1]), contributors: [], selected: []))
    let checkpoint = directory.checkpoint(of: .server(0), step: 1)
    try FileManager.default.createDirectory(atPath: "\(checkpoint)/x", withIntermediateDirectories: true)
    let error = #expect(throws: (any Error).self) {
      try record.finish(
        .completed, reason: nil, traffic: TrafficCounters(), checkpoints: [Checkpoint(step: 1, model: Vector([1]))])
    }
    let summary = try #require(directory.readSummary(of: .server(0), in: topology))
    #expect(summary.outcome == .failed && summary.step == 1 && summary.reason?.contains(checkpoint) == true)
    #expect(error.map { "\($0)".contains(checkpoint) } == true)
  }
}

/// Makes a file at `path` of the largest possible size, so that appending fails as on a full disk.
private func makeFullFile(at path: String) throws {
  try Data().write(to: URL(filePath: path))
  var maxLength = off_t(0)
  var tooLong = off_t.max
  while tooLong - maxLength > 1 {
    let length = maxLength + (tooLong - maxLength) / 2
    if truncate(path, length) == 0 { maxLength = length } else { tooLong = length }
  }
}
