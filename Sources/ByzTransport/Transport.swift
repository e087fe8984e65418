import ByzKeys
import ByzProtocol
import CZeroMQ
import Glibc

/// A node's links to its peers over libzmq.
///
/// Servers listen. Workers connect to all servers, and each server to those with lower numbers. Over TCP, a server also
/// connects to those with higher numbers that do not connect to it, so two servers have a link if either can reach the
/// other. Lost links are reopened. Except for `waker`, only one thread may use this object.
///
/// Memory is bounded for each peer, whatever it sends: libzmq queues a few messages in each direction, an `Outbox`
/// keeps the newest R vectors of each kind, and `Connections` closes connections that exceed their bounds.
public final class Transport: Links {
  public let waker: Waker
  public private(set) var counters = TrafficCounters()

  private(set) var codec: Codec
  private let vectorWriter: SharedVectorWriter?
  private let vectorReader: SharedVectorReader?
  private let listener: Listener?
  let dialed: [DialedLink]
  private let bus: BusSockets
  private let authenticator: Authenticator?
  /// Socket and monitor of each dialed link, those of the listener, the bus subscriptions, and the authenticator.
  private let sockets: [ZeroMQSocket]
  /// Those of `sockets`, then the waker's.
  private let descriptors: [pollfd]
  /// The nodes that may connect to this one.
  private let admitted: Set<NodeID>
  private var accepted: AcceptedLinks
  private var sending = LinkChoices()
  private var receiving = LinkChoices()
  /// Nil if this node accepts no TCP connections.
  private var nextHeartbeat: ContinuousClock.Instant?
  private var session: Session
  private var reportedTopologies: Set<NodeID?> = []
  private var versions = PeerVersions()
  private var reportedRejections: Set<String> = []
  private var lastReceived: [NodeID: ContinuousClock.Instant] = [:]

  private static let maxReportedRejections = 32

  /// Opens the links of `codec.node`.
  ///
  /// - Parameters:
  ///   - codec: the run's message format, for this node.
  ///   - endpoints: the endpoints of all servers.
  ///   - keys: the keys that protect the links; nil if links are not protected.
  ///   - adversaryBus: the node's part on the channel between Byzantine nodes.
  ///   - isHonest: whether the node has no fault. A faulty node may resend vectors that are in flight.
  ///   - host: settings of a process that only runs links (`LinkHost`); nil in the node's own process.
  /// - Throws: `LinkFailure`, which names the address that cannot be bound or connected to.
  public init(
    _ codec: Codec, endpoints: [NodeID: Endpoint], keys: LinkKeys? = nil, bus adversaryBus: AdversaryBus = .none,
    isHonest: Bool = true, host: HostedLinks? = nil
  ) throws {
    self.codec = codec
    waker = try Waker()
    let context = try ZeroMQContext(linkCount: 2 * endpoints.count)
    let limits = SocketLimits(
      largestFrame: codec.largestFrame, queuedMessages: codec.maxBurst, isProtected: keys != nil,
      hasUnboundedReceiveQueue: host != nil)
    let shared = SharedDirectory(besideSocketsAt: endpoints.values, dimension: codec.dimension)
    let layout = SlotLayout(
      dimension: codec.dimension, slotCount: Message.vectorSlots(retaining: codec.retainedSteps))
    vectorWriter = shared.flatMap { SharedVectorWriter(of: codec.node, in: $0, layout: layout) }
    vectorReader = shared.map { SharedVectorReader(in: $0, layout: layout) }
    func isShared(_ endpoint: Endpoint) -> Bool {
      shared != nil && shared == SharedDirectory(besideSocketAt: endpoint.address, dimension: codec.dimension)
    }
    let isOnTCP = endpoints[codec.node]?.isTCP == true
    nextHeartbeat = isOnTCP ? .now + DialedLink.heartbeat : nil
    let mutual = endpoints.filter { isOnTCP && $0.value.isTCP && $0.key != codec.node }
    let admitted = Set(codec.connectingPeers).union(mutual.keys)
    self.admitted = admitted
    authenticator = try keys.map { try Authenticator(admitting: admitted, with: $0, in: context) }
    listener = try endpoints[codec.node].map {
      try Listener(on: $0, isShared: isShared($0), in: context, keys: keys, limits: limits, peerCount: admitted.count)
    }
    dialed = try endpoints.filter { $0.key < codec.node || mutual[$0.key] != nil }.sorted { $0.key < $1.key }
      .map { peer, endpoint in
        let link = try DialedLink(
          to: peer, at: endpoint, isShared: isShared(endpoint), hello: OutgoingMessage(header: codec.hello),
          in: context, keys: keys, limits: limits, isRestart: host?.isRestart == true)
        if peer < codec.node { try link.open() }
        return link
      }
    let signer = codec.areVectorsSigned ? keys.map { KeySigner($0, run: codec.digest) } : nil
    session = Session(of: codec.node, in: codec.configuration, signingBy: signer, isHonest: isHonest)
    accepted = AcceptedLinks(knowing: host?.isRestart == true ? Array(admitted) : [])
    // The queues have room for the momentums of two steps.
    let busLimits = SocketLimits(
      largestFrame: codec.largestFrame, queuedMessages: 2 * codec.configuration.quorums.workers.count,
      isProtected: keys != nil)
    bus = try BusSockets(adversaryBus, in: context, keys: keys, limits: busLimits)
    sockets =
      dialed.flatMap { [$0.socket, $0.dialer.monitor.socket] }
      + (listener.map { [$0.socket, $0.monitor.socket] } ?? [])
      + bus.subscriptions.map(\.socket) + (authenticator.map { [$0.socket] } ?? [])
    descriptors = (sockets.map(\.descriptor) + [waker.readEnd]).map {
      pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
    }
  }

