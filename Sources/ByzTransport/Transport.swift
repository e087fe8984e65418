import ByzKeys
import ByzNumerics
import ByzProtocol
import CZeroMQ
import Glibc

/// A node's links to its peers over libzmq.
///
/// Servers listen. Workers connect to all servers, and each server to those with lower numbers. Over TCP, a server also
/// connects to those with higher numbers that do not connect to it, so two servers have a link if either can reach the
/// other. Lost links are reopened. Except for `waker`, only one thread may use this object.
///
/// Memory is bounded for each peer, whatever it sends: libzmq queues a few messages in each direction, a `SendQueue`
/// keeps the newest R vectors of each kind, an `Assembly` one unfinished vector, and `Connections` closes
/// connections that exceed their bounds.
public final class Transport: Links {
  public let waker: Waker
  public private(set) var counters = TrafficCounters()

  private(set) var codec: Codec
  private var hostVectors: HostVectors
  private var assemblies: [Inlet: Assembly] = [:]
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
    let window = codec.usesPieces ? Pieces.window : 0
    let limits = SocketLimits(
      largestFrame: codec.largestFrame, queuedMessages: codec.maxBurst + window, isProtected: keys != nil,
      hasUnboundedReceiveQueue: host != nil, firstVectors: max(2, window))
    let shared = SharedDirectory(besideSocketsAt: endpoints.values, dimension: codec.dimension)
    hostVectors = HostVectors(in: shared, codec)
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
          in: context, keys: keys, limits: limits, isRestart: host?.isRestart == true, handlingTime: codec.handlingTime)
        if peer < codec.node { try link.open() }
        return link
      }
    let signer = codec.areVectorsSigned ? keys.map { KeySigner($0, run: codec.digest) } : nil
    session = Session(of: codec.node, in: codec.configuration, signingBy: signer, isHonest: isHonest)
    accepted = AcceptedLinks(knowing: host?.isRestart == true ? Array(admitted) : [])
    // The queues have room for the momentums of two steps.
    let pieces = codec.usesPieces ? 4 * codec.dimension / Pieces.length + 1 : 1
    let busLimits = SocketLimits(
      largestFrame: codec.largestFrame, queuedMessages: 2 * codec.configuration.quorums.workers.count * pieces,
      isProtected: keys != nil)
    bus = try BusSockets(adversaryBus, in: context, keys: keys, limits: busLimits, usesPieces: codec.usesPieces)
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
    let connections = dialed.map(\.connections) + [listener?.connections].compactMap(\.self)
    func isSilent(_ peer: NodeID) -> Bool {
      (lastReceived[peer].map { $0 < start } ?? true)
        && !connections.contains { $0.isReceiving(from: peer, since: start) }
    }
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
    hostVectors.releaseAll()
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
    var encodings: [Encoding: OutgoingMessage] = [:]
    for (peer, envelope) in session.send(message, signed, to: connected) {
      let payloadBytes = codec.configuration.encoding.payloadBytes(of: envelope.message, to: peer.role)
      counters.countSent(envelope.message, payloadBytes: payloadBytes)
      let isShared = links[peer]?.isShared ?? (listener?.isShared == true)
      let encoding = Encoding(number: envelope.number, payloadBytes: payloadBytes, isShared: isShared)
      let outgoing = try encodings[encoding] ?? encode(envelope, as: encoding, in: slot)
      encodings[encoding] = outgoing
      if let link = links[peer] {
        try link.send(outgoing, in: slot, atMost: message.maxInSlot)
      } else {
        accepted.queues[peer, default: SendQueue()].put(outgoing, in: slot, atMost: message.maxInSlot)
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
    let garbled = try OutgoingMessage(message, codec, damages).piece(at: 0, sequence: 0)
    for peer in receivers {
      if let link = try dialedLink(forSendingTo: peer) {
        _ = try link.socket.send(garbled)
      } else if let listener, let route = accepted.route(to: peer) {
        _ = try listener.socket.send(garbled, route: route)
      }
    }
  }

  /// What can differ between the receivers of one message.
  private struct Encoding: Hashable {
    let number: UInt32
    let payloadBytes: Int
    let isShared: Bool
  }

  private func encode(_ envelope: Envelope, as encoding: Encoding, in slot: Int) throws -> OutgoingMessage {
    var codec = codec
    codec.generation = envelope.generation
    let message = envelope.message
    let signature = envelope.signed?.signature ?? []
    if encoding.isShared,
      let reference = hostVectors.reference(toVectorOf: message, byteCount: encoding.payloadBytes, in: slot)
    {
      return try OutgoingMessage(
        header: codec.header(of: message, number: encoding.number) + signature, payload: SharedBytes(reference))
    }
    return try OutgoingMessage(
      message, codec, number: encoding.number, payloadBytes: encoding.payloadBytes, signature: signature)
  }

  private func flush(toAccepted peer: NodeID) throws {
    guard let listener, var queue = accepted.queues[peer], queue.isReady else { return }
    var hasLostRoute = false
    try queue.flush { message in
      while let route = accepted.route(to: peer) {
        switch try listener.socket.send(message, route: route) {
        case .sent: return true
        case .full: return false
        case .unreachable:
          accepted.removeRoute(to: peer)
          session.reconnect(peer)
          hasLostRoute = true
        }
      }
      return false
    }
    if hasLostRoute { queue.reconnect() }
    accepted.queues[peer] = accepted.route(to: peer) == nil ? nil : queue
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
    for (index, dialer) in bus.subscriptions.enumerated() where dialer.socket.isReady {
      try serveBus(dialer.socket, .bus(index), handle)
    }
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

  private func serveBus(_ socket: ZeroMQSocket, _ inlet: Inlet, _ handle: LinkHandler) throws {
    for _ in 0..<Connections.messagesPerTurn {
      guard let frames = try socket.receive(atMost: 3) else { return }
      defer { withExtendedLifetime(frames) {} }
      var bytes = frames.map(\.bytes)
      var memory = frames.last as AnyObject?
      if case .piece(let piece) = VectorDelivery(of: bytes, codec, isShared: false) {
        guard case .complete(let vector) = assemble(piece, in: inlet) else { continue }
        bytes = [piece.header, vector.bytes]
        memory = vector.keeper
      }
      let frame = memory.flatMap { try? codec.decode(bytes, owner: $0) }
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
    var bytes = frames.map(\.bytes)
    var memory = last as AnyObject
    defer { withExtendedLifetime(frames) {} }
    switch try vector(in: &bytes, over: connection, handle) {
    case .inFrames: break
    case .copied(let vector):
      bytes[1] = vector.bytes
      memory = vector.keeper
    case .absent(let sender): return sender
    }
    var signature: [UInt8] = []
    if codec.areVectorsSigned, bytes[0].count == WireFormat.headerLength + Signature.length {
      signature = Array(bytes[0][WireFormat.headerLength...])
      bytes[0] = bytes[0].withoutSignature
    }
    do {
      switch try codec.decode(bytes, owner: memory) {
      case .message(let message, let claimed):
        let header = (number: codec.number(in: bytes[0]), generation: codec.generation(in: bytes[0]))
        return try deliver(message, signature, header, claimed: claimed, over: connection, handle)
      case .hello(let claimed):
        return try deliver(nil, claimed: claimed, over: connection, handle)
      case .credit(let sequence, let claimed):
        guard let peer = try deliver(nil, claimed: claimed, over: connection, handle) else { return nil }
        try updateQueue(to: peer, over: connection) { $0.receiveCredit(upTo: sequence) }
        return peer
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
    guard let owner, let peer = Session.sender(of: message, claiming: claimed, over: owner) else {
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

// MARK: - Vectors that are not in their message

extension Transport {
  /// Where pieces arrive. Two servers can have a link in each direction.
  private enum Inlet: Hashable {
    case link(NodeID, isDialed: Bool)
    case bus(Int)
  }

  private enum Payload {
    /// The message is complete, or invalid.
    case inFrames
    case copied(SharedBytes)
    /// There is nothing to deliver. The sender is nil unless it is known, and has sent something valid.
    case absent(from: NodeID?)
  }

  /// Finds the vector of a message that has only a piece of it, or a reference. Removes a piece's position from
  /// `frames`.
  private func vector(
    in frames: inout [UnsafeRawBufferPointer], over connection: Connection, _ handle: LinkHandler
  ) throws -> Payload {
    switch VectorDelivery(of: frames, codec, isShared: connection.isShared) {
    case .whole:
      return .inFrames
    case .piece(let piece):
      frames[0] = piece.header
      return try receive(piece, over: connection, handle)
    case .slot(let reference, let sender):
      return payload(after: hostVectors.copy(reference, of: sender), from: connection.owner)
    case .descriptor(let reference):
      return payload(after: hostVectors.copy(reference), from: connection.owner)
    }
  }

  private func payload(after outcome: SharedVectorReader.Outcome, from peer: NodeID?) -> Payload {
    switch outcome {
    case .read(let vector):
      return .copied(vector)
    case .overwritten:
      countDropped(from: peer, "overwritten")
      return .absent(from: peer)
    case .missing:
      countDropped(from: peer, "missing")
      return .absent(from: nil)
    }
  }

  private func assemble(_ piece: VectorDelivery.Piece, in inlet: Inlet) -> Assembly.Outcome {
    let totals = codec.vectorByteCounts
    return assemblies[inlet, default: Assembly(of: totals)].add(
      piece.bytes, at: piece.position, of: Array(piece.header))
  }

  private func receive(_ piece: VectorDelivery.Piece, over connection: Connection, _ handle: LinkHandler) throws
    -> Payload
  {
    guard let author = codec.claimedAuthor(ofVectorIn: piece.header.withoutSignature) else { return .inFrames }
    guard let peer = try deliver(nil, claimed: connection.owner ?? author, over: connection, handle) else {
      return .absent(from: nil)
    }
    let sequence = piece.position.sequence
    let credit =
      try sequence.isMultiple(of: Pieces.creditInterval)
      ? OutgoingMessage(header: codec.credit(upTo: sequence)) : nil
    try updateQueue(to: peer, over: connection) { $0.credit = credit ?? $0.credit }
    switch assemble(piece, in: .link(peer, isDialed: connection.route == nil)) {
    case .complete(let vector): return .copied(vector)
    case .incomplete: break
    case .misplaced:
      countDropped(from: peer, "piece")
      if piece.isLast { session.lose(number: codec.number(in: piece.header), from: peer) }
    }
    return .absent(from: peer)
  }

  /// Changes the queue of `connection` for a piece or a credit that has arrived, and sends what can leave then.
  private func updateQueue(to peer: NodeID, over connection: Connection, _ change: (inout SendQueue) -> Void) throws {
    lastReceived[peer] = .now
    if connection.route != nil {
      change(&accepted.queues[peer, default: SendQueue()])
      try flush(toAccepted: peer)
    } else if let link = dialed.first(where: { $0.peer == peer }) {
      change(&link.queue)
      try link.flush()
    }
  }
}
