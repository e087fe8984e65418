import ByzHistory
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Foundation
import Logging
import TestSupport
import Testing

@testable import ByzNode
@testable import ByzRunStore

/// A server as it is in real runs, on a thread of its own, and the test in the part of its only worker.
@Suite(.timeLimit(.minutes(10))) struct NodeTests {
  private let temporary = TemporaryDirectory()
  private let topology: Topology
  private let directory: RunDirectory

  init() throws {
    directory = RunDirectory(path: temporary.path)
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 1}
        servers: {byzantine: 0, nodes: [{id: server-0, address: "ipc://\(temporary.path)/socket"}]}
        workers: {count: 1, byzantine: 0}
        """, file: "test.yaml")
    try directory.makeDirectory(of: .server(0))
  }

  /// Lets `worker` talk to the server, which ends when it has a momentum of the only step.
  private func serve(_ worker: () throws -> Void) throws -> NodeSummary? {
    let isOver = DispatchSemaphore(value: 0)
    Thread.detachNewThread { [topology, directory] in
      defer { isOver.signal() }
      guard let handler = try? FileLogHandler(path: directory.log(of: .server(0)), alsoToStandardError: false) else {
        return
      }
      let logger = Logger(label: "test") { _ in handler }
      _ = try? Node(.server(0), in: topology, directory: directory, logger: logger).run()
    }
    try worker()
    isOver.wait()
    return directory.readSummary(of: .server(0), in: topology)
  }

  /// Connects as the worker, sends `message` and waits for `answer` if there is to be one.
  private func send(_ message: Message, awaiting answer: Message? = nil) throws {
    let codec = Codec(node: .worker(0), digest: topology.digest, configuration: topology.protocolConfiguration)
    let links = try Transport(codec, endpoints: topology.endpoints)
    try links.send(message, to: [.server(0)])
    var isAnswered = answer == nil
    while !isAnswered {
      try links.poll(atMost: nil) { event in
        guard case .event(.received(let received, _, _)) = event else { return }
        isAnswered = isAnswered || received.traits.name == answer?.traits.name
      }
    }
    if case .done = answer { try links.send(.done([]), to: [.server(0)]) }
  }

  private func finish() throws {
    try send(.vector(.momentum, step: 0, Vector(repeating: 0, count: 2)), awaiting: .done([]))
  }

  /// Repeated reconnections are logged less and less often.
  @Test func reconnectionsDoNotFillTheLog() throws {
    let summary = try serve {
      for _ in 0..<200 { try send(.request(.model, step: 0)) }
      try finish()
    }
    #expect(summary?.outcome == .completed)
    let log = try String(contentsOfFile: directory.log(of: .server(0)), encoding: .utf8)
    let lines = log.split(separator: "\n").filter { $0.contains("reconnected to worker-0") }
    #expect((10...30).contains(lines.count) && log.contains("reconnected to worker-0 (100 times so far)"), "\(log)")
  }

  @Test func noFileMakesRoomForASocket() throws {
    let path = temporary["socket"]
    try Data([1]).write(to: URL(filePath: path))
    #expect(refusal() == "server-0 cannot listen at ipc://\(path): \(path) exists and is not a socket")
    #expect(FileManager.default.contents(atPath: path) == Data([1]))
  }

  /// `launch` removes this directory at its end, so a node that is started by hand afterwards does not find it.
  @Test func aMissingDirectoryOfSocketsIsNamed() throws {
    let path = temporary.path
    try FileManager.default.removeItem(atPath: path)
    let text = try #require(refusal())
    #expect(text.hasPrefix("server-0 cannot listen at ipc://\(path)/socket: there is no directory \(path) ("))
  }

  private func refusal() -> String? {
    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    return #expect(throws: RunDirectoryFailure.self) {
      try Node(.server(0), in: topology, directory: directory, logger: logger)
    }?.description
  }

  @Test(arguments: [true, false]) func aFullDiskEndsNoNode(hasRoomForTheLog: Bool) throws {
    let metrics = directory.metrics(of: .server(0))
    let log = directory.log(of: .server(0))
    for path in hasRoomForTheLog ? [metrics] : [metrics, log] { try makeFullFile(at: path) }
    let summary = try serve { try finish() }
    // The start, that it is ready, the step, what was sent until then, what became of the momentums, the step's
    // evaluation, and what was sent in all. That comes twice if the server has to wait for its worker's farewell.
    #expect(summary?.outcome == .completed && [7, 8].contains(summary?.missingLines))
    var history = try #require(RunHistory(of: topology, in: directory).updated().nodes[.server(0)])
    #expect(history.processes.sent.isEmpty)
    history.add(lastLines: summary?.lastLines ?? [])
    #expect(history.processes.sent["model"] != nil)
    guard hasRoomForTheLog else { return }
    let text = try String(contentsOfFile: log, encoding: .utf8)
    #expect(text.components(separatedBy: "cannot write \(metrics): it has reached its limit").count == 2, "\(text)")
  }
}

/// Makes a file at `path` that is as long as files can be: it takes no more, as on a full disk.
private func makeFullFile(at path: String) throws {
  try Data().write(to: URL(filePath: path))
  var maxLength = off_t(0)
  var tooLong = off_t.max
  while tooLong - maxLength > 1 {
    let length = maxLength + (tooLong - maxLength) / 2
    if truncate(path, length) == 0 { maxLength = length } else { tooLong = length }
  }
}
