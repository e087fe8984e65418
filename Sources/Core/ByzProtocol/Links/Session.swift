import ByzNumerics

/// A message on a link, with its signature and number.
package struct Envelope: Hashable, Sendable {
  package let message: Message
  /// The statement of the vector's author; nil where vectors are not signed.
  package let signed: SignedStatement?
  /// The number of the message on this link (see `InFlight`).
  package let number: UInt32
  /// The generation of the sender, or that in which the author has signed a forwarded vector.
  package let generation: Int

  package init(_ message: Message, _ signed: SignedStatement? = nil, number: UInt32 = 0, generation: Int = 0) {
    self.message = message
    self.signed = signed
    self.number = number
    self.generation = generation
  }

  /// A message from `peer`. An empty `signature` means none.
  package init(_ message: Message, signature: [UInt8], sentBy peer: NodeID, number: UInt32, generation: Int) {
    let hash = signature.isEmpty ? nil : message.vectorHash
    let statement = Statement(
      by: message.author(sentBy: peer), of: message.subject ?? .incarnation, in: generation,
      hash ?? Statement.Hash(.zero))
    let signed = signature.isEmpty ? nil : SignedStatement(statement, signature: signature)
    self.init(message, signed, number: number, generation: generation)
  }
}

/// The rules for a node's links: which peers get a vector now, what is signed, and which node a message counts for.
///
/// ```swift
/// for (peer, envelope) in session.send(message, to: peers) { deliver(envelope, to: peer) }
/// if case .success(let event) = session.receive(envelope, from: peer) { actions = machine.handle(event, at: now) }
/// ```
package struct Session: Sendable {
  /// Why a message does not reach the machine.
  package enum ReceiveError: String, Error {
    /// A vector or hash has no valid signature of its author, or has one where vectors are not signed.
    case signature
    /// Workers do not accept forwarded vectors.
    case unexpected
    /// The sender is in another generation. This is harmless: one of the two nodes will follow the other.
    case generation
  }

  private static let maxOwnSignatures = 64

  /// The generation of the node.
  package private(set) var generation = 0
  private let node: NodeID
  private let isHonest: Bool
  private let signer: (any Signer)?
  private var inFlight: InFlight
  /// The last signatures of an honest node, which sends each vector to many peers.
  private var ownSignatures: [SignedStatement] = []

  /// A session in which all links are new.
  ///
  /// - Parameters:
  ///   - node: the owner of the links.
  ///   - configuration: the run.
  ///   - signer: signs for the node; nil where vectors are not signed.
  ///   - isHonest: whether the node sends all peers the same vector of a kind and step, and does not resend vectors in
  ///     flight.
  package init(
    of node: NodeID, in configuration: ProtocolConfiguration, signingBy signer: (any Signer)?, isHonest: Bool
  ) {
    self.node = node
    self.isHonest = isHonest
    self.signer = signer
    inFlight = InFlight(retaining: configuration.settings.retainedSteps, isHonest: isHonest)
  }

  /// Sends and accepts the messages of `generation` from now on.
  package mutating func enter(generation: Int) {
    guard generation != self.generation else { return }
    self.generation = generation
    ownSignatures = []
    inFlight.enterGeneration()
  }

  /// Selects the peers that get a message now.
  ///
  /// - Parameters:
  ///   - message: the message to send.
  ///   - signed: the statement of the vector's author, if that is another node.
  ///   - peers: the intended receivers.
  package mutating func send(
    _ message: Message, _ signed: SignedStatement? = nil, to peers: [NodeID]
  ) -> [(peer: NodeID, envelope: Envelope)] {
    let numbers = inFlight.send(message, to: peers)
    let signed = numbers.isEmpty ? nil : signature(under: message, signed)
    let generation = signed?.statement.generation ?? generation
    return numbers.map { ($0.receiver, Envelope(message, signed, number: $0.number, generation: generation)) }
  }

  private mutating func signature(under message: Message, _ given: SignedStatement?) -> SignedStatement? {
    guard let signer, let subject = message.subject else { return nil }
    let author = message.author(sentBy: node)
    // A node's own vector that it forwards may be of an earlier process or generation, and keeps that signature.
    if isHonest, case .forwarded = message { return given }
    if let previous = ownSignatures.last(where: { $0.statement.subject == subject }) { return previous }
    let generation = given?.statement.generation ?? generation
    let statement = Statement(by: author, of: subject, in: generation, message.vectorHash ?? Statement.Hash(.zero))
    // A fault may forward a vector that its author did not sign.
    guard author == node || signer.canSign(for: author) else {
      return SignedStatement(statement, signature: given?.signature ?? [])
    }
    let signed = signer.sign(statement)
    // Signatures of checkpoints are not reused: after a stop of all servers, a server may have another one of the same
    // step.
    if isHonest, statement.canProveEquivocation {
      ownSignatures = ownSignatures.suffix(Self.maxOwnSignatures - 1) + [signed]
    }
    return signed
  }

  /// The node that sent a message; nil if it is not the claimed one.
  ///
  /// - Parameters:
  ///   - message: the message; nil for the greeting of a new connection.
  ///   - claimed: the node that the message claims to be from.
  ///   - owner: the node at the other end of the link.
  package static func sender(of message: Message?, claiming claimed: NodeID, over owner: NodeID) -> NodeID? {
    // A forwarded vector claims to be from its author.
    if case .forwarded? = message { return owner }
    return claimed == owner ? owner : nil
  }

  /// Checks an envelope from `peer`, and returns the event for the machine. Only a forwarded model or checkpoint may be
  /// of an earlier generation (`InheritedQuorum`).
  package mutating func receive(_ envelope: Envelope, from peer: NodeID) -> Result<Event, ReceiveError> {
    let message = envelope.message
    let signed = envelope.signed
    inFlight.receive(message, number: envelope.number, from: peer)
    let isInherited =
      if case .forwarded(let kind, _, _, _) = message { kind != .gatherModel && envelope.generation < generation } else
      { false }
    if !message.traits.crossesGenerations, envelope.generation != generation, !isInherited {
      return .failure(.generation)
    }
    if let signer, message.subject != nil {
      guard let signed, signer.isGenuine(signed) else { return .failure(.signature) }
    } else if signed != nil {
      return .failure(.signature)
    }
    if case .forwarded = message, node.role == .worker { return .failure(.unexpected) }
    return .success(.received(message, from: peer, signed: signed))
  }

  /// Records that the vector with `number` from `peer` cannot be read, so that a request gets it again.
  package mutating func lose(number: UInt32, from peer: NodeID) { inFlight.endOfVector(number: number, from: peer) }

  /// Forgets the old link to `peer`. Messages in flight may be lost.
  package mutating func reconnect(_ peer: NodeID) { inFlight.reconnect(peer) }
}