  public func countDropped(from peer: NodeID?, _ reason: String) {
    counters.countDropped(from: peer, reason)
  }
}

// MARK: - Status

extension Transport {
  public var linkProcessorSeconds: Double { 0 }

  public func report(silentFor time: Duration) -> LinkReport {
    let start = ContinuousClock.now - time
    func isSilent(_ peer: NodeID) -> Bool { lastReceived[peer].map { $0 < start } ?? true }
    let servers = dialed.filter { $0.peer < codec.node && isSilent($0.peer) }.map {
      LinkReport.SilentPeer(peer: $0.peer, reason: versions.problem(of: $0.peer) ?? $0.status)
    }
    let others = listener == nil ? [] : codec.connectingPeers
    let clients = others.filter(isSilent).map {
      let silence = lastReceived[$0] == nil ? "has not connected" : "sends nothing"
      return LinkReport.SilentPeer(peer: $0, reason: versions.problem(of: $0) ?? silence)
    }
    return LinkReport(
      counters: counters, silentPeers: servers + clients,
      unconnectedPeers: others.filter { !accepted.hasEverConnected($0) })
  }
}

// MARK: - Sending

extension Transport {
  public func enter(generation: Int) {
    guard generation != codec.generation else { return }
    codec.generation = generation
    session.enter(generation: generation)
    vectorWriter?.releaseSlots()
  }

  public func send(_ message: Message, _ signed: SignedStatement? = nil, to receivers: [NodeID]) throws {
    var links: [NodeID: DialedLink] = [:]
    // A peer that has not connected yet gets no messages. Later it requests the vectors that it lacks.
    let connected = try receivers.filter { peer in
      links[peer] = try dialedLink(forSendingTo: peer)
      guard links[peer] != nil || accepted.route(to: peer) != nil else { return false }
      if sending.note(peer, overDialedLink: links[peer] != nil) { session.reconnect(peer) }
      return true
    }
    let slot = message.slot(retaining: codec.retainedSteps)
    var encodings = Encodings(slot: slot, codec: codec, vectorWriter: vectorWriter)
    for (peer, envelope) in session.send(message, signed, to: connected) {
      let payloadBytes = codec.configuration.encoding.payloadBytes(of: envelope.message, to: peer.role)
      counters.countSent(envelope.message, payloadBytes: payloadBytes)
      if let link = links[peer] {
        try link.send(
          encodings.encoding(of: envelope, isShared: link.isShared, payloadBytes: payloadBytes), in: slot,
          atMost: message.maxInSlot)
      } else if let listener {
        accepted.outboxes[peer, default: Outbox()].put(
          try encodings.encoding(of: envelope, isShared: listener.isShared, payloadBytes: payloadBytes), in: slot,
          atMost: message.maxInSlot)
        try flush(toAccepted: peer)
      }
    }
  }

  /// The dialed link to `peer` if it works, or if it queues messages for a peer that has not connected to this node.
  private func dialedLink(forSendingTo peer: NodeID) throws -> DialedLink? {
    guard let link = dialed.first(where: { $0.peer == peer }) else { return nil }
    try link.redialIfAbandoned()
    return link.problem == nil || (peer < codec.node && accepted.route(to: peer) == nil) ? link : nil
  }

  /// Publishes a message that `sender` sent to the other Byzantine nodes.
  public func leak(_ message: Message, of sender: NodeID) throws {
    try bus.publish(try OutgoingMessage(message, codec.with(node: sender)))
  }

