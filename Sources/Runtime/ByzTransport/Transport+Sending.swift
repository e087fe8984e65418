import ByzProtocol

/// From a message to the queues of its links.
extension Transport {
  package func enter(generation: Int) {
    guard generation != codec.generation else { return }
    codec.generation = generation
    session.enter(generation: generation)
  }

  package func send(_ message: Message, _ signed: SignedStatement? = nil, to receivers: [NodeID]) throws {
    var links: [NodeID: DialedLink] = [:]
    // A peer that has not connected yet gets no messages. Later it requests the vectors that it lacks.
    let connected = try receivers.filter { peer in
      links[peer] = try dialedLink(forSendingTo: peer)
      guard links[peer] != nil || accepted.route(to: peer) != nil else { return false }
      if sending.note(peer, overDialedLink: links[peer] != nil) { session.reconnect(peer) }
      return true
    }
    let slot = message.slot(retaining: codec.retainedSteps)
    // Only the number can differ between the receivers of a message.
    var encodings: [UInt32: OutgoingMessage] = [:]
    for (peer, envelope) in session.send(message, signed, to: connected) {
      counters.countSent(message)
      let outgoing = try encodings[envelope.number] ?? encode(envelope)
      encodings[envelope.number] = outgoing
      if let link = links[peer] {
        try link.send(outgoing, in: slot, atMost: message.traits.maxInSlot)
      } else {
        accepted.queues[peer, default: SendQueue()].put(outgoing, in: slot, atMost: message.traits.maxInSlot)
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
  package func leak(_ message: Message, of sender: NodeID) throws {
    try bus.publish(try OutgoingMessage(message, codec.with(node: sender)))
  }

  /// Sends `message` to `receivers` with changes to its header.
  package func garble(_ message: Message, to receivers: [NodeID], _ damages: [Damage]) throws {
    let garbled = try OutgoingMessage(message, codec, damages).piece(at: 0, sequence: 0)
    for peer in receivers {
      if let link = try dialedLink(forSendingTo: peer) {
        _ = try link.socket.send(garbled)
      } else if let listener, let route = accepted.route(to: peer) {
        _ = try listener.socket.send(garbled, route: route)
      }
    }
  }

  private func encode(_ envelope: Envelope) throws -> OutgoingMessage {
    var codec = codec
    codec.generation = envelope.generation
    let signature = envelope.signed?.signature ?? []
    return try OutgoingMessage(envelope.message, codec, number: envelope.number, signature: signature)
  }

  func flush(toAccepted peer: NodeID) throws {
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
