import ByzAdversary
import ByzNumerics
import ByzProtocol

extension Simulation {
  private static let falseClaims = 0.1

  func send(
    _ message: Message, _ signed: SignedStatement? = nil, from sender: Int, to peers: [NodeID]
  ) throws {
    let sent = nodes[sender].session.send(message, signed, to: peers)
    guard let envelope = sent.first?.envelope else { return }
    let receivers = sent.map(\.peer)
    try trace(.sent(message, to: receivers), at: sender)
    digest.add(fingerprints.of(.send(message, to: receivers), by: sender) ?? 0)
    if let signed = envelope.signed, roster.id(sender) == signed.statement.author { note(signed, by: sender) }
    for (receiver, envelope) in sent { try send(envelope, from: sender, to: roster.number(receiver)) }
    if case .vector(.momentum, _, _) = message, isHonest[sender] {
      for node in informedNodes {
        insert(.overheard(message, of: roster.id(sender)), for: node, afterMilliseconds: 0)
      }
    }
  }

  private func note(_ signed: SignedStatement, by node: Int) {
    guard case .vector(let kind, let step) = signed.statement.subject, kind != .checkpoint else { return }
    nodes[node].hasSentVector = true
    if isHonest[node], signatures.contradicts(signed) {
      checker.report(.consistency, node, "signed two different vectors of kind \(kind), step \(step)")
    }
  }

  private func send(_ envelope: Envelope, from sender: Int, to receiver: Int) throws {
    let message = envelope.message
    if isHonest[sender], duplicateDetector?.isDuplicate(envelope, from: sender, to: receiver) == true {
      checker.report(.uniqueness, sender, "sent \(roster.id(receiver)) a vector again while it was in flight")
    }
    // No node waits for these messages, so they must not change the timing of later ones.
    let previous: SeededGenerator? =
      switch message {
      case .counts, .classShares, .examples, .dataReports: network.generator
      default: nil
      }
    defer { if let previous { network.generator = previous } }
    let claimed = !isHonest[sender] && network.uniform() < Self.falseClaims ? network.drawNode() : sender
    let delivery = Delivery(
      envelope: envelope, sender: sender, claimed: claimed, receiver: receiver,
      incarnation: nodes[receiver].incarnation)
    let isRushing =
      switch message {
      case .vector: informedNodes.contains(sender)
      // On a real link, the vector that follows does not overtake it.
      case .examples: true
      default: false
      }
    // Vectors of faulty nodes take no time and do not delay others.
    let isSlow = isHonest[sender] && message.vector != nil
    let bytes = isSlow ? message.payloadBytes : 0
    let arrival = network.arrival(
      from: sender, to: receiver, at: now, bytes: bytes, hold: hold(from: sender, to: receiver),
      isRushing: isRushing)
    guard let arrival else { return try lose(delivery) }
    let replaced = links.send(
      .delivery(delivery), from: sender, to: receiver,
      in: message.slot(retaining: configuration.settings.retainedSteps),
      atMost: message.traits.maxInSlot, arrivingAt: arrival, in: &queue)
    if case .delivery(let previous)? = replaced { try lose(previous) }
  }

  func lose(_ delivery: Delivery) throws {
    let receiver = roster.id(delivery.receiver)
    try trace(.lost(delivery.envelope.message, to: receiver), at: delivery.sender)
  }

  private func hold(from sender: Int, to receiver: Int) -> Double {
    guard let adversary = topology.schedule.adversary else { return 0 }
    return isDelayed(sender, by: adversary) || isDelayed(receiver, by: adversary) ? adversary.hold : 0
  }

  private func isDelayed(_ node: Int, by adversary: Schedule.NetworkAdversary) -> Bool {
    guard isHonest[node] else { return false }
    let step = nodes[node].step
    return switch adversary.delays {
    case .behind: roster.peers(of: node).contains { isHonest[$0] && nodes[$0].step > step }
    case .ahead: roster.peers(of: node).contains { isHonest[$0] && nodes[$0].step < step }
    case .none: false
    }
  }
}