  /// Sends `message` to `receivers` with changes to its header.
  public func garble(_ message: Message, to receivers: [NodeID], _ damages: [Damage]) throws {
    let garbled = try OutgoingMessage(message, codec, damages)
    for peer in receivers {
      if let link = try dialedLink(forSendingTo: peer) {
        _ = try link.socket.send(garbled)
      } else if let listener, let route = accepted.route(to: peer) {
        _ = try listener.socket.send(garbled, route: route)
      }
    }
  }

  /// A message with its vector (`full`), and with a reference to shared memory (`shared`). Each is made when it is
  /// first needed.
  private struct Encodings {
    let slot: Int
    var codec: Codec
    let vectorWriter: SharedVectorWriter?
    /// The message number and payload length of the encodings below.
    var number: UInt32 = 0
    var payloadBytes = 0
    var full: OutgoingMessage?
    var shared: OutgoingMessage?

    mutating func encoding(of envelope: Envelope, isShared: Bool, payloadBytes: Int) throws -> OutgoingMessage {
      let (message, number) = (envelope.message, envelope.number)
      codec.generation = envelope.generation
      let signature = envelope.signed?.signature ?? []
      if (number, payloadBytes) != (self.number, self.payloadBytes) {
        (self.number, self.payloadBytes, full, shared) = (number, payloadBytes, nil, nil)
      }
      if isShared, shared == nil, case .vector(_, let step, let vector) = message,
        let reference = vectorWriter?.reference(to: vector, of: step, in: slot)
      {
        shared = try OutgoingMessage(
          header: codec.header(of: message, number: number) + signature, payload: SharedBytes(reference.bytes))
      }
      if isShared, let shared { return shared }
      let encoding =
        try full
        ?? OutgoingMessage(
          message, codec, number: number, payloadBytes: payloadBytes, signature: signature)
      full = encoding
      return encoding
    }
  }

  private func flush(toAccepted peer: NodeID) throws {
    guard let listener, var outbox = accepted.outboxes[peer] else { return }
    try outbox.flush { message, _ in
      while let route = accepted.route(to: peer) {
        switch try listener.socket.send(message, route: route) {
        case .sent: return true
        case .full: return false
        case .unreachable:
          accepted.removeRoute(to: peer)
          session.reconnect(peer)
        }
      }
      return true
    }
    accepted.outboxes[peer] = accepted.route(to: peer) == nil ? nil : outbox
  }
}

// MARK: - Receiving

extension Transport {
  public func poll(atMost milliseconds: Int?, _ handle: LinkHandler) throws {
    try poll(atMost: milliseconds, or: nil, handle)
  }

  /// - Parameter other: another descriptor to wait for. The caller checks it afterwards.
  func poll(atMost milliseconds: Int?, or other: pollfd?, _ handle: LinkHandler) throws {
    try waitForSockets(atMost: min(milliseconds ?? .max, Connections.checkMilliseconds), or: other)
    let now = ContinuousClock.now
    for link in dialed where link.dialer.monitor.socket.isReady {
      guard try link.updateStatus(at: now) else { continue }
      session.reconnect(link.peer)
      try handle(.status(.reconnected(link.peer)))
    }
    if let listener, listener.monitor.socket.isReady { try updateConnections(of: listener, at: now) }
    if let authenticator, authenticator.socket.isReady { try authenticator.serve(at: now) { try report($0, handle) } }
    for link in dialed where link.socket.isReady { try serve(link, handle) }
    if let listener, listener.socket.isReady { try serveAccepted(listener, at: now, handle) }
    for dialer in bus.subscriptions where dialer.socket.isReady { try serveBus(dialer.socket, handle) }
    // Updated just before `check`, which could otherwise shut down a reused descriptor.
    if let listener { try updateConnections(of: listener, at: now) }
    let cut = dialed.flatMap { $0.connections.check(at: now) } + (listener?.connections.check(at: now) ?? [])
    for (peer, address, violation) in cut { counters.countRejectedConnection(peer, at: address, violation.rawValue) }
    for link in dialed { try link.check(at: now) }
    try bus.check(at: now)
    if let listener, let time = nextHeartbeat, now >= time { try beat(listener, at: now) }
  }

  /// Sends heartbeats, and begins to dial the servers that are not connected to this one.
  private func beat(_ listener: Listener, at now: ContinuousClock.Instant) throws {
    nextHeartbeat = now + DialedLink.heartbeat
    for route in accepted.allRoutes { _ = try listener.socket.send(OutgoingMessage(header: codec.hello), route: route) }
    for link in dialed where !link.isOpen && !listener.connections.isConnected(to: link.peer) { try link.open() }
  }

