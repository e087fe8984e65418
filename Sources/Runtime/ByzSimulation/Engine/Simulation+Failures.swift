import ByzAdversary
import ByzProtocol
import ByzTopology

/// The failures among the topology's `faults`. They begin at a step, and use the crashes and cuts of the schedule.
extension Simulation {
  func beginDueFailures(of node: Int) throws {
    while nodes[node].condition == .running, nodes[node].pausedUntil <= now,
      let failure = nodes[node].failures?.takeDue()
    {
      try announce(failure, of: node)
      try begin(failure, at: node)
    }
  }

  /// Tells the observer. The digest needs no entry, since it has all effects.
  func announce(_ failure: InjectedFailure, of node: Int) throws {
    try observer?(TraceEvent(time: now, node: roster.id(node), what: .injected(failure)))
  }

  private func begin(_ failure: InjectedFailure, at node: Int) throws {
    let end = now + VirtualTime(milliseconds: Double(failure.milliseconds ?? 0))
    if failure.kind != .crash { extendPlan(to: end) }
    if failure.endsProcess || failure.kind == .pause { try sendHeldMessages(of: node) }
    switch failure.kind {
    case .crash:
      try self.end(node, .crashed)
      lose(node)
    case .restart:
      try kill(node, losingCheckpoints: failure.losesCheckpoints)
      queue.insert(.start(node, hasDisk: true), at: end)
    case .pause:
      nodes[node].pausedUntil = end
      queue.insert(.continuation(of: node), at: end)
    case .partition:
      var cut = Schedule.Cut([roster.id(node)], from: 1000 * now.seconds, to: 1000 * end.seconds, isLossy: true)
      let separated = nodes[node].failures?.separatedPeers(by: failure) ?? []
      cut.spared = Set(configuration.quorums.nodeIDs).subtracting(separated).subtracting(cut.nodes)
      network.add(cut)
      scheduleReconnections(after: cut)
    case .slow, .drop, .duplicate, .reorder:
      nodes[node].failures?.begin(failure, at: now.sinceStart)
    }
  }

  private func extendPlan(to end: VirtualTime) {
    planEnd = max(planEnd, end + VirtualTime(milliseconds: Double(configuration.settings.startGraceMilliseconds)))
    recovery.planEnd = planEnd
    agreement?.planEnd = planEnd
  }

  /// The protocol promises nothing to a node that has crashed for good, and relies on it no more than on an attacker.
  func lose(_ node: Int) {
    isHonest[node] = false
    recovery.lose(node)
    certificates?.lose(roster.id(node))
  }

  func endPause(of node: Int) throws {
    guard nodes[node].condition == .running else { return }
    checker.endPause(of: node)
    try observer?(TraceEvent(time: now, node: roster.id(node), what: .continued))
    try beginDueFailures(of: node)
  }

  /// Sends a message, as far as the failures of the links permit.
  func transmit(_ sending: Action, from node: Int) throws {
    guard nodes[node].failures != nil else { return try send(sending, from: node) }
    try sendDueMessages(of: node)
    for action in nodes[node].failures?.transmit(sending, at: now.sinceStart) ?? [] { try send(action, from: node) }
    scheduleDueMessages(of: node)
  }

  func sendDueMessages(of node: Int) throws {
    for action in nodes[node].failures?.advance(to: now.sinceStart).due ?? [] { try send(action, from: node) }
  }

  func scheduleDueMessages(of node: Int) {
    guard let next = nodes[node].failures?.nextTime else { return }
    let time = VirtualTime(milliseconds: next / .milliseconds(1))
    guard nodes[node].messagesDueAt <= now || time < nodes[node].messagesDueAt else { return }
    nodes[node].messagesDueAt = time
    queue.insert(.dueMessages(of: node), at: time)
  }

  func sendHeldMessages(of node: Int) throws {
    for action in nodes[node].failures?.takeHeld() ?? [] { try send(action, from: node) }
  }

  private func send(_ action: Action, from node: Int) throws {
    switch action {
    case .send(let message, let receivers): try send(message, from: node, to: receivers)
    case .forward(let message, let signed, let receivers): try send(message, signed, from: node, to: receivers)
    // No receiver can decode the message.
    case .garble(let message, let receivers, _):
      try trace(.sent(message, to: receivers), at: node)
      for receiver in receivers { try trace(.lost(message, to: receiver), at: node) }
    default: preconditionFailure("only messages pass through the links")
    }
  }
}

extension Topology {
  /// Whether a node fails and comes back, or has bad links.
  var hasPassingFailures: Bool { failures.contains { $0.kind != .crash } }

  /// Whether a node starts again, by a fault or by the schedule.
  var hasRestarts: Bool {
    !schedule.restarts.isEmpty || !schedule.outages.isEmpty || failures.contains { $0.kind == .restart }
  }
}
