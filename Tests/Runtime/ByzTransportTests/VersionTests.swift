import ByzCrypto
import ByzProtocol
import Testing

@testable import ByzTransport

/// Peers with another version of the wire format, of which only the first 6 bytes are known.
@Suite(.timeLimit(.minutes(10))) struct VersionTests {
  private let older = WireFormat.version - 1
  private let newer = WireFormat.version + 1

  private func header(_ version: UInt16, length: Int = 100) -> [UInt8] {
    Array("BYZS".utf8) + [UInt8(version & 255), UInt8(version >> 8)] + [UInt8](repeating: 0xEE, count: length - 6)
  }

  private func worker(_ index: Int, in network: TestNetwork) throws -> RawPeer {
    try RawPeer(
      connectingTo: network.address(of: 0), as: network.secrets[.worker(index)],
      to: network.secrets[.server(0)]?.publicKey)
  }

  private func reason(for peer: NodeID, of node: TestNode) -> String? {
    node.transport.report(silentFor: .zero).silentPeers.first { $0.peer == peer }?.condition.text
  }

  @Test func aServerNamesThePeerOnceAndAnswersWithItsOwnVersion() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try network.node(.server(0))
    let peer = try worker(2, in: network)
    peer.send(header(older, length: 6))
    for claimed in newer..<newer + 50 { peer.send(header(claimed), [], [1], [2]) }
    peer.send(header(newer))
    #expect(try run(server) { server.dropped("worker-2", "version") == 52 })
    #expect(server.versions.map(\.name) == ["worker-2"] && server.versions.map(\.theirs) == [older])
    #expect(
      reason(for: .worker(2), of: server)
        == "has another version of byzsgd (wire format \(newer) there, \(WireFormat.version) here)")
    #expect(try run(server) { peer.receive() == network.codec(.server(0)).hello })
  }

  @Test func aWorkerNamesTheServerAndDoesNotAnswer() throws {
    let network = try TestNetwork(.tcp)
    let server = try RawPeer(listeningOn: network.address(of: 0))
    let worker = try network.node(.worker(0))
    #expect(try run(worker) { server.receive() == network.codec(.worker(0)).hello })
    server.send(header(newer))
    #expect(try run(worker) { worker.versions.map(\.name) == ["server-0"] })
    #expect(reason(for: .server(0), of: worker)?.contains("wire format \(newer) there") == true)
    try worker.send(.done([]), to: .server(0))
    var next: [UInt8]?
    #expect(
      try run(worker) {
        next = server.receive()
        return next != nil
      })
    #expect(next == network.codec(.worker(0)).header(of: .done([])))
  }

  /// Earlier connections with another version do not matter.
  @Test func anUpgradedNodeIsAccepted() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try network.node(.server(0))
    for count in 1...12 {
      let previous = try worker(0, in: network)
      previous.send(header(older))
      try #require(try run(server) { server.dropped("worker-0", "version") == count })
      withExtendedLifetime(previous) {}
    }
    let upgraded = try network.node(.worker(0))
    try upgraded.send(.done([]), to: server.id)
    #expect(try run(server, upgraded) { server.has(.done([]), from: .worker(0)) })
    #expect(reason(for: .worker(0), of: server) == "is connected")
    #expect(server.dropped("worker-0", "tooOften") == 0)
  }

  @Test func withoutKeysAPeerIsNamedByItsAddress() throws {
    let network = try TestNetwork(.tcp)
    let server = try network.node(.server(0))
    let peer = try worker(0, in: network)
    peer.send(header(newer))
    #expect(try run(server) { server.versions.map(\.name) == ["a node at 127.0.0.1"] })
    withExtendedLifetime(peer) {}
    var versions = PeerVersions()
    #expect((0..<100).count { versions.newName(of: nil, at: "192.0.2.\($0)") != nil } == PeerVersions.maxAddresses)
    #expect(versions.newName(of: .worker(0), at: nil) == "worker-0")
  }
}