  private func report(_ rejection: Authenticator.Rejection, _ handle: LinkHandler) throws {
    let address = TrafficCounters.withoutMapping(rejection.address)
    listener?.noteRejection(of: address)
    counters.countRejectedConnection(rejection.owner, at: address, rejection.reason.rawValue)
    guard rejection.reason != .tooOften, reportedRejections.count < Self.maxReportedRejections,
      reportedRejections.insert("\(rejection.key) \(address)").inserted
    else { return }
    try handle(.status(.rejected(rejection.key, of: rejection.owner, address: address)))
  }

  /// Waits until a socket is ready, and sets `isReady` of all.
  ///
  /// `zmq_poll` would make two system calls for each socket and message, most of the cost of the links. But `events`
  /// can change only if the socket was used or its descriptor is readable.
  private func waitForSockets(atMost milliseconds: Int, or other: pollfd?) throws {
    for socket in sockets { socket.isReady = try socket.mayBeReadable && socket.events() & ZMQ_POLLIN != 0 }
    for link in dialed where link.hasUnsentMessages { link.socket.isReady = try link.socket.events() != 0 }
    var items = descriptors + (other.map { [$0] } ?? [])
    let timeout = sockets.contains(where: \.isReady) ? 0 : Int32(clamping: max(0, milliseconds))
    guard Glibc.poll(&items, nfds_t(items.count), timeout) >= 0 else {
      guard errno == EINTR else { throw LinkFailure(cannot: "wait for messages") }
      return
    }
    if items[sockets.count].revents != 0 { waker.drain() }
    // Serving a socket also sends the messages that wait for it.
    for (socket, item) in zip(sockets, items) where item.revents != 0 { socket.isReady = true }
  }

  private func serve(_ link: DialedLink, _ handle: LinkHandler) throws {
    try link.flush()
    for _ in 0..<Connections.messagesPerTurn {
      guard let frames = try link.socket.receive(atMost: 3) else { return }
      let connection = Connection(socket: link.socket, owner: link.peer, isShared: link.isShared)
      let sender = try deliver(frames, over: connection, handle)
      _ = link.connections.received(frames, from: sender)
    }
  }

  private func updateConnections(of listener: Listener, at now: ContinuousClock.Instant) throws {
    try listener.updateConnections(at: now) { counters.countRejectedConnection(nil, at: $0, "nothingValid") }
  }

  private func serveAccepted(_ listener: Listener, at now: ContinuousClock.Instant, _ handle: LinkHandler) throws {
    for _ in 0..<Connections.messagesPerTurn {
      guard let frames = try listener.socket.receive(atMost: 4) else { return }
      guard let route = frames.first.map({ Array($0.bytes) }) else { continue }
      // On protected links, the authenticator identifies the sender.
      let owner = authenticator == nil ? accepted.peer(over: route) : frames.dropFirst().first?.authenticatedNode
      guard authenticator == nil || owner != nil else {
        countDropped(from: nil, "unknownKey")
        continue
      }
      let message = Array(frames.dropFirst())
      let connection = Connection(socket: listener.socket, route: route, owner: owner, isShared: listener.isShared)
      let sender = try deliver(message, over: connection, handle) ?? owner
      // The connection may have opened after the last update.
      try updateConnections(of: listener, at: now)
      if listener.connections.received(message, from: sender, over: route), let sender {
        authenticator?.noteFirstMessage(from: sender)
      }
      // A peer that sends probably reads as well.
      if let peer = accepted.peer(over: route) { try flush(toAccepted: peer) }
    }
  }

  private func serveBus(_ socket: ZeroMQSocket, _ handle: LinkHandler) throws {
    for _ in 0..<Connections.messagesPerTurn {
      guard let frames = try socket.receive(atMost: 3) else { return }
      let frame = withExtendedLifetime(frames) {
        frames.last.flatMap { try? codec.decode(frames.map(\.bytes), owner: $0) }
      }
      if case .message(let message, let sender)? = frame {
        try handle(.event(.overheard(message, of: sender)))
      } else {
        countDropped(from: nil, "bus")
      }
    }
  }

  private struct Connection {
    let socket: ZeroMQSocket
    /// The routing ID, if the peer dialed this node.
    var route: [UInt8]?
    let owner: NodeID?
    let isShared: Bool
  }

