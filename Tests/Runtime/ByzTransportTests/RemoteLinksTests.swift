import ByzNumerics
import ByzProtocol
import ByzSystem
import Foundation
import Testing

@testable import ByzTransport

/// A thread in place of the process with a node's sockets.
private final class HostThread: LinkProcess {
  private let socket: Int32
  private let ended = DispatchSemaphore(value: 0)

  init(on socket: Int32, open: @escaping @Sendable (UnsafeRawBufferPointer) throws -> Transport) {
    // `LinkHost` closes its descriptor, and so does the test.
    let host = dup(socket)
    self.socket = dup(socket)
    let ended = ended
    Thread.detachNewThread {
      // This process contains all tests.
      _ = LinkHost.run(on: host, memory: { 0 }, open: open)
      ended.signal()
    }
  }

  deinit { close(socket) }

  /// Like the end of a process.
  func die() { shutdown(socket, Int32(SHUT_RDWR)) }

  func end() -> String {
    ended.wait()
    return "was killed by signal 6"
  }
}

/// A process that sends `channelMessages` immediately, and nothing else.
private final class ScriptedProcess: LinkProcess {
  private let channel: Channel

  init(on socket: Int32, saying channelMessages: [ChannelMessage]) throws {
    channel = Channel(OwnedDescriptor(FileDescriptor(rawValue: dup(socket))))
    for channelMessage in channelMessages { _ = try channel.write(channelMessage) }
  }

  func end() -> String { "has ended" }
}

/// The thread that has the server's sockets.
private final class Hosts: @unchecked Sendable {  // Safe: used by the thread of the test alone.
  var current: HostThread?
  var settings: [Bool] = []
}

