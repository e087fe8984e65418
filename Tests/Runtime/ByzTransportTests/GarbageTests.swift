import ByzNumerics
import ByzProtocol
import ByzTransport
import Testing

/// Peers that use another protocol, or none. Other nodes are not affected.
@Suite(.timeLimit(.minutes(10))) struct GarbageTests {
  private func exchange(_ server: TestNode, _ worker: TestNode, step: Int) throws {
    try worker.send(.vector(.momentum, step: step, vector(Float(step))), to: server.id)
    #expect(
      try run(server, worker) { server.has(.vector(.momentum, step: step, vector(Float(step))), from: worker.id) })
    try server.send(.vector(.model, step: step, vector(Float(step))), to: worker.id)
    #expect(try run(server, worker) { worker.has(.vector(.model, step: step, vector(Float(step))), from: server.id) })
    #expect(server.received.count == step + 1 && worker.received.count == step + 1)
  }

  private func port(of server: Int, in network: TestNetwork) throws -> UInt16 {
    try #require(network.address(of: server).split(separator: ":").last.flatMap { UInt16($0) })
  }

  @Test func randomBytesChangeNothing() throws {
    let network = try TestNetwork(.tcp)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    var generator = SeededGenerator(seed: 1)
    var sockets: [TCPSocket] = []
    for round in 0..<30 {
      let socket = try TCPSocket(connectingTo: port(of: 0, in: network))
      // Every second one completes the handshake.
      if round % 2 == 0 { try socket.shakeHands(with: server) }
      socket.send((0..<300).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
      sockets.append(socket)
      if round % 10 == 9 { try exchange(server, worker, step: round / 10) }
    }
    #expect(server.transport.counters.dropped.keys.allSatisfy { ["unknown", "127.0.0.1"].contains($0) })
    #expect(server.differing.isEmpty && server.reconnected.isEmpty && worker.transport.counters.dropped.isEmpty)
  }

  /// A frame over the limit ends its connection before memory is allocated.
  @Test func aHugeFrameEndsItsConnection() throws {
    let network = try TestNetwork(.tcp)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let allowed = try TCPSocket(connectingTo: port(of: 0, in: network))
    let huge = try TCPSocket(connectingTo: port(of: 0, in: network))
    try allowed.shakeHands(with: server)
    try huge.shakeHands(with: server)
    // 392 bytes is the largest frame of this run.
    allowed.send(frameStart(392) + [UInt8](repeating: 9, count: 392))
    huge.send(frameStart(393))
    #expect(
      try run(server, worker) {
        huge.hasEnded() && server.refused("headerLength") == 1 && server.refused("nothingValid") == 1
      }
    )
    #expect(!allowed.hasEnded())
    #expect(server.refused("headerLength") == 1 && server.refused("nothingValid") == 1)
    try exchange(server, worker, step: 0)
  }

  @Test(arguments: Medium.allCases) func framesThatAreNoMessagesAreCounted(over medium: Medium) throws {
    let network = try TestNetwork(medium)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let peer = try RawPeer(connectingTo: network.address(of: 0))
    let header = network.codec(.worker(1)).header(of: .vector(.momentum, step: 0, vector(1)))
    peer.send([])
    peer.send([], [])
    peer.send(header)
    peer.send(header, [1, 2, 3])
    peer.send(header, [], [])
    peer.send(header, [], [], [], [], [], [], [], [], [])
    peer.send([UInt8](repeating: 0, count: 64))
    let expected = ["headerLength": 2, "payloadLength": 2, "frameCount": 2, "magic": 1]
    #expect(try run(server, worker) { server.transport.counters.dropped["unknown"] == expected })
    try exchange(server, worker, step: 0)
    // So far the peer is unknown. After a valid message, errors are counted under its name.
    peer.send(network.codec(.worker(1)).header(of: .request(.model, step: 5)))
    #expect(try run(server, until: { server.has(.request(.model, step: 5), from: .worker(1)) }))
    peer.send([1])
    #expect(try run(server, until: { server.dropped("worker-1", "headerLength") == 1 }))
    #expect(server.transport.counters.dropped == ["unknown": expected, "worker-1": ["headerLength": 1]])
  }

  @Test func drawnFramesChangeNothing() throws {
    let network = try TestNetwork(.ipc)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let peer = try RawPeer(connectingTo: network.address(of: 0))
    var generator = SeededGenerator(seed: 2)
    for step in 0..<20 {
      for _ in 0..<20 {
        let frames = (0..<1 + generator.index(below: 4)).map { _ in
          (0..<generator.index(below: 65)).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
        }
        peer.send(frames[0])
        if frames.count > 1 { peer.send(frames[0], frames[1]) }
        if frames.count > 2 { peer.send(frames[0], frames[1], frames[2]) }
      }
      try exchange(server, worker, step: step)
    }
    #expect(server.transport.counters.dropped.keys.allSatisfy { $0 == "unknown" })
  }

  /// Another program at a server's address.
  private func impersonate(_ server: Int, in network: TestNetwork, to worker: TestNode, speaksZMTP: Bool) throws {
    let other = try TCPSocket(listeningOn: port(of: server, in: network))
    var accepted: TCPSocket?
    #expect(
      try run(worker) {
        accepted = try other.accepted()
        return accepted != nil
      })
    let connection = try #require(accepted)
    if speaksZMTP { try connection.shakeHands(with: worker) }
    connection.send(speaksZMTP ? frameStart(1 << 40) : Array("SSH-2.0-OpenSSH_9.2p1 Debian-2+deb12u3\r\n".utf8))
    connection.send([UInt8](repeating: 0x20, count: 100))
    #expect(try run(worker) { connection.hasEnded() })
  }

  @Test(arguments: [false, true]) func aServerIsReachedAfterAnotherProgramHadItsAddress(speaksZMTP: Bool) throws {
    let network = try TestNetwork(.tcp)
    let worker = try network.node(.worker(0))
    try worker.send(.request(.model, step: 0), to: .server(0))
    try impersonate(0, in: network, to: worker, speaksZMTP: speaksZMTP)
    let server = try network.node(.server(0))
    #expect(
      try run(server, worker) {
        // A node retries.
        try worker.send(.request(.model, step: 0), to: .server(0))
        return server.has(.request(.model, step: 0), from: worker.id)
      })
  }
}
