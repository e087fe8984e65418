import ByzProtocol
import Glibc
import Testing

@testable import ByzTransport

/// Links through proxies and forwarders, and between servers of which one cannot be reached.
@Suite(.timeLimit(.minutes(10))) struct ForwarderTests {
  private let request = Message.request(.model, step: 0)

  private func worker(of network: TestNetwork, proxy port: UInt16, scheme: String = "socks5") throws -> TestNode {
    let endpoint = Endpoint(address: "tcp://only-there.invalid:7000", proxy: "\(scheme)://localhost:\(port)")
    let transport = try Transport(
      network.codec(.worker(0)), endpoints: [.server(0): endpoint], keys: network.keys(of: .worker(0)))
    return TestNode(.worker(0), transport, in: network)
  }

  private func reports(_ node: TestNode, _ text: String) -> Bool {
    node.transport.report(silentFor: .zero).silentPeers.contains { $0.condition.text.contains(text) }
  }

  private func accept(on listener: TCPSocket, from node: TestNode) throws -> TCPSocket {
    var accepted: TCPSocket?
    _ = try run(node) {
      accepted = try listener.accepted()
      return accepted != nil
    }
    return try #require(accepted)
  }

  private func expect(_ bytes: [UInt8], on socket: TCPSocket, from node: TestNode) throws {
    var received: [UInt8] = []
    _ = try run(node) {
      received += socket.takeAll()
      return received.count >= bytes.count
    }
    #expect(received == bytes)
  }

  private func connect(toFirstServerOf network: TestNetwork) throws -> TCPSocket {
    let endpoint = try #require(network.endpoints[.server(0)])
    return try TCPSocket(connectingTo: #require(HostAndPort(endpoint.bind ?? endpoint.address)).port)
  }

  private func forward(_ one: TCPSocket, _ other: TCPSocket) {
    other.send(one.takeAll())
    one.send(other.takeAll())
  }

  /// The proxy's reply has an IPv4 address, a name, or an IPv6 address.
  @Test(arguments: [[1, 0, 0, 0, 0], [3, 2, 97, 98], [4] + [UInt8](repeating: 0, count: 16)] as [[UInt8]])
  func theProxyResolvesTheName(bound: [UInt8]) throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let proxy = try TCPSocket(listeningOn: 0)
    let server = try network.node(.server(0))
    let worker = try worker(of: network, proxy: proxy.port())
    try worker.send(request, to: server.id)
    let client = try accept(on: proxy, from: worker)
    try expect([5, 1, 0], on: client, from: worker)
    client.send([5, 0])
    try expect([5, 1, 0, 3, 18] + "only-there.invalid".utf8 + [27, 88], on: client, from: worker)
    for byte in [5, 0, 0] + bound + [0, 0] { client.send([byte]) }
    let upstream = try connect(toFirstServerOf: network)
    #expect(
      try run(server, worker) {
        forward(client, upstream)
        return server.has(request, from: worker.id)
      })
  }

  /// With libzmq's own SOCKS client, closing these links would abort the process.
  @Test(
    arguments: [
      ([], "cannot be reached"), (Array("HTTP/1.1".utf8), "does not answer in SOCKS5"),
      ([5, 255], "needs one in SOCKS5, which nodes do not support"),
      ([5, 0, 5, 2, 0, 1, 0], "does not permit only-there.invalid:7000"),
      ([5, 0, 5, 0, 0, 9, 0], "gets no connection to only-there.invalid:7000"),
    ] as [([UInt8], String)])
  func aFailingProxyIsNamed(answer: [UInt8], problem: String) throws {
    let proxy = try TCPSocket(listeningOn: 0)
    let port = answer.isEmpty ? 9 : try proxy.port()
    let worker = try worker(of: TestNetwork(.tcp), proxy: port)
    var clients: [TCPSocket] = []
    #expect(
      try run(worker) {
        if let client = try proxy.accepted() {
          client.send(answer)
          clients.append(client)
        }
        return reports(worker, "socks5://localhost:\(port) \(problem)")
      })
  }

  /// The server's greeting arrives in one packet with the proxy's answer.
  @Test func anHTTPProxyCarriesTheLink() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let proxy = try TCPSocket(listeningOn: 0)
    let server = try network.node(.server(0))
    let worker = try worker(of: network, proxy: proxy.port(), scheme: "http")
    try worker.send(request, to: server.id)
    let client = try accept(on: proxy, from: worker)
    let target = "only-there.invalid:7000"
    try expect(Array("CONNECT \(target) HTTP/1.1\r\nHost: \(target)\r\n\r\n".utf8), on: client, from: worker)
    let upstream = try connect(toFirstServerOf: network)
    var greeting: [UInt8] = []
    _ = try run(server) {
      greeting += upstream.takeAll()
      return !greeting.isEmpty
    }
    client.send("HTTP/1.0 200 OK\r\nVia: test\r\n\r\n".utf8 + greeting)
    #expect(
      try run(server, worker) {
        forward(client, upstream)
        return server.has(request, from: worker.id)
      })
  }

  @Test(arguments: [
    ("HTTP/1.1 407 Login\r\n\r\n", "answers 407; export https_proxy"), ("HTTP/1.1 403 No\r\n\r\n", "is forbidden"),
    ("HTTP/1.1 503 Down\r\n\r\n", "cannot be reached by the proxy"), ("SSH-2.0\r\n\r\n", "does not answer in HTTP"),
    ("", "has a silent port"),
  ])
  func theAnswerOfAnHTTPProxyIsNamed(answer: String, problem: String) throws {
    let proxy = try TCPSocket(listeningOn: 0)
    let worker = try worker(of: TestNetwork(.tcp), proxy: proxy.port(), scheme: "http")
    let client = try accept(on: proxy, from: worker)
    client.send(Array(answer.utf8))
    #expect(try run(worker) { reports(worker, problem) })
    withExtendedLifetime(client) {}
  }

  @Test func aLoginGoesOnlyToItsOwnProxy() {
    let environment = ["HTTPS_PROXY": "http://ada:p%3Ass@word@Proxy:3128/"]
    #expect(Proxy("http://proxy:3128", environment: environment)?.login == "ada:p:ss@word")
    for other in ["http://partner:3128", "http://proxy:80", "socks5://proxy:3128"] {
      #expect(Proxy(other, environment: environment)?.login == nil)
    }
  }

  /// A server that loads its program is as silent as this socket.
  @Test func theKeyIsBlamedOnlyIfThePeerClosesTheConnection() throws {
    let listener = try TCPSocket(listeningOn: 0)
    let worker = try TestNetwork(.tcp, relay: listener.port()).node(.worker(0))
    #expect(try run(worker) { reports(worker, "does not answer yet") })
    #expect(
      try run(worker) {
        _ = try listener.accepted()
        return reports(worker, "does not have the expected key")
      })
  }

  /// The forwarder keeps the connection open, but has lost the server.
  @Test func aConnectionWithoutHeartbeatsIsReplaced() throws {
    let forwarder = try TCPSocket(listeningOn: 0)
    let network = try TestNetwork(.tcp, relay: forwarder.port())
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let link = try #require(worker.transport.dialed.first)
    func exchange(step: Int, until condition: () -> Bool = { true }) throws -> TCPSocket {
      let client = try accept(on: forwarder, from: worker)
      let upstream = try connect(toFirstServerOf: network)
      try worker.send(.request(.model, step: step), to: server.id)
      #expect(
        try run(server, worker) {
          forward(client, upstream)
          return server.has(.request(.model, step: step), from: worker.id) && condition()
        })
      return client
    }
    // The server sends no message, so bytes that arrive late are a heartbeat. It does not count as a message.
    let late = ContinuousClock.now + DialedLink.heartbeat / 2
    let client = try exchange(step: 0) { link.connections.lastActivityAt ?? late > late }
    #expect(worker.transport.report(silentFor: .seconds(600)).silentPeers.first?.peer == server.id)

    let now = ContinuousClock.now
    for seconds in 0...20 { try link.check(at: now + .seconds(seconds)) }
    #expect(link.problem == nil)
    for seconds in 21...31 { try link.check(at: now + .seconds(seconds)) }
    #expect(reports(worker, "has stopped sending heartbeats"))
    #expect(try run(worker) { client.hasEnded() })
    _ = try exchange(step: 1) { worker.reconnected == [server.id] }
  }

  /// The link behind the forwarder is slow, so that it reads nothing for longer than acknowledgements may take.
  @Test func aForwarderThatIsBackedUpKeepsItsConnection() throws {
    let forwarder = try TCPSocket(listeningOn: 0)
    let network = try TestNetwork(.tcp, dimension: 4_000_000, relay: forwarder.port())
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let client = try accept(on: forwarder, from: worker)
    let upstream = try connect(toFirstServerOf: network)
    func deliver(_ message: Message, after pause: Duration) throws -> Bool {
      let end = ContinuousClock.now + pause
      try worker.send(message, to: server.id)
      return try run(server, worker) {
        if ContinuousClock.now > end { forward(client, upstream) }
        return server.has(message, from: worker.id)
      }
    }
    #expect(try deliver(request, after: .zero))
    #expect(try deliver(.vector(.momentum, step: 0, vector(1, count: 4_000_000)), after: .seconds(8)))
  }

  @Test(arguments: [false, true]) func aServerThatCannotBeReachedConnectsToLaterOnes(hasKeys: Bool) throws {
    let network = try TestNetwork(.tcp, hasKeys: hasKeys, relay: 9)
    let closed = try network.node(.server(0))
    let open = try network.node(.server(1))
    let model = Message.vector(.gatherModel, step: 9, vector(1))
    // This copy waits in the link that never works, and must not count as in flight.
    try open.send(model, to: closed.id)
    #expect(
      try run(closed, open) {
        try closed.send(request, to: open.id)
        return open.has(request, from: closed.id)
      })
    try open.send(model, to: closed.id)
    #expect(try run(closed, open) { closed.has(model, from: open.id) })
    #expect(closed.transport.report(silentFor: .zero).unconnectedPeers.count == 6)
  }

  @Test(
    arguments: [
      ("tcp://*:7001", "tcp://127.0.0.1:7001"), ("tcp://[::1]:7001", "tcp://[::1]:7001"), (nil, "tcp://192.0.2.1:443"),
      ("tcp://eth0:7001", nil),
    ] as [(String?, String?)])
  func aServerOnTheSameHostIsReachedWhereItListens(bind: String?, expected: String?) {
    #expect(Endpoint(address: "tcp://192.0.2.1:443", bind: bind).onOwnHost?.address == expected)
  }
}
