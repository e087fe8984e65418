extension Message {
  /// How many slots in the send queue are for vectors. These slots come first.
  public static func vectorSlots(retaining retainedSteps: Int) -> Int { VectorKind.allCases.count * retainedSteps }

  /// How many messages can wait in this message's slot in the send queue. Reported statements need several, because
  /// they are sent only once.
  public var maxInSlot: Int { if case .statements(.news, _) = self { 16 } else { 1 } }

  /// The slot in the send queue where this message waits for a peer that does not read. A newer message replaces an
  /// older one in the same slot.
  ///
  /// Vectors of one kind have R slots, for consecutive steps, and so have their hashes. In a single slot, older
  /// vectors for a lagging server would replace the newest, which is sent first and would never arrive over a slow
  /// link. Of other messages, except reported statements, only the newest matters.
  ///
  /// A slot must not depend on anything that another node than the sender chooses. Otherwise a faulty node could make
  /// the sender replace a message that is still needed.
  public func slot(retaining retainedSteps: Int) -> Int {
    let vectors = Self.vectorSlots(retaining: retainedSteps)
    let hashes = vectors + VectorKind.allCases.count + 12
    let others = hashes + vectors
    let agreementSteps = 2 * (retainedSteps + InstanceID.maxExtraSteps)
    switch self {
    case .vector(let kind, let step, _): return kind.slot(ofStep: step, retaining: retainedSteps)
    case .request(let kind, _): return vectors + Int(kind.rawValue - 1)
    case .done: return vectors + VectorKind.allCases.count
    case .hash(let kind, let step, _): return hashes + kind.slot(ofStep: step, retaining: retainedSteps)
    case .statements(.finalModel, _): return vectors + VectorKind.allCases.count + 1
    case .resumption: return vectors + VectorKind.allCases.count + 2
    case .statements(.incarnation, _): return vectors + VectorKind.allCases.count + 3
    case .statements(.firstStatement, _): return vectors + VectorKind.allCases.count + 4
    case .statements(.news, _): return vectors + VectorKind.allCases.count + 5
    case .counts: return vectors + VectorKind.allCases.count + 6
    case .left: return vectors + VectorKind.allCases.count + 7
    case .arrival: return vectors + VectorKind.allCases.count + 8
    case .generation: return vectors + VectorKind.allCases.count + 9
    case .ping: return vectors + VectorKind.allCases.count + 10
    case .pong: return vectors + VectorKind.allCases.count + 11
    // Each accused node or author has its own slots, so that these messages do not replace each other.
    case .statements(.proof, let statements):
      let accused = statements.first?.statement.author ?? .server(0)
      return others + 4 * accused.index + (accused.role == .server ? 1 : 2)
    case .forwarded(let kind, _, _, let server): return others + 4 * server.index + (kind == .model ? 3 : 0)
    // Agreements have the negative slots, first those of agreement messages.
    case .agreement(let message): return -1 - message.instance.slot(amongSteps: agreementSteps)
    case .input(let instance, let vector, let author):
      let steps = 2 + InstanceID.extraSteps(dimension: vector.count)
      return -1 - 2 * (agreementSteps + steps * author.index) - instance.slot(amongSteps: steps)
    }
  }
}

extension InstanceID {
  fileprivate func slot(amongSteps count: Int) -> Int { 2 * (step % count) + (kind == .momentum ? 0 : 1) }
}

extension VectorKind {
  /// The slot in the send queue of a message with a vector of this kind and `step`.
  public func slot(ofStep step: Int, retaining retainedSteps: Int) -> Int {
    Int(rawValue - 1) * retainedSteps + step % retainedSteps
  }
}
