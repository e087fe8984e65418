import ByzCrypto
import ByzProtocol
import ByzTransport
import Testing

/// Peers without a key, with a wrong one, or that misuse their own. They are rejected, or counted as the owner of their
/// key, and honest nodes are not affected.
@Suite(.timeLimit(.minutes(10))) struct HostileKeyTests {
  private let network: TestNetwork

  init() throws { network = try TestNetwork(.tcp, hasKeys: true) }

  private func publicKey(of server: Int) throws -> PublicKey {
    try #require(network.secrets[.server(server)]).publicKey
  }

  /// A peer with the key of `node`, or with an unknown one.
  private func attacker(with node: NodeID?, to server: Int = 0) throws -> RawPeer {
    let secret = node.flatMap { network.secrets[$0] } ?? SecretKey()
    return try RawPeer(connectingTo: network.address(of: server), as: secret, to: publicKey(of: server))
  }

  private func header(_ node: NodeID, _ message: Message) -> [UInt8] { network.codec(node).header(of: message) }

  private func bytes(_ element: Float) -> [UInt8] {
    vector(element).withUnsafeBufferPointer { Array(UnsafeRawBufferPointer($0)) }
  }

  private func exchange(_ server: TestNode, _ worker: TestNode, step: Int) throws {
    let momentum = Message.vector(.momentum, step: step, vector(1))
    let model = Message.vector(.model, step: step, vector(2))
    try worker.send(momentum, to: server.id)
    #expect(try run(server, worker) { server.has(momentum, from: worker.id) })
    try server.send(model, to: worker.id)
    #expect(try run(server, worker) { worker.has(model, from: server.id) })
  }

  @Test(arguments: Medium.allCases) func honestNodesHearEachOther(over medium: Medium) throws {
    let network = try TestNetwork(medium, hasKeys: true)
    let first = try network.node(.server(0))
    let second = try network.node(.server(1))
    let worker = try network.node(.worker(3))
    for (step, server) in [first, second].enumerated() { try exchange(server, worker, step: step) }
    try second.send(.vector(.gatherModel, step: 9, vector(3)), to: first.id)
    #expect(try run(first, second) { first.has(.vector(.gatherModel, step: 9, vector(3)), from: second.id) })
    for node in [first, second, worker] { #expect(node.transport.counters.dropped == [:], "\(node.id)") }
  }

  @Test func connectionsWithoutAKeyAreRejected() throws {
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let stranger = try RawPeer(connectingTo: network.address(of: 0))
    stranger.send(header(.worker(1), .request(.model, step: 7)))
    #expect(try run(server, worker) { server.refused("nothingValid") > 0 })
    try exchange(server, worker, step: 0)
    #expect(server.received.allSatisfy { $0.sender == .worker(0) })
    withExtendedLifetime(stranger) {}
  }

  @Test func unknownKeysAreRejectedAndReported() throws {
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let secret = SecretKey()
    let stranger = try RawPeer(connectingTo: network.address(of: 0), as: secret, to: publicKey(of: 0))
    stranger.send(header(.worker(1), .request(.model, step: 7)))
    #expect(try run(server, worker) { server.refused("unknownKey") > 0 })
    #expect(
      server.refused.count == 1 && server.refused[0].key == secret.publicKey.linkKey && server.refused[0].owner == nil)
    try exchange(server, worker, step: 0)
    #expect(server.received.allSatisfy { $0.sender == .worker(0) })
    // Counted each time, reported once.
    let again = try RawPeer(connectingTo: network.address(of: 0), as: secret, to: publicKey(of: 0))
    #expect(try run(server, worker) { server.refused("unknownKey") > 1 })
    #expect(server.refused.count == 1)
    withExtendedLifetime((stranger, again)) {}
  }

  @Test func aKeySendsForOneNode() throws {
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let attacker = try attacker(with: .worker(2))
    let momentum = Message.vector(.momentum, step: 3, vector(5))
    for claimed in [NodeID.worker(0), .worker(1), .server(1), .server(0)] {
      attacker.send(network.codec(claimed).header(of: .request(.model, step: 1)))
    }
    attacker.send(header(.worker(1), momentum), bytes(5))
    #expect(try run(server, worker) { server.dropped("worker-2", "impostor") == 5 })
    #expect(server.received.isEmpty)
    // Its own messages count, and the others keep their names.
    attacker.send(header(.worker(2), momentum), bytes(5))
    #expect(try run(server, worker) { server.has(momentum, from: .worker(2)) })
    try exchange(server, worker, step: 0)
    #expect(server.transport.counters.dropped == ["worker-2": ["impostor": 5]])
  }

  @Test func aWorkersKeyDoesNotSayWhatServersSay() throws {
    let server = try network.node(.server(0))
    let attacker = try attacker(with: .worker(2))
    attacker.send(header(.server(1), .vector(.gatherModel, step: 9, vector(5))), bytes(5))
    #expect(try run(server) { server.dropped("worker-2", "impostor") == 1 })
    attacker.send(header(.worker(2), .vector(.gatherModel, step: 9, vector(5))), bytes(5))
    attacker.send(header(.worker(2), .vector(.model, step: 9, vector(5))), bytes(5))
    #expect(try run(server) { server.dropped("worker-2", "sender") == 2 })
    #expect(server.received.isEmpty)
  }

  @Test func aServersOwnKeyCannotConnect() throws {
    let server = try network.node(.server(0))
    let attacker = try attacker(with: .server(0))
    attacker.send(header(.server(0), .vector(.gatherModel, step: 9, vector(5))), bytes(5))
    #expect(try run(server) { server.dropped("server-0", "unexpectedKey") > 0 })
    #expect(server.received.isEmpty && server.refused.map(\.owner) == [.server(0)])
    withExtendedLifetime(attacker) {}
  }

  @Test func aKeyDoesNotSpeakOfOthersTopologies() throws {
    let server = try network.node(.server(0))
    let attacker = try attacker(with: .worker(3))
    attacker.send(network.codec(.server(2), digest: TestNetwork.otherDigest).hello)
    #expect(try run(server) { server.dropped("worker-3", "topology") == 1 })
    #expect(server.differing.map(\.peer) == [.worker(3)])
  }

  /// Earlier connections with another topology do not matter.
  @Test func aNodeWithACorrectedTopologyIsAccepted() throws {
    let server = try network.node(.server(0))
    for count in 1...10 {
      let previous = try network.node(.worker(0), digest: TestNetwork.otherDigest)
      #expect(
        try run(server, previous) { server.dropped("worker-0", "topology") == count && !previous.differing.isEmpty })
    }
    try exchange(server, network.node(.worker(0)), step: 0)
  }

  /// Several nodes with a stolen key do not lock out its owner.
  @Test func theOwnerOfAStolenKeyIsNotLockedOut() throws {
    let server = try network.node(.server(0))
    let other = try network.node(.worker(1))
    let early = try attacker(with: .worker(0))
    early.send(header(.worker(0), .request(.model, step: 900)))
    #expect(try run(server, other) { server.received.count == 1 })
    let owner = try network.node(.worker(0))
    try exchange(server, owner, step: 0)
    let thieves = try (0..<5).map { index in
      let thief = try attacker(with: .worker(0))
      thief.send(header(.worker(0), .request(.model, step: 901 + index)))
      return thief
    }
    #expect(
      try run(server, owner, other) {
        (0..<5).allSatisfy { server.has(.request(.model, step: 901 + $0), from: .worker(0)) }
      })
    #expect(try run(server, owner, other) { server.dropped("worker-0", "tooManyOfOne") > 0 })
    // The owner's link may have been closed, too, and reconnects.
    for step in 1..<4 {
      let momentum = Message.vector(.momentum, step: step, vector(1))
      #expect(
        try run(server, owner, other) {
          try owner.send(momentum, to: server.id)
          return server.has(momentum, from: .worker(0))
        })
    }
    try exchange(server, other, step: 9)
    withExtendedLifetime((early, thieves)) {}
  }

  /// A program at a server's address also needs its key.
  @Test func aServersAddressIsNotEnough() throws {
    let worker = try network.node(.worker(0))
    let false0 = try network.node(.server(0), secret: SecretKey())
    try worker.send(.request(.model, step: 0), to: .server(0))
    #expect(
      try run(worker, false0) {
        worker.transport.report(silentFor: .seconds(60)).silentPeers.contains {
          $0.peer == .server(0) && $0.condition.state == .wrongKey
        }
      })
    #expect(false0.received.isEmpty && worker.received.isEmpty)
    let reasons = worker.transport.report(silentFor: .seconds(60)).silentPeers.map(\.peer)
    #expect(reasons == [.server(0), .server(1), .server(2)])
    #expect(
      worker.transport.report(silentFor: .seconds(60)).silentPeers[2].condition
        == LinkCondition(.refused, network.address(of: 2)))
  }

  @Test func rejectedNodesReportTheReason() throws {
    let server = try network.node(.server(0))
    let stranger = try network.node(.worker(1), secret: SecretKey())
    try stranger.send(.request(.model, step: 0), to: .server(0))
    #expect(
      try run(server, stranger) {
        stranger.transport.report(silentFor: .seconds(60)).silentPeers.contains {
          $0.peer == .server(0) && $0.condition.state == .keyRejected
        }
      })
    #expect(server.transport.report(silentFor: .seconds(60)).silentPeers.count == 6 && server.received.isEmpty)
  }
}
