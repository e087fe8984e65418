import ByzProtocol
import Testing

@testable import ByzTransport

/// What the nodes of sites learn about their links.
@Suite(.timeLimit(.minutes(10))) struct ClaimTests {
  private func node(_ id: NodeID, in network: TestNetwork, terms: UInt8 = 1, isTest: Bool = false) throws -> TestNode {
    let codec = Codec(
      node: id, digest: TestNetwork.digest, terms: Array(repeating: terms, count: 32),
      configuration: network.configuration)
    let transport = try Transport(codec, endpoints: network.endpoints, keys: network.keys(of: id), isTest: isTest)
    return TestNode(id, transport, in: network)
  }

  @Test(arguments: Medium.allCases) func otherTermsAreNamedAtBothEndsUntilTheyAreCorrected(medium: Medium) throws {
    let network = try TestNetwork(medium, hasKeys: true)
    let server = try node(.server(0), in: network)
    var worker = try node(.worker(0), in: network, terms: 2)
    func states() -> [LinkState?] { [server.view.own[worker.id]?.state, worker.view.own[server.id]?.state] }
    try worker.send(.done([]), to: server.id)
    #expect(try run(server, worker) { states() == [.otherTerms, .otherTerms] })
    #expect(server.received.isEmpty)
    worker = try node(.worker(0), in: network)
    #expect(try run(server, worker) { states() == [.connected, .connected] })
  }

  @Test func aServerHearsThatItsPortIsClosed() throws {
    let network = try TestNetwork(.tcp, hasKeys: true, relay: 9)
    let closed = try node(.server(0), in: network)
    let open = try node(.server(1), in: network)
    #expect(try run(closed, open) { closed.view.claims[open.id]?[closed.id] == .refused })
  }

  @Test func aTestDoesNotDisplaceTheNodeWithItsKey() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try node(.server(0), in: network)
    let worker = try node(.worker(0), in: network)
    #expect(try run(server, worker) { server.view.own[worker.id]?.state == .connected })
    let test = try node(.worker(0), in: network, isTest: true)
    #expect(try run(server, test) { test.view.own[server.id]?.state == .connected })
    try server.send(.done([]), to: worker.id)
    #expect(try run(server, worker, test) { worker.has(.done([]), from: server.id) })
    #expect(test.received.isEmpty)
    #expect(server.reconnected.isEmpty)
  }

  @Test func onlyATestRemembersAPeerThatHasLeftAndOnlyBriefly() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let test = try node(.worker(0), in: network, isTest: true)
    let worker = try node(.worker(1), in: network)
    func states() -> [LinkState?] { [test, worker].map { $0.view.own[.server(0)]?.state } }
    do {
      let server = try node(.server(0), in: network, isTest: true)
      #expect(try run(server, test, worker) { states() == [.connected, .testing] })
    }
    #expect(try run(test, worker) { states()[1] == .refused })
    let checkedAt = test.transport.exchange.checkedAt
    #expect(try run(test) { test.transport.exchange.checkedAt > checkedAt })
    #expect(states()[0] == .connected)
    try test.transport.exchangeClaims(at: .now + ClaimExchange.memory) { _ in }
    #expect(test.transport.exchange.view.own[.server(0)]?.state.isUp == false)
  }
}
