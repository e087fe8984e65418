import ByzProtocol
import ByzSystem
import CZeroMQ
import Glibc

/// Waiting for the sockets, and serving those that are ready.
extension Transport {
  package func poll(atMost milliseconds: Int?, _ handle: LinkHandler) throws {
    try poll(atMost: milliseconds, or: nil, handle)
  }

  /// - Parameter other: another descriptor to wait for. The caller checks it afterwards.
  func poll(atMost milliseconds: Int?, or other: pollfd?, _ handle: LinkHandler) throws {
    try waitForSockets(atMost: min(milliseconds ?? .max, checkMilliseconds), or: other)
    let now = ContinuousClock.now
    for link in dialed where link.dialer.monitor.socket.isReady {
      let hasReconnected = try link.updateStatus(at: now)
      try sendClaims(over: link)
      guard hasReconnected else { continue }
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
    if let listener, listener.connections.isCheckDue(at: now) { try updateConnections(of: listener, at: now) }
    let cut = dialed.flatMap { $0.connections.check(at: now) } + (listener?.connections.check(at: now) ?? [])
    for (peer, address, violation) in cut { counters.countRejectedConnection(peer, at: address, violation.rawValue) }
    for link in dialed { try link.check(at: now) }
    try bus.check(at: now)
    try exchangeClaims(at: now, handle)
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
      guard Errno.last == .interrupted else { throw LinkFailure(cannot: "wait for messages") }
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
      let connection = Connection(socket: link.socket, owner: link.peer)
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
      let connection = Connection(socket: listener.socket, route: route, owner: owner)
      let sender = try deliver(message, over: connection, handle) ?? owner
      // The connection may have opened after the last update.
      let isKnown = message.first.map { listener.connections.knows(route, on: $0.descriptor) } == true
      if !isKnown { try updateConnections(of: listener, at: now) }
      if listener.connections.received(message, from: sender, over: route), let sender {
        authenticator?.noteFirstMessage(from: sender)
      }
      // A peer that sends probably reads as well.
      if let peer = accepted.peer(over: route) { try flush(toAccepted: peer) }
    }
  }
}
