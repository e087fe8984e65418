import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

@Suite struct FileFormatTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let server = NodeID.server(0)
  private let topology: Topology

  init() throws {
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 100}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    try directory.makeDirectory(of: server)
    try directory.write(Checkpoint(step: 10, model: Vector([1])), of: server, in: topology)
  }

  /// Writes a file that has only its version in common with today's, and is larger than these may be.
  private func writeLaterFormat(_ name: String) throws -> String {
    let header = Data(#"{"__metadata__":{"format_version":"2"},"blocks":[1,2]}"#.utf8)
    let path = "\(directory.nodeDirectory(of: server))/\(name)"
    try (Data([UInt8(header.count), 0, 0, 0, 0, 0, 0, 0]) + header + Data(count: 1 << 17)).write(
      to: URL(filePath: path))
    return path
  }

  private func expectRejection(of path: String, _ read: () throws -> Void) {
    let error = #expect(throws: FileFormat.Unusable.self, performing: read)
    #expect(error?.description.hasPrefix("\(path) has format version 2, and this byzsgd reads only version 1") == true)
  }

  @Test func checkpointsHaveAVersion() throws {
    #expect(try Safetensors.formatVersion(of: directory.open(directory.checkpoint(of: server, step: 10))) == "1")
  }

  @Test func filesWithoutAVersionAreUsedAndDamagedOnesSkipped() throws {
    try Safetensors.write(
      [.init(vector: Vector([2]), tensors: topology.model.tensors)], to: directory.checkpoint(of: server, step: 20))
    try Data(repeating: 0xFF, count: 100).write(to: URL(filePath: directory.checkpoint(of: server, step: 30)))
    let (found, problems) = try directory.checkpoints(of: server, in: topology)
    #expect(found.map(\.step).suffix(2) == [10, 20] && problems.count == 1)
  }

  @Test(arguments: ["checkpoint-20.safetensors", "checkpoint-200.safetensors", "best-5.safetensors"])
  func aNodeDoesNotResumeBesideAnotherFormat(name: String) throws {
    expectRejection(of: try writeLaterFormat(name)) { _ = try directory.checkpoints(of: server, in: topology) }
  }

  @Test func noModelIsReadFromAnotherFormat() throws {
    let path = try writeLaterFormat("checkpoint-20.safetensors")
    expectRejection(of: path) { _ = try Safetensors.File(Data(contentsOf: URL(filePath: path)), path: path) }
  }

  @Test func aWorkerDoesNotResumeWithAProgramStateOfAnotherFormat() throws {
    try directory.makeDirectory(of: .worker(0))
    let state = try directory.makeProgramState(of: .worker(0), isKept: true)
    _ = try directory.checkpoints(of: .worker(0), in: topology)
    try Data("2\n".utf8).write(to: URL(filePath: "\(state)/format_version"))
    expectRejection(of: directory.programState(of: .worker(0))) {
      _ = try directory.checkpoints(of: .worker(0), in: topology)
    }
  }
}
