import ByzCrypto
import ByzProtocol
import CZeroMQ
import Glibc
import Testing

@testable import ByzTransport

/// Links without encryption, and what keeps them within a launcher's directory.
@Suite(.timeLimit(.minutes(10))) struct PrivateSocketTests {
  private let network: TestNetwork

  init() throws { network = try TestNetwork(.launched, hasKeys: true) }

  private func secret(_ node: NodeID) throws -> SecretKey { try #require(network.secrets[node]) }

  private func mechanisms(at endpoint: Endpoint) throws -> [Int32] {
    let context = try ZeroMQContext()
    let sockets = try [ZMQ_ROUTER, ZMQ_DEALER].map { try ZeroMQSocket($0, in: context) }
    try network.keys(of: .server(0))?.protect(sockets[0], listeningAt: endpoint, as: .links)
    try network.keys(of: .worker(0))?.protect(sockets[1], dialing: .server(0), at: endpoint)
    return sockets.map { socket in
      var mechanism = ZMQ_NULL
      var size = MemoryLayout<Int32>.size
      zmq_getsockopt(socket.raw, ZMQ_MECHANISM, &mechanism, &size)
      return mechanism
    }
  }

  @Test func allOtherAddressesAreEncrypted() throws {
    let own = network.address(of: 0)
    #expect(try mechanisms(at: Endpoint(address: own)) == [ZMQ_PLAIN, ZMQ_PLAIN])
    // A sandboxed program could make and lock such a directory.
    let elsewhere = try TestNetwork(.ipc)
    defer { withExtendedLifetime(elsewhere) {} }
    let others = [
      Endpoint(address: "tcp://127.0.0.1:7000"), Endpoint(address: "tcp://127.0.0.1:7000", bind: own),
      Endpoint(address: own, bind: "tcp://*:7000"), Endpoint(address: "ipc://\(network.socketPath)/../0"),
      Endpoint(address: "ipc://@\(network.socketPath)/0"), Endpoint(address: elsewhere.address(of: 0)),
    ]
    for endpoint in others { #expect(try mechanisms(at: endpoint) == [ZMQ_CURVE, ZMQ_CURVE], "\(endpoint)") }
    chmod(network.socketPath, 0o711)
    #expect(try mechanisms(at: Endpoint(address: own)) == [ZMQ_CURVE, ZMQ_CURVE])
  }

  /// Only the first password is that of server-1 at server-0. The attacker server-2 knows the next three.
  @Test(arguments: [(1, 0), (1, 2), (2, 1), (2, 0), (0, 1)])
  func aPasswordOpensOnlyItsOwnLink(client: Int, listener: Int) throws {
    let server = try network.node(.server(0))
    let password = try secret(.server(client)).password(forServer: secret(.server(listener)).publicKey.linkKey)
    let socket = try ZeroMQSocket(ZMQ_DEALER, in: ZeroMQContext())
    defer { withExtendedLifetime(socket) {} }
    try socket.set(ZMQ_LINGER, to: Int32(0))
    try socket.set(ZMQ_PLAIN_USERNAME, to: secret(.server(1)).publicKey.linkKey.bytes)
    try socket.set(ZMQ_PLAIN_PASSWORD, to: #require(password))
    try socket.connect(to: network.address(of: 0))
    try socket.send(frames: [network.codec(.server(1)).header(of: .done([]))])
    try #require(try run(server) { !server.received.isEmpty || !server.refused.isEmpty })
    #expect(server.has(.done([]), from: .server(1)) == (client == 1 && listener == 0))
  }

  @Test func aNodeCannotClaimAnotherName() throws {
    let server = try network.node(.server(0))
    let impostor = try network.node(.server(1), secret: secret(.server(2)))
    try impostor.send(.done([]), to: server.id)
    #expect(try run(server, impostor) { server.dropped("server-2", "impostor") > 1 })
    #expect(server.received.isEmpty)
  }

  /// Anyone can make a directory at the path that has become free.
  @Test func aNodeConnectsToTheDirectoryThatItHasChecked() throws {
    let worker = try network.node(.worker(0))
    let moved = "\(network.socketPath)-moved"
    try #require(rename(network.socketPath, moved) == 0)
    defer { rename(moved, network.socketPath) }
    let links = try Transport(
      network.codec(.server(0)), endpoints: [.server(0): Endpoint(address: "ipc://\(moved)/0")],
      keys: network.keys(of: .server(0)))
    let server = TestNode(.server(0), links, in: network)
    try worker.send(.done([]), to: server.id)
    #expect(try run(server, worker) { server.has(.done([]), from: worker.id) })
  }
}
