import ByzFields
import ByzNumerics

/// The precision of momentums and of models for workers. Vectors between servers are never rounded: a small update
/// would vanish.
public enum Precision: String, CaseIterable, Sendable {
  case float32
  /// Half as many bytes as `float32`. The sender rounds once for all receivers, so that honest servers with equal
  /// models send equal bits.
  case bfloat16
}

/// How the vectors of a run are encoded on links.
public struct VectorEncoding: Sendable {
  public let precision: Precision
  /// How many of the last elements are statistics of the model. They are never rounded: rounding would undo the small
  /// changes of running means and counters.
  public let statistics: Int

  /// The encoding of a run.
  ///
  /// - Parameters:
  ///   - precision: the precision of all elements but the statistics.
  ///   - statistics: how many of the last elements are statistics of the model.
  public init(_ precision: Precision = .float32, statistics: Int = 0) {
    self.precision = precision
    self.statistics = statistics
  }

  /// `vector` in the precision of the run.
  public func rounded(_ vector: Vector) -> Vector {
    precision == .bfloat16 ? vector.roundedToHalf(keeping: statistics) : vector
  }

  private func signsRounded(_ kind: VectorKind) -> Bool {
    precision == .bfloat16 && (kind == .model || kind == .momentum)
  }

  /// Whether an honest node can have signed `vector` as one of `kind`.
  public func isSignable(_ vector: Vector, as kind: VectorKind) -> Bool {
    !signsRounded(kind) || vector.isRoundedToHalf(keeping: statistics)
  }

  /// `message` with its vector as receivers get it, so that the signature is valid for that.
  public func signable(_ message: Message) -> Message {
    guard case .vector(let kind, let step, let vector) = message, signsRounded(kind) else { return message }
    return .vector(kind, step: step, rounded(vector))
  }

  /// The size in bytes of a vector of `kind` for a node of `role`.
  public func byteCount(of kind: VectorKind, to role: Role, elements count: Int) -> Int {
    let isHalved = precision == .bfloat16 && (kind == .momentum || (kind == .model && role == .worker))
    return isHalved ? halvedByteCount(elements: count) : 4 * count
  }

  /// The size in bytes of a rounded vector with `count` elements.
  public func halvedByteCount(elements count: Int) -> Int { 2 * (count + statistics) }

  /// The size in bytes of the payload of `message` for a node of `role`.
  public func payloadBytes(of message: Message, to role: Role) -> Int {
    switch message {
    case .vector(let kind, _, let vector): byteCount(of: kind, to: role, elements: vector.count)
    // Servers sign models in the precision that workers get, and forward them unchanged.
    case .forwarded(let kind, _, let vector, _):
      byteCount(of: kind, to: kind == .model ? .worker : .server, elements: vector.count)
    // A Byzantine worker may not have rounded its momentum, and rounding would change the hash.
    case .input(_, let vector, _):
      precision == .bfloat16 && vector.count > statistics && vector.isRoundedToHalf(keeping: statistics)
        ? halvedByteCount(elements: vector.count) : 4 * vector.count
    case .hash: Statement.Hash.length
    case .agreement(let message): message.byteCount
    case .resumption(let vote): vote.bytes.count
    case .generation: GenerationVote.length
    case .statements(_, let statements): SignedStatement.length * statements.count
    case .counts: MomentumCounts.length
    case .request, .arrival, .ping, .pong, .left, .done: 0
    }
  }
}

extension FieldDeclaration<TrainingParameters> {
  static var precision: Self {
    choice(
      "precision", of: Precision.allCases.map(\.rawValue), scope: .shared,
      "The number format in which servers and workers send vectors to each other. `bfloat16` halves that "
        + "traffic.",
      name: { $0.precision.rawValue }, take: { $1.precision = Precision(rawValue: $0) ?? .float32 })
  }
}
