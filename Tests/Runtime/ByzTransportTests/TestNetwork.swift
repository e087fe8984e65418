import ByzAggregation
import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTransport
import Foundation
import TestSupport
import Testing

enum Medium: CaseIterable {
  case ipc, tcp
  /// Local sockets in the directory of a launcher.
  case launched
}

/// A run of 3 servers and 4 workers on this host, with unused addresses.
final class TestNetwork: Sendable {
  static let digest = [UInt8](repeating: 0xAB, count: 32)
  static let otherDigest = [UInt8](repeating: 0x5C, count: 32)

  let configuration: ProtocolConfiguration
  let endpoints: [NodeID: Endpoint]
  /// Empty if links are not protected.
  let secrets: [NodeID: SecretKey]
  let directory = TemporaryDirectory()
  /// The directory of the local sockets.
  let socketPath: String
  private let lock: PrivateDirectory

  /// - Parameters:
  ///   - hasKeys: whether links are protected.
  ///   - isSigned: whether vectors are signed.
  ///   - relay: the port of a relay in front of the first server.
  init(
    _ medium: Medium, dimension: Int = 8,
    hasKeys: Bool = false, isSigned: Bool = false, precision: Precision = .float32, relay: UInt16? = nil
  ) throws {
    var training = TrainingParameters(
      steps: 1000, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: nil)
    training.precision = precision
    configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (3, 0), workers: (4, 1)), training: training,
      settings: ProtocolSettings(kind: isSigned ? .agreed : .paper), rule: CoordinatewiseMedian(),
      dimension: dimension, tensors: [ParameterShape("w", [dimension])])
    let name = PrivateSocket.directoryPrefix + UUID().uuidString.prefix(8)
    let path = medium == .launched ? "/tmp/\(name)" : directory[name]
    mkdir(path, 0o700)
    socketPath = path
    let lock = try #require(PrivateDirectory(path))
    try #require(lock.lock(LOCK_EX))
    self.lock = lock
    let ports = try Self.freePorts(3)
    let addresses = (0..<3).map {
      medium == .tcp ? "tcp://127.0.0.1:\(ports[$0])" : "ipc://\(path)/\($0)"
    }
    var endpoints = Dictionary(
      uniqueKeysWithValues: configuration.quorums.serverIDs.map { ($0, Endpoint(address: addresses[$0.index])) })
    if let relay { endpoints[.server(0)] = Endpoint(address: "tcp://127.0.0.1:\(relay)", bind: addresses[0]) }
    self.endpoints = endpoints
    let nodes = configuration.quorums.nodeIDs
    secrets = hasKeys ? Dictionary(uniqueKeysWithValues: nodes.map { ($0, SecretKey()) }) : [:]
  }

  deinit { try? FileManager.default.removeItem(atPath: socketPath) }

  func codec(_ id: NodeID, digest: [UInt8] = TestNetwork.digest) -> Codec {
    Codec(node: id, digest: digest, configuration: configuration)
  }

  /// - Parameter secret: replaces the node's own key on protected links.
  func node(
    _ id: NodeID, digest: [UInt8] = TestNetwork.digest, secret: SecretKey? = nil, bus: AdversaryBus = .none,
    isHonest: Bool = true
  ) throws -> TestNode {
    let keys = keys(of: id, secret: secret)
    let transport = try Transport(
      codec(id, digest: digest), endpoints: endpoints, keys: keys, bus: bus, isHonest: isHonest)
    return TestNode(id, transport, in: self)
  }

  /// Nil if links are not protected.
  func keys(of id: NodeID, secret: SecretKey? = nil) -> LinkKeys? {
    (secret ?? secrets[id]).map { LinkKeys(secretKey: $0, publicKeys: secrets.mapValues(\.publicKey)) }
  }

  func address(of server: Int) -> String { endpoints[.server(server)]?.address ?? "" }

  /// Ports that were free a moment ago.
  private static func freePorts(_ count: Int) throws -> [UInt16] {
    let sockets = try (0..<count).map { _ in try TCPSocket(listeningOn: 0) }
    return try sockets.map { try $0.port() }
  }
}

/// A failed system call of a test.
struct TestFailure: Error {
  let call: String
  let code: Int32

  init(_ call: String) {
    self.call = call
    code = errno
  }
}

/// A node's links, and what it received.
final class TestNode {
  let id: NodeID
  let links: any Links
  /// The links, if the sockets are in this process.
  var transport: Transport { links as! Transport }
  /// Keeps the directory.
  private let network: TestNetwork
  private(set) var received: [(message: Message, sender: NodeID)] = []
  /// The statements that arrived with vectors.
  private(set) var witnessed: [SignedStatement] = []
  private(set) var reconnected: [NodeID] = []
  private(set) var overheard: [(message: Message, sender: NodeID)] = []
  private(set) var differing: [(peer: NodeID?, theirs: [UInt8])] = []
  private(set) var versions: [(name: String, theirs: UInt16)] = []
  private(set) var view = LinkView()
  private(set) var restarts = 0
  private(set) var refused: [(key: LinkKey, owner: NodeID?, address: String)] = []

  init(_ id: NodeID, _ links: any Links, in network: TestNetwork) {
    self.id = id
    self.network = network
    self.links = links
  }

  func send(_ message: Message, to receivers: NodeID...) throws { try links.send(message, nil, to: receivers) }

  func poll() throws {
    try links.poll(atMost: 1) { event in
      switch event {
      case .event(.received(let message, let sender, let signed)):
        received.append((message, sender))
        if let signed { witnessed.append(signed) }
      case .event(.overheard(let message, let sender)): overheard.append((message, sender))
      case .event(let event): Issue.record("unexpected event \(event)")
      case .status(let status): note(status)
      }
    }
  }

  private func note(_ status: LinkStatus) {
    switch status {
    case .reconnected(let peer): reconnected.append(peer)
    case .differingTopology(let peer, let theirs): differing.append((peer, theirs))
    case .differingVersion(let name, let theirs): versions.append((name, theirs))
    case .rejected(let key, let owner, let address): refused.append((key, owner, address))
    case .view(let new): view = new
    case .restarted: restarts += 1
    case .storeFailed(let reason): Issue.record("\(reason)")
    }
  }

  func has(_ message: Message, from sender: NodeID) -> Bool {
    received.contains { $0.message == message && $0.sender == sender }
  }

  /// How many connections from this host were rejected or closed for `reason`. Some end before their address is known.
  func refused(_ reason: String) -> Int { dropped("127.0.0.1", reason) + dropped("unknown", reason) }

  func dropped(_ peer: String, _ reason: String) -> Int { transport.counters.dropped[peer]?[reason] ?? 0 }
}

/// Runs `nodes` until `condition` holds. Returns false after 20 s.
func run(_ nodes: TestNode..., until condition: () throws -> Bool) throws -> Bool {
  let deadline = ContinuousClock.now + .seconds(20)
  while try !condition() {
    guard ContinuousClock.now < deadline else { return false }
    for node in nodes { try node.poll() }
  }
  return true
}

/// A vector whose elements are all `element`.
func vector(_ element: Float, count: Int = 8) -> Vector { Vector(repeating: element, count: count) }
