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
    let elements = message.vector?.count ?? 0
    return switch message.traits.size {
    case .bytes(let count): count
    case .vector(let kind): byteCount(of: kind, to: role, elements: elements)
    // Servers sign models in the precision that workers get, and forward them unchanged.
    case .signedVector(let kind): byteCount(of: kind, to: kind == .model ? .worker : .server, elements: elements)
    // A Byzantine worker may not have rounded its momentum, and rounding would change the hash.
    case .exactVector:
      precision == .bfloat16 && elements > statistics && message.vector?.isRoundedToHalf(keeping: statistics) == true
        ? halvedByteCount(elements: elements) : 4 * elements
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
