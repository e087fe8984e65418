import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

@Suite struct CheckpointTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private func topology(steps: Int) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: \(steps)}
        checkpoint: {every: 10}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
  }

  /// A full disk costs a node its old checkpoints, not the new one. Other nodes may have no checkpoint of the last
  /// steps before a stop.
  @Test func oldOnesMakeRoomOnAFullDisk() throws {
    let topology = try topology(steps: 100)
    try directory.makeDirectory(of: .server(0))
    func steps() throws -> [Int] {
      try directory.checkpoints(of: .server(0), in: topology).found.map(\.step).filter { $0 > 0 }
    }
    for step in [10, 20, 30, 37, 38] {
      try directory.write(Checkpoint(step: step, model: Vector([1])), of: .server(0), in: topology)
    }
    func write(whenLeft maxCount: Int, isDiskFull: Bool = true) throws {
      try directory.makingRoom(for: .server(0), in: topology) {
        if try steps().count > maxCount { throw WriteFailure(path: "x", isDiskFull ? Errno.noSpace : .ioError) }
      }
    }
    #expect(throws: WriteFailure.self) { try write(whenLeft: 4, isDiskFull: false) }
    #expect(try steps() == [10, 20, 30, 37, 38])
    try write(whenLeft: 4)
    #expect(try steps() == [20, 30, 37, 38])
    #expect(throws: WriteFailure.self) { try write(whenLeft: 1) }
    #expect(try steps() == [30, 38])
  }

  @Test func theCheckpointOfAQuorumOutlastsNewerOnesAndAFullDisk() throws {
    let topology = try topology(steps: 200)
    try directory.makeDirectory(of: .server(0))
    directory.markCommonStep(0, of: .server(0), in: topology)
    for step in stride(from: 10, through: 120, by: 10) {
      try directory.write(Checkpoint(step: step, model: Vector([1])), of: .server(0), in: topology)
      if step <= 20 { directory.markCommonStep(step, of: .server(0), in: topology) }
    }
    #expect(directory.checkpointSteps(of: .server(0), in: topology) == [20, 30, 40, 50, 60, 90, 100, 110, 120])
    #expect(throws: WriteFailure.self) {
      try directory.makingRoom(for: .server(0), in: topology) { throw WriteFailure(path: "x", Errno.noSpace) }
    }
    #expect(directory.checkpointSteps(of: .server(0), in: topology) == [20, 120])
  }

  @Test func aSharedCheckpointOutlastsNewerOnesAndAFullDisk() throws {
    let topology = try topology(steps: 100)
    try directory.makeDirectory(of: .server(0))
    for step in stride(from: 10, through: 80, by: 10) {
      try directory.write(Checkpoint(step: step, model: Vector([1])), of: .server(0), in: topology)
      if step <= 20 { directory.markSharedSteps([step], of: .server(0), in: topology) }
    }
    #expect(directory.checkpointSteps(of: .server(0), in: topology) == [20, 50, 60, 70, 80])
    try? directory.makingRoom(for: .server(0), in: topology) { throw WriteFailure(path: "x", Errno.noSpace) }
    #expect(directory.checkpointSteps(of: .server(0), in: topology) == [20, 80])
  }

  /// The initial model needs no file, so servers without files would otherwise agree on step 0.
  @Test func aServerThatHasLostItsFilesDoesNotOfferTheStart() throws {
    let topology = try topology(steps: 100)
    try directory.makeDirectory(of: .server(0))
    directory.markCommonStep(10, of: .server(0), in: topology)
    let checkpoints = try directory.checkpoints(of: .server(0), in: topology)
    #expect(checkpoints.found.isEmpty)
    #expect(checkpoints.problems == ["\(directory.checkpoint(of: .server(0), step: 10)) is missing"])
  }

  @Test func aNodeCannotResumeWithFewerStepsThanItHasSaved() throws {
    try directory.makeDirectory(of: .server(0))
    try directory.write(Checkpoint(step: 30, model: Vector([1])), of: .server(0), in: topology(steps: 100))
    try directory.checkNoLaterCheckpoints(of: .server(0), in: topology(steps: 30))
    let shorter = try topology(steps: 29)
    let failure = #expect(throws: RunDirectoryFailure.self) {
      try self.directory.checkNoLaterCheckpoints(of: .server(0), in: shorter)
    }
    #expect(failure?.description.contains("server-0 has already reached step 30") == true)
  }

  /// A new run does not continue an earlier one, whatever their lengths.
  @Test func aRunThatBeginsHasNone() throws {
    func steps(_ topology: Topology) throws -> [Int] {
      try directory.checkpoints(of: .server(0), in: topology).found.map(\.step)
    }
    let long = try topology(steps: 100)
    let short = try topology(steps: 20)
    try directory.makeDirectory(of: .server(0))
    for step in [30, 40] {
      try directory.write(Checkpoint(step: step, model: Vector([Float(step)])), of: .server(0), in: long)
    }
    #expect(try steps(long).suffix(2) == [30, 40])
    let first = try #require(directory.archiveCheckpoints(of: .server(0)))
    #expect(try steps(long) == [0])
    try directory.write(Checkpoint(step: 10, model: Vector([1])), of: .server(0), in: short)
    #expect(try steps(long) == [0, 10])
    let second = try #require(directory.archiveCheckpoints(of: .server(0)))
    #expect(directory.archiveCheckpoints(of: .server(0)) == nil)
    let files = try [first, second].map { try FileManager.default.contentsOfDirectory(atPath: $0).sorted() }
    #expect(files == [["checkpoint-30.safetensors", "checkpoint-40.safetensors"], ["checkpoint-10.safetensors"]])
  }
}
