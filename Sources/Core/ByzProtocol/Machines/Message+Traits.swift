import ByzNumerics

extension Message {
  /// The properties by which links route, queue and count a message.
  package struct Traits {
    /// The name under which the message is counted.
    package let name: String
    package let senders: Roles
    package let receivers: Roles
    /// The bytes of a payload that is not a vector.
    fileprivate let size: Int
    fileprivate let slot: Slot
    /// How many messages can wait in the slot.
    package let maxInSlot: Int
    /// Whether the message has a deadline, and leaves before all others that wait.
    package let isUrgent: Bool
    /// Whether nodes of other generations than the sender's may use the message.
    package let crossesGenerations: Bool

    /// - Parameter slot: nil if only the newest message of this name matters.
    fileprivate init(
      _ name: String, from senders: Roles, to receivers: Roles, size: Int = 0, slot: Slot? = nil,
      maxInSlot: Int = 1, isUrgent: Bool = false, crossesGenerations: Bool = false
    ) {
      self.name = name
      self.senders = senders
      self.receivers = receivers
      self.size = size
      self.slot = slot ?? .newest(name)
      self.maxInSlot = maxInSlot
      self.isUrgent = isUrgent
      self.crossesGenerations = crossesGenerations
    }
  }

  /// The nodes at one end of a link.
  package enum Roles {
    case servers, workers, all

    package func contains(_ role: Role) -> Bool { self == .all || self == (role == .server ? .servers : .workers) }
  }

  /// The size of the payload, in bytes.
  package var payloadBytes: Int { vector?.storedBytes.count ?? traits.size }

  /// Where a message waits in the send queue for a peer that does not read. A newer message replaces an older one in
  /// the same slot.
  ///
  /// A slot must not depend on anything that another node than the sender chooses. Otherwise a faulty node could make
  /// the sender replace a message that is still needed.
  package enum Slot: Hashable, Sendable {
    case newest(String)
    case vector(VectorKind, step: Int)
    case hash(VectorKind, step: Int)
    case increment(step: Int)
    case forwarded(VectorKind, author: NodeID)
    case agreement(VectorKind, step: Int)
    case input(VectorKind, step: Int, author: NodeID)
    case statements(StatementTopic, accused: NodeID?)
  }

  /// The table of all kinds of message.
  package var traits: Traits {
    switch self {
    case .vector(.model, let step, _):
      Traits("model", from: .servers, to: .all, slot: .vector(.model, step: step))
    case .vector(.momentum, let step, _):
      Traits("momentum", from: .workers, to: .servers, slot: .vector(.momentum, step: step))
    case .vector(.finalModel, let step, _):
      Traits("finalModel", from: .all, to: .all, slot: .vector(.finalModel, step: step), crossesGenerations: true)
    case .vector(let kind, let step, _):
      Traits(
        kind == .checkpoint ? "checkpoint" : "gatherModel", from: .servers, to: .servers,
        slot: .vector(kind, step: step))
    case .forwarded(let kind, _, _, let author):
      Traits(
        kind == .checkpoint ? "forwardedCheckpoint" : "forwardedModel", from: kind == .gatherModel ? .servers : .all,
        to: .servers, slot: .forwarded(kind, author: author))
    case .hash(let kind, let step, _):
      Traits(
        "hash", from: .servers, to: kind == .model ? .workers : .servers, size: Statement.Hash.length,
        slot: .hash(kind, step: step))
    case .increment(let step, _): Traits("increment", from: .servers, to: .workers, slot: .increment(step: step))

    case .incrementRequest: Traits("modelRequest", from: .workers, to: .servers)
    case .request(.model, _): Traits("modelRequest", from: .all, to: .all)
    case .request(.momentum, _): Traits("momentumRequest", from: .servers, to: .workers)
    case .request(.gatherModel, _): Traits("gatherModelRequest", from: .servers, to: .servers)
    case .request(.checkpoint, _): Traits("checkpointRequest", from: .servers, to: .servers)
    case .request(.finalModel, _): Traits("finalModelRequest", from: .all, to: .all, crossesGenerations: true)

    case .agreement(let message):
      Traits(
        "agreement", from: .servers, to: .servers, size: message.byteCount,
        slot: .agreement(message.instance.kind, step: message.instance.step), isUrgent: true)
    case .input(let instance, _, let author):
      Traits(
        "input", from: .servers, to: .servers,
        slot: .input(instance.kind, step: instance.step, author: author))
    case .ping: Traits("ping", from: .servers, to: .servers, isUrgent: true)
    case .pong: Traits("pong", from: .servers, to: .servers, isUrgent: true)

    case .resumption(let vote):
      Traits(vote.isListing ? "listing" : "resumption", from: .servers, to: .servers, size: vote.bytes.count)
    case .generation:
      Traits("generation", from: .all, to: .all, size: GenerationVote.length, crossesGenerations: true)
    // Statements name their own generations. News is sent only once, so several such messages must be able to wait.
    case .statements(let topic, let statements):
      Traits(
        "statements", from: .all, to: .all, size: SignedStatement.length * statements.count,
        slot: .statements(topic, accused: topic == .proof ? statements.first?.statement.author : nil),
        maxInSlot: topic == .news ? 16 : 1, crossesGenerations: true)

    case .counts: Traits("counts", from: .servers, to: .workers, size: MomentumCounts.length)
    case .classShares(let shares):
      Traits("classShares", from: .all, to: .all, size: ClassShares.bytesPerClass * shares.values.count)
    case .examples: Traits("examples", from: .all, to: .all)
    case .dataReports(let reports):
      Traits("dataReports", from: .all, to: .all, size: reports.bytes.count, crossesGenerations: true)
    case .left: Traits("left", from: .all, to: .all)
    // A node that has completed the run has done so for good.
    case .done(let certificate):
      Traits("done", from: .all, to: .all, size: SignedStatement.length * certificate.count, crossesGenerations: true)
    }
  }

  /// The slot of this message, whose step is taken modulo the number of steps that can wait side by side.
  ///
  /// Vectors of one kind have R slots, for consecutive steps, and so have their hashes. In a single slot, older
  /// vectors for a lagging server would replace the newest, which is sent first and would never arrive over a slow
  /// link.
  package func slot(retaining retainedSteps: Int) -> Slot {
    switch traits.slot {
    case .vector(let kind, let step): kind.slot(ofStep: step, retaining: retainedSteps)
    case .hash(let kind, let step): .hash(kind, step: step % retainedSteps)
    case .increment(let step): .increment(step: step % (retainedSteps + Precision.int2.vectorsPerModel))
    case .agreement(let kind, let step): .agreement(kind, step: step % (2 * (retainedSteps + InstanceID.maxExtraSteps)))
    case .input(let kind, let step, let author):
      .input(kind, step: step % (2 + InstanceID.extraSteps(dimension: vector?.count ?? 0)), author: author)
    case let slot: slot
    }
  }
}

extension VectorKind {
  /// The slot in the send queue of a message with a vector of this kind and `step`.
  package func slot(ofStep step: Int, retaining retainedSteps: Int) -> Message.Slot {
    .vector(self, step: step % retainedSteps)
  }
}
