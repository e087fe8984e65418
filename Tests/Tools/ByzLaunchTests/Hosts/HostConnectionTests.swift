import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// Connections to hosts.
@Suite struct HostConnectionTests {
  private let temporary = TemporaryDirectory()
  private let greeting = "printf '\(HostFrame.greeting)'"

  private func connection(
    _ script: String, sending requests: [UInt8] = [], archive: Data? = nil
  )
    throws -> HostConnection
  {
    signal(SIGPIPE, SIG_IGN)
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 3}
        servers: {count: 1, byzantine: 0}
        workers: {count: 1, byzantine: 0}
        """, file: "test.yaml")
    let files = HostFiles(of: [.server(0)], in: RunDirectory(path: temporary.path), topology)
    return try HostConnection(
      RemoteHost(name: "a", label: "a", nodes: [.server(0)]), command: (["/bin/sh", "-c", script], "ssh a"),
      sending: [Data(requests)], archive: archive, files: files, log: temporary["a.log"])
  }

  /// Lets the link work until `isEnough`, for ten seconds at most.
  private func work(_ connection: HostConnection, until isEnough: () -> Bool) {
    let deadline = MonotonicTime.now.milliseconds + 10_000
    while !isEnough() && MonotonicTime.now.milliseconds < deadline {
      var interests = connection.pollDescriptors
      poll(&interests, nfds_t(interests.count), 20)
      _ = connection.work()
    }
  }

  @Test func aHostGetsTheProgramOnRequest() throws {
    let archive = Data((0..<1_000_000).map { UInt8(truncatingIfNeeded: $0 &* $0 >> 8) })
    let requests = try HostFrame.encode(HostRequest.preflight)
    let script = """
      echo Welcome; printf '\\nbyzsgd wants its program\\n'; head -c \(archive.count) >'\(temporary.path)/got'
      \(greeting); head -c \(requests.count) >'\(temporary.path)/heard'; exec sleep 60
      """
    let connection = try connection(script, sending: requests, archive: archive)
    defer { end(connection) }
    func read(_ name: String) -> Data { FileManager.default.contents(atPath: temporary[name]) ?? Data() }
    work(connection) { read("heard").count == requests.count }
    #expect(connection.hasAnswered)
    #expect(read("got") == archive)
    #expect(read("heard") == Data(requests))
  }

  private func end(_ connection: HostConnection) {
    connection.disconnect()
    connection.process.kill()
  }

  /// Otherwise the text of a login could keep a connection open for ever.
  @Test func textBeforeTheGreetingIsNoSignOfLife() throws {
    let connection = try connection("echo Welcome; exec sleep 60")
    defer { end(connection) }
    var interests = connection.pollDescriptors
    #expect(poll(&interests, 1, 60_000) == 1 && !connection.work() && connection.isOpen)
  }

  /// An earlier exit does not tell how a restarted node ends, and a host that shuts down may come back.
  @Test(arguments: ["again", "returns 9", "exit 0", "stopped"]) func exitsOfNodesOnALostHost(text: String) {
    let host = HostView(nodes: [.server(0)], mayRun: true, hasLaunch: true)
    let said = NodeExit("\(text)\n")
    #expect(host.nodeExit(said: said, on: "a", isLost: false) == (["again", "stopped"].contains(text) ? nil : said))
    let last = said?.isFinal == true ? said : .unknown("its host a is lost")
    #expect(host.nodeExit(said: said, on: "a", isLost: true) == last)
  }

  /// A shutdown may make nodes fail.
  @Test(arguments: [nil, .down, .starting, .running, .stopping] as [HostStatus.Phase?], [true, false])
  func aFailureCountsOnlyIfTheHostWillNotRevokeIt(phase: HostStatus.Phase?, isSeen: Bool) {
    var host = HostView(nodes: [.server(0)], mayRun: true, hasLaunch: true)
    host.status = phase.map { HostStatus(launchedAt: 1, phase: $0) }
    host.isSeen = isSeen && phase != nil
    let counts = isSeen && (phase == .running || phase == .stopping)
    #expect((host.nodeExit(said: .ended(.exited(1)), on: "a", isLost: false) != nil) == counts)
  }

  @Test func exitsOfAShutdownAreRevoked() throws {
    let host = HostDirectory(path: temporary.path)
    let exits: [NodeExit] = [.ended(.exited(0)), .ended(.exited(1)), .stopped, .ended(.exited(4))]
    let nodes = exits.indices.map(NodeID.worker)
    for (node, nodeExit) in zip(nodes, exits) {
      try host.directory.makeDirectory(of: node)
      host.directory.write(nodeExit, of: node)
    }
    #expect(host.revokeExits(of: nodes) == [.worker(1), .worker(2)])
    let texts = try nodes.map { try String(contentsOfFile: host.directory.exitFile(of: $0), encoding: .utf8) }
    #expect(texts == ["exit 0\n", "again\n", "again\n", "exit 4\n"])
  }

  /// Nothing more is sent, and the closed pipe is not polled. The output of the host is still read.
  @Test func outputIsReadAfterInputIsClosed() throws {
    let connection = try connection(
      "exec <&-; \(greeting); exec sleep 60", sending: [UInt8](repeating: 0, count: 100_000))
    defer { end(connection) }
    work(connection) { connection.hasAnswered && connection.pollDescriptors.count == 2 }
    connection.send(.alive)
    var interests = connection.pollDescriptors
    #expect(connection.isOpen && interests.count == 2 && poll(&interests, 2, 0) == 0)
    connection.process.kill()
    work(connection) { !connection.isOpen }
    #expect(!connection.isOpen)
  }
}