@Suite(.timeLimit(.minutes(10))) struct RemoteLinksTests {
  private let hosts = Hosts()

  /// A server with its sockets in another thread.
  private func remoteServer(in network: TestNetwork, digest: [UInt8] = TestNetwork.digest) throws -> TestNode {
    let codec = network.codec(.server(0), digest: digest)
    let keys = network.keys(of: .server(0))
    let links = try RemoteLinks(
      codec,
      start: { [hosts] socket in
        let thread = HostThread(on: socket) { bytes in
          let host = HostedLinks(isRestart: bytes[0] == 1)
          return try Transport(codec, endpoints: network.endpoints, keys: keys, host: host)
        }
        hosts.current = thread
        return thread
      },
      setUp: { [hosts] isRestart in
        hosts.settings.append(isRestart)
        return [isRestart ? 1 : 0]
      })
    return TestNode(.server(0), links, in: network)
  }

  @Test(arguments: [8, 200_000]) func messagesOfAllKindsBothWays(dimension: Int) throws {
    let network = try TestNetwork(.tcp, dimension: dimension)
    let server = try remoteServer(in: network)
    let worker = try network.node(.worker(0))
    var generator = SeededGenerator(seed: 3)
    for step in 0..<20 {
      let momentum = Message.vector(
        .momentum, step: step, Vector((0..<dimension).map { _ in Float(generator.normal()) }))
      try worker.send(momentum, to: server.id)
      #expect(try run(server, worker) { server.has(momentum, from: worker.id) })
      let model = Message.vector(.model, step: step, vector(Float(step), count: dimension))
      try server.send(model, to: worker.id)
      #expect(try run(server, worker) { worker.has(model, from: server.id) })
    }
    for message in [Message.request(.model, step: 7), .done([])] {
      try worker.send(message, to: server.id)
      #expect(try run(server, worker) { server.has(message, from: worker.id) })
    }
    let hash = Statement.Hash([UInt8](repeating: 9, count: 32))
    try server.send(.hash(.model, step: 3, hash), to: worker.id)
    #expect(try run(server, worker) { worker.has(.hash(.model, step: 3, hash), from: server.id) })
    let silent = network.configuration.quorums.nodeIDs.filter { $0 > .server(0) && $0 != worker.id }
    #expect(
      try run(server, worker) {
        // On a busy host the report may be late. The node then uses the last one.
        let report = try server.links.report(silentFor: .seconds(60))
        return report.counters.sent["model"]?.messages == 20 && report.counters.sent["hash"]?.messages == 1
          && report.silentPeers.map(\.peer) == silent
      })
  }

  /// The node only sees a reconnection, and keeps its counters.
  @Test func aProcessThatDiesIsReplaced() throws {
    let network = try TestNetwork(.tcp)
    let server = try remoteServer(in: network)
    let worker = try network.node(.worker(0))
    for round in 1...3 {
      let momentum = Message.vector(.momentum, step: round, vector(Float(round)))
      // Messages without a link are lost, and nodes retry.
      #expect(
        try run(server, worker) {
          if !server.has(momentum, from: worker.id) { try worker.send(momentum, to: server.id) }
          return server.has(momentum, from: worker.id)
        })
      try server.send(.request(.momentum, step: round), to: worker.id)
      #expect(try run(server, worker) { worker.has(.request(.momentum, step: round), from: server.id) })
      #expect(
        try run(server) {
          try server.links.report(silentFor: .zero).counters.sent["momentumRequest"]?.messages == round
        })
      let reconnections = server.reconnected.count
      hosts.current?.die()
      #expect(try run(server, worker) { server.restarts == round && server.reconnected.count > reconnections })
    }
    #expect(hosts.settings == [false, true, true, true])
    #expect(try server.links.report(silentFor: .zero).counters.sent["momentumRequest"]?.messages == 3)
  }

  /// A busy node may request a vector that has already arrived. The peer would send it twice.
  @Test func arrivedVectorsAreNotRequestedAgain() throws {
    let network = try TestNetwork(.tcp)
    let server = try remoteServer(in: network)
    let worker = try network.node(.worker(0))
    let links = try #require(server.links as? RemoteLinks)
    try worker.send(.vector(.momentum, step: 3, vector(3)), to: server.id)
    // The report arrives after earlier channel messages, which then wait for the node.
    while !links.pending.contains(where: { $0.kind == .message }) {
      try worker.poll()
      _ = try links.report(silentFor: .zero)
    }
    try server.send(.request(.momentum, step: 3), to: worker.id)
    try server.send(.done([]), to: worker.id)
    #expect(try run(worker) { worker.has(.done([]), from: server.id) })
    #expect(!worker.has(.request(.momentum, step: 3), from: server.id))
    // Once the node has received it, it may request it again.
    #expect(try run(server) { !server.received.isEmpty })
    try server.send(.request(.momentum, step: 3), to: worker.id)
    #expect(try run(worker) { worker.has(.request(.momentum, step: 3), from: server.id) })
  }

  /// A busy node gets the newest messages, and a bounded number of them.
  @Test func aBusyNodeGetsTheNewestMessages() throws {
    // A busy host would close a TCP connection with so many undelivered bytes, which loses and reorders messages.
    let network = try TestNetwork(.ipc, dimension: 200_000)
    let server = try remoteServer(in: network)
    let worker = try network.node(.worker(0))
    try worker.send(.done([]), to: server.id)
    #expect(try run(server, worker) { server.has(.done([]), from: worker.id) })
    let last = Message.vector(.momentum, step: 199, vector(199, count: 200_000))
    for step in 0..<200 {
      try worker.send(.vector(.momentum, step: step, vector(Float(step), count: 200_000)), to: server.id)
      try worker.poll()
    }
    #expect(try run(server, worker) { server.has(last, from: worker.id) })
    #expect(server.received.count < 100)
  }

  /// Waits until a vector of `peer` has arrived in the process with the sockets of `server`, which does not read.
  /// Requests for it are then not forwarded.
  private func awaitVector(_ kind: VectorKind, step: Int, of peer: TestNode, at server: TestNode) throws {
    func count(_ message: Message) -> Int { peer.received.count { $0.message == message && $0.sender == server.id } }
    let request = Message.request(kind, step: step)
    while true {
      let requests = count(request)
      let ends = count(.done([]))
      try server.send(request, to: peer.id)
      try server.send(.done([]), to: peer.id)
      try #require(try run(peer) { count(.done([])) > ends })
      if count(request) == requests { return }
    }
  }

  /// An attacker forwards an old model of an honest server, whose newer one waits for the node. Each keeps its own
  /// slot.
  @Test func forwardedModelsDoNotReplaceNewerOnes() throws {
    let network = try TestNetwork(.tcp, dimension: 200_000, hasKeys: true, isSigned: true)
    let server = try remoteServer(in: network)
    let author = try network.node(.server(1))
    let attacker = try network.node(.worker(0))
    func model(_ step: Int) -> Message { .vector(.model, step: step, vector(Float(step), count: 200_000)) }
    // With R = 3, steps 3 and 6 share a slot.
    for receiver in [author, server] { try attacker.send(.request(.model, step: 3), to: receiver.id) }
    try author.send(.done([]), to: server.id)
    #expect(try run(server, author, attacker) { author.received.count == 1 && server.received.count == 2 })
    try author.send(model(3), to: attacker.id)
    #expect(try run(author, attacker) { attacker.has(model(3), from: author.id) })
    // From here on the node is busy. The first models fill the way to it.
    for step in [1, 2, 6] { try author.send(model(step), to: server.id) }
    try awaitVector(.model, step: 6, of: author, at: server)
    let old = Message.forwarded(.model, step: 3, vector(3, count: 200_000), of: author.id)
    try attacker.links.send(old, attacker.witnessed.first, to: [server.id])
    try attacker.send(.vector(.momentum, step: 3, vector(0, count: 200_000)), to: server.id)
    try awaitVector(.momentum, step: 3, of: attacker, at: server)
    #expect(try run(server) { server.has(old, from: attacker.id) && server.has(model(6), from: author.id) })
  }

  /// The message is read together with the previous channel message, so the socket is not readable again.
  @Test func bufferedRecordsAreNotWaitedFor() throws {
    let codec = try TestNetwork(.ipc).codec(.server(0))
    let message = ChannelMessage(.done([]), codec.with(node: .worker(0)), with: [.worker(0)])
    let links = try RemoteLinks(
      codec, start: { try ScriptedProcess(on: $0, saying: [ChannelMessage(kind: .ready), message]) },
      setUp: { _ in [0] })
    let start = ContinuousClock.now
    var count = 0
    try links.poll(atMost: 20_000) { if case .event(.received) = $0 { count += 1 } }
    #expect(count == 1 && ContinuousClock.now - start < .seconds(10))
  }

  /// A process that never reads stands for one on a starved host.
  @Test func aProcessIsReplacedOnlyAfterTheWholeTimeout() throws {
    let network = try TestNetwork(.ipc)
    let timeout = Duration.seconds(3)
    let start = ContinuousClock.now
    let links = try RemoteLinks(
      network.codec(.server(0)), timeout: timeout,
      start: { try ScriptedProcess(on: $0, saying: [ChannelMessage(kind: .ready)]) }, setUp: { _ in [0] })
    let server = TestNode(.server(0), links, in: network)
    for count in 1...2 {
      try server.send(.vector(.model, step: 0, vector(1, count: 1 << 22)), to: .worker(0))
      try #require(try run(server) { server.restarts == count })
      #expect(ContinuousClock.now - start >= timeout * count)
    }
  }

  /// A large vector may take longer than the limit for silence.
  @Test func partsOfRecordsCountAsActivity() throws {
    var ends: [Int32] = [0, 0]
    try #require(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends) == 0)
    let here = Channel(OwnedDescriptor(FileDescriptor(rawValue: ends[0])))
    let there = Channel(OwnedDescriptor(FileDescriptor(rawValue: ends[1])))
    let start = here.lastReceivedAt
    _ = try there.write(ChannelMessage(kind: .message, payload: SharedBytes([UInt8](repeating: 7, count: 32 << 20))))
    #expect(there.isWriting)
    #expect(try here.next() == nil)
    #expect(here.lastReceivedAt > start)
  }

  @Test func linksThatCannotBeOpened() throws {
    let network = try TestNetwork(.tcp)
    let first = try remoteServer(in: network)
    #expect { try remoteServer(in: network) } throws: { "\($0)".contains("cannot listen on tcp://127.0.0.1:") }
    withExtendedLifetime(first) {}
  }
}
