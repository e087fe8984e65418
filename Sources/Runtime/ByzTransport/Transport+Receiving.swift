import ByzCrypto
import ByzProtocol

/// From the frames of a message to an event.
extension Transport {
  func serveBus(_ socket: ZeroMQSocket, _ inlet: Inlet, _ handle: LinkHandler) throws {
    for _ in 0..<Connections.messagesPerTurn {
      guard let frames = try socket.receive(atMost: 3) else { return }
      defer { withExtendedLifetime(frames) {} }
      var bytes = frames.map(\.bytes)
      var memory = frames.last as AnyObject?
      if codec.usesPieces, let piece = Piece(bytes) {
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

  struct Connection {
    let socket: ZeroMQSocket
    /// The routing ID, if the peer dialed this node.
    var route: [UInt8]?
    let owner: NodeID?
  }

  /// Decodes a message and passes it to `handle`, or counts and drops it.
  ///
  /// - Returns: the sender, if it is known and the message is valid.
  func deliver(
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
    if codec.usesPieces, let piece = Piece(bytes) {
      bytes[0] = piece.header
      // Otherwise the codec tells what is wrong with the header.
      if let author = codec.claimedAuthor(ofVectorIn: piece.header.withoutSignature) {
        guard let sender = try deliver(nil, claimed: peer ?? author, over: connection, handle) else { return nil }
        guard let vector = try receive(piece, from: sender, over: connection) else { return sender }
        bytes[1] = vector.bytes
        memory = vector.keeper
      }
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
      case .claims(let states, let isTest, let claimed):
        return try receive(states, isTest: isTest, of: claimed, over: connection)
      case .foreign(let claimed, let theirs):
        countDropped(from: peer, "topology")
        let refusal = try OutgoingMessage(header: codec.refusalHeader, payload: SharedBytes(theirs))
        _ = try connection.socket.send(refusal, route: connection.route)
        try reportTopology(of: peer, claimed: claimed, theirs: theirs, handle)
      case .refusal(let claimed, let theirs, let seen):
        countDropped(from: peer, "refusal")
        // A refusal counts only if the peer has another topology, and answers a message with this one.
        if theirs != codec.digest && seen == codec.digest {
          try reportTopology(of: peer, claimed: claimed, theirs: theirs, handle)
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
    mismatches[peer] = nil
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
    if let peer = connection.owner {
      mismatches[peer] = LinkCondition(.otherVersion, WireFormat.mismatch(with: theirs))
    }
    guard let name = versions.newName(of: connection.owner, at: frame.property("Peer-Address")) else { return }
    try handle(.status(.differingVersion(name: name, theirs: theirs)))
  }

  private func reportTopology(of owner: NodeID?, claimed: NodeID?, theirs: [UInt8], _ handle: LinkHandler) throws {
    if let owner { mismatches[owner] = LinkCondition(.otherTerms) }
    let peer = owner ?? claimed
    if reportedTopologies.insert(peer).inserted { try handle(.status(.differingTopology(of: peer, theirs: theirs))) }
  }
}

// MARK: - Pieces

extension Transport {
  /// Where pieces arrive. Two servers can have a link in each direction.
  enum Inlet: Hashable {
    case link(NodeID, isDialed: Bool)
    case bus(Int)
  }

  private func assemble(_ piece: Piece, in inlet: Inlet) -> Assembly.Outcome {
    let totals = codec.vectorByteCounts
    return assemblies[inlet, default: Assembly(of: totals)].add(
      piece.bytes, at: piece.position, of: Array(piece.header))
  }

  /// Returns the vector if `piece` completes it.
  private func receive(_ piece: Piece, from peer: NodeID, over connection: Connection) throws -> SharedBytes? {
    let sequence = piece.position.sequence
    let credit =
      try sequence.isMultiple(of: Pieces.creditInterval)
      ? OutgoingMessage(header: codec.credit(upTo: sequence)) : nil
    try updateQueue(to: peer, over: connection) { $0.credit = credit ?? $0.credit }
    switch assemble(piece, in: .link(peer, isDialed: connection.route == nil)) {
    case .complete(let vector): return vector
    case .incomplete: break
    case .misplaced:
      countDropped(from: peer, "piece")
      if piece.isLast { session.lose(number: codec.number(in: piece.header), from: peer) }
    }
    return nil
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

extension UnsafeRawBufferPointer {
  /// The header with which the first frame of a message begins.
  fileprivate var withoutSignature: Self { Self(rebasing: prefix(WireFormat.headerLength)) }
}
