import ByzProtocol

/// The nodes of sites tell each other the states of their links, since no site can see that its own port is closed.
///
/// A node sends these *claims* over each link that it has dialed, and the server answers with its own. They are shown
/// to people, and tell a launcher when to start its nodes. They reach no machine, and never make a connection the route
/// to its peer. So a test of the links, which sends nothing else, cannot take the place of a running node.
struct ClaimExchange {
  var received: [NodeID: (states: [NodeID: LinkState], isTest: Bool, time: ContinuousClock.Instant)] = [:]
  var view = LinkView()
  /// When each peer was last in the state that `view` has for it.
  var seenAt: [NodeID: ContinuousClock.Instant] = [:]
  var checkedAt = ContinuousClock.now
  var sentAt = ContinuousClock.now

  /// How often claims are sent while some link is down. Otherwise they are as rare as heartbeats.
  static let interval = Duration.seconds(1)
  /// How long a test keeps what it has seen of a peer, which may be changing from its own test to its node. If that
  /// were for ever, a run could start without a site that has meanwhile accepted another proposal.
  static let memory = Duration.seconds(10)
}

extension Transport {
  /// Two servers have a link if either has reached the other.
  func condition(of peer: NodeID) -> LinkCondition {
    let link = dialed.first { $0.peer == peer && $0.isOpen }
    if listener?.connections.isConnected(to: peer) != true {
      guard let link else { return LinkCondition(lastReceived[peer] == nil ? .absent : .lost) }
      if let failure = link.failure { return failure }
    }
    if let mismatch = mismatches[peer] { return mismatch }
    guard codec.hasTerms else { return LinkCondition(.connected) }
    guard let claims = exchange.received[peer] else { return LinkCondition(link == nil ? .absent : .unanswered) }
    // A proxy may keep the connection of a lost peer open.
    let start = ContinuousClock.now - DialedLink.maxSilence - codec.handlingTime
    if claims.time < start, isSilent(peer, since: start) { return LinkCondition(.mute) }
    return LinkCondition(claims.isTest && !isTest ? .testing : .connected)
  }

  /// Sends this node's claims if they are due, and reports a changed view.
  func exchangeClaims(at now: ContinuousClock.Instant, _ handle: LinkHandler) throws {
    guard codec.hasTerms, now - exchange.checkedAt >= ClaimExchange.interval else { return }
    exchange.checkedAt = now
    var view = LinkView()
    for peer in codec.configuration.quorums.peers(of: codec.node) {
      var condition = condition(of: peer)
      let isRecent = exchange.seenAt[peer].map { now - $0 < ClaimExchange.memory } ?? false
      if isTest, isRecent, let seen = exchange.view.own[peer], seen.state.evidence > condition.state.evidence {
        condition = seen
      } else {
        exchange.seenAt[peer] = now
      }
      view.own[peer] = condition
      guard condition.state.isUp, let claims = exchange.received[peer] else { continue }
      view.claims[peer] = claims.states
      if !claims.isTest { view.started.insert(peer) }
    }
    let hasChanged = view != exchange.view
    exchange.view = view
    if hasChanged { try handle(.status(.view(view))) }
    let states = view.own.values.map(\.state) + view.claims.values.flatMap(\.values)
    guard hasChanged || !states.allSatisfy(\.isUp) || now - exchange.sentAt >= DialedLink.heartbeat else { return }
    exchange.sentAt = now
    for link in dialed {
      try link.redialIfAbandoned()
      try sendClaims(over: link)
    }
  }

  func sendClaims(over link: DialedLink) throws {
    if codec.hasTerms, link.problem == nil { _ = try link.socket.send(ownClaims()) }
  }

  /// - Returns: the sender; nil if the claims were dropped.
  func receive(_ states: [NodeID: LinkState], isTest: Bool, of peer: NodeID, over connection: Connection) throws
    -> NodeID?
  {
    guard peer == connection.owner else {
      countDropped(from: connection.owner, "impostor")
      return nil
    }
    mismatches[peer] = nil
    exchange.received[peer] = (states, isTest, .now)
    if let route = connection.route { _ = try connection.socket.send(ownClaims(), route: route) }
    return peer
  }

  private func ownClaims() throws -> OutgoingMessage {
    var states = exchange.view.own.mapValues(\.state)
    // A server learns that its port is closed over the link that it has dialed itself.
    for link in dialed { states[link.peer] = link.failure?.state ?? states[link.peer] }
    let (header, payload) = codec.frames(claiming: states, isTest: isTest)
    return try OutgoingMessage(header: header, payload: SharedBytes(payload))
  }
}

extension LinkState {
  /// How far a connection has come: to a message, to a handshake, or not at all.
  fileprivate var evidence: Int { isUp || self == .otherTerms || self == .otherVersion ? 2 : isMismatch ? 1 : 0 }
}