  /// Decodes a message and passes it to `handle`, or counts and drops it.
  ///
  /// - Returns: the sender, if it is known and the message is valid.
  private func deliver(
    _ frames: [ReceivedFrame], over connection: Connection, _ handle: LinkHandler
  ) throws -> NodeID? {
    let peer = connection.owner
    guard let last = frames.last else {
      countDropped(from: peer, "frameCount")
      return nil
    }
    var (bytes, memory) = (frames.map(\.bytes), last as AnyObject)
    var signature: [UInt8] = []
    if codec.areVectorsSigned, bytes[0].count == WireFormat.headerLength + Signature.length {
      signature = Array(bytes[0][WireFormat.headerLength...])
      bytes[0] = UnsafeRawBufferPointer(rebasing: bytes[0].prefix(WireFormat.headerLength))
    }
    if connection.isShared, frames.count == 2, let reference = VectorReference(bytes[1]),
      let claimed = codec.claimedSender(ofVectorIn: bytes[0])
    {
      switch vectorReader?.read(reference, of: claimed) {
      case .read(let vector)?: (bytes[1], memory) = (vector.bytes, vector)
      case .overwritten?:
        countDropped(from: peer, "overwritten")
        return peer
      case .missing?, nil:
        countDropped(from: peer, "missing")
        return nil
      }
    }
    do {
      switch try codec.decode(bytes, owner: memory) {
      case .message(let message, let claimed):
        let header = (number: codec.number(in: bytes[0]), generation: codec.generation(in: bytes[0]))
        return try deliver(message, signature, header, claimed: claimed, over: connection, handle)
      case .hello(let claimed):
        return try deliver(nil, claimed: claimed, over: connection, handle)
      case .foreign(let claimed, let theirs):
        countDropped(from: peer, "topology")
        let refusal = try OutgoingMessage(header: codec.refusalHeader, payload: SharedBytes(theirs))
        _ = try connection.socket.send(refusal, route: connection.route)
        try reportTopology(of: peer ?? claimed, theirs: theirs, handle)
      case .refusal(let claimed, let theirs, let seen):
        countDropped(from: peer, "refusal")
        // A refusal counts only if the peer has another topology, and answers a message with this one.
        if theirs != codec.digest && seen == codec.digest {
          try reportTopology(of: peer ?? claimed, theirs: theirs, handle)
        }
      }
    } catch let error as WireError {
      countDropped(from: peer, error.name)
      if case .version(let theirs) = error { try reject(version: theirs, in: last, over: connection, handle) }
    }
    return nil
  }

  /// Passes on a valid message, or registers a hello (nil), if its sender may be `claimed`.
  ///
  /// - Returns: the sender; nil if the message was rejected.
  private func deliver(
    _ message: Message?, _ signature: [UInt8] = [], _ header: (number: UInt32, generation: Int) = (0, 0),
    claimed: NodeID, over connection: Connection,
    _ handle: LinkHandler
  ) throws -> NodeID? {
    // Without keys, the first message of a connection names its owner.
    let owner = connection.owner ?? (admitted.contains(claimed) ? claimed : nil)
    guard let owner, let peer = session.sender(of: message, claiming: claimed, over: owner) else {
      countDropped(from: connection.owner, "impostor")
      return nil
    }
    versions.forget(peer)
    // A heartbeat shows only that the server's links run.
    if message == nil && connection.route == nil { return peer }
    if message != nil, receiving.note(peer, overDialedLink: connection.route == nil) {
      session.reconnect(peer)
    }
    var hasReconnected = false
    if let route = connection.route, route != accepted.route(to: peer) {
      hasReconnected = accepted.bind(route, to: peer)
      // Messages that were sent over the previous connection may be lost.
      session.reconnect(peer)
    }
    var isValid = true
    if let message {
      let envelope = Envelope(
        message, signature: signature, sentBy: peer, number: header.number, generation: header.generation)
      switch session.receive(envelope, from: peer) {
      case .success(let event): try handle(.event(event))
      case .failure(let refusal):
        countDropped(from: peer, refusal.rawValue)
        isValid = refusal != .signature
      }
    }
    if isValid { lastReceived[peer] = .now }
    if hasReconnected { try handle(.status(.reconnected(peer))) }
    return isValid ? peer : nil
  }

  private func reject(
    version theirs: UInt16, in frame: ReceivedFrame, over connection: Connection, _ handle: LinkHandler
  ) throws {
    if let route = connection.route {
      _ = try connection.socket.send(OutgoingMessage(header: codec.hello), route: route)
    }
    guard let name = versions.note(theirs, of: connection.owner, at: frame.property("Peer-Address")) else { return }
    try handle(.status(.differingVersion(name: name, theirs: theirs)))
  }

  private func reportTopology(of peer: NodeID?, theirs: [UInt8], _ handle: LinkHandler) throws {
    if reportedTopologies.insert(peer).inserted { try handle(.status(.differingTopology(of: peer, theirs: theirs))) }
  }
}
