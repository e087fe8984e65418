import ByzText

/// What a node signs: the hash of one of its vectors or of its final model, or its incarnation.
package struct Statement: Hashable, Sendable {
  /// What a statement is about.
  package enum Subject: Hashable, Sendable {
    /// The author's vector of one kind and step.
    case vector(VectorKind, step: Int)
    /// The author's incarnation: a random number, which is new when the node is started without its records.
    case incarnation
    /// A server's model after the last step, identified by `Signing.exportedHash`.
    case finalModel
  }

  /// The hash of a vector (`Vector.hash`) or of an exported model, or the random number of an incarnation.
  package struct Hash: Hashable, Sendable {
    /// The length of a hash in bytes.
    package static let length = 32

    package var words: SIMD4<UInt64>

    package init(_ words: SIMD4<UInt64>) { self.words = words }
  }

  package let author: NodeID
  package let subject: Subject
  /// The generation of the vector; 0 for an incarnation.
  package let generation: Int
  package let hash: Hash

  package init(by author: NodeID, of subject: Subject, in generation: Int = 0, _ hash: Hash) {
    self.generation = generation
    self.author = author
    self.subject = subject
    self.hash = hash
  }
}

/// A statement with its author's signature.
///
/// It is an immutable class, since every event and action would otherwise need room for one.
package final class SignedStatement: Hashable, Sendable {
  package let statement: Statement
  package let signature: [UInt8]

  package init(_ statement: Statement, signature: [UInt8]) {
    self.statement = statement
    self.signature = signature
  }

  package static func == (left: SignedStatement, right: SignedStatement) -> Bool {
    left.statement == right.statement && left.signature == right.signature
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(statement)
    hasher.combine(signature)
  }
}

/// Signs for a node, and checks the signatures of all nodes of a run.
package protocol Signer: Sendable {
  /// Signs a statement of this node.
  func sign(_ statement: Statement) -> SignedStatement

  /// Whether the statement's author has signed it in this run.
  func isGenuine(_ signed: SignedStatement) -> Bool

  /// Whether this signer can also sign for `author`.
  func canSign(for author: NodeID) -> Bool
}

/// The proof that a node has equivocated: its signatures under two different vectors of one kind, step and
/// generation.
package struct Evidence: Hashable, Sendable {
  /// The two statements, ordered by hash, so that they always make the same proof.
  package let statements: [SignedStatement]

  package var author: NodeID { statements[0].statement.author }
  package var subject: Statement.Subject { statements[0].statement.subject }

  /// Nil if the statements do not contradict each other. Their signatures are not checked.
  package init?(_ first: SignedStatement, _ second: SignedStatement) {
    let one = first.statement
    let other = second.statement
    guard one.canProveEquivocation, one.author == other.author, one.subject == other.subject,
      one.generation == other.generation, one.hash != other.hash
    else {
      return nil
    }
    statements = [first, second].sorted { $0.statement.hash.isBefore($1.statement.hash) }
  }
}

extension Statement {
  /// The step of the vector; 0 for other subjects.
  package var step: Int { if case .vector(_, let step) = subject { step } else { 0 } }

  /// Whether the statement is about a final model.
  package var isOfFinalModel: Bool { if case .finalModel = subject { true } else { false } }

  /// Whether a second, different statement proves equivocation. A checkpoint does not: an honest server may repeat a
  /// step after a restart, with another result.
  var canProveEquivocation: Bool {
    guard case .vector(let kind, _) = subject else { return false }
    return kind != .checkpoint
  }
}

extension Statement.Hash: CustomStringConvertible {
  /// The first 8 hexadecimal digits.
  package var description: String { Array(bytes.prefix(4)).hexadecimal }

  /// A false hash, for faulty servers.
  package var complement: Self { Self(~words) }

  func isBefore(_ other: Self) -> Bool {
    for index in words.indices where words[index] != other.words[index] { return words[index] < other.words[index] }
    return false
  }
}

// MARK: - As bytes

extension Statement.Hash {
  /// - Precondition: there are 32 bytes.
  package init(_ bytes: [UInt8]) { self = bytes.withUnsafeBytes(Self.init(at:)) }

  /// - Precondition: there are 32 bytes.
  package init(at bytes: UnsafeRawBufferPointer) {
    precondition(bytes.count == 32, "a hash has 32 bytes")
    self.init(SIMD4(bytes.number(at: 0), bytes.number(at: 8), bytes.number(at: 16), bytes.number(at: 24)))
  }

  package var bytes: [UInt8] {
    withUnsafeBytes(of: SIMD4(words.indices.map { words[$0].littleEndian }), Array.init)
  }
}

/// The bytes in a message: the author's role (0 for a server, 1 for a worker), the kind of vector (0 for an
/// incarnation, 32 for a final model), two zeros, the author's index (4 bytes,
/// little-endian), the step and the generation (4 bytes each), the hash (32) and the signature (64).
extension SignedStatement {
  package static let length = 112
  private static let finalModelKind: UInt8 = 32

  package var bytes: [UInt8] {
    var kind = UInt8(0)
    var step = 0
    if case .vector(let ownKind, let ownStep) = statement.subject {
      kind = ownKind.rawValue
      step = ownStep
    }
    if statement.isOfFinalModel { kind = Self.finalModelKind }
    let role: UInt8 = statement.author.role == .server ? 0 : 1
    let numbers = [statement.author.index, step, statement.generation]
    return [role, kind, 0, 0] + numbers.flatMap { withUnsafeBytes(of: UInt32(clamping: $0).littleEndian, Array.init) }
      + statement.hash.bytes + signature
  }

  /// Reads a statement from a message; nil if no node of the run can make it.
  package convenience init?(at bytes: UnsafeRawBufferPointer, in quorums: Quorums, steps: Int) {
    guard bytes.count == Self.length, bytes[0] <= 1, bytes[2] == 0, bytes[3] == 0 else { return nil }
    let index: UInt32 = bytes.number(at: 4)
    let step: UInt32 = bytes.number(at: 8)
    let generation: UInt32 = bytes.number(at: 12)
    let author = NodeID(bytes[0] == 0 ? .server : .worker, Int(index))
    guard quorums.contains(author), step < steps else { return nil }
    let subject: Statement.Subject
    if let kind = VectorKind(rawValue: bytes[1]) {
      guard kind.sender == author.role, kind != .finalModel else { return nil }
      subject = .vector(kind, step: Int(step))
    } else if bytes[1] == Self.finalModelKind {
      guard author.role == .server, step == 0 else { return nil }
      subject = .finalModel
    } else {
      guard bytes[1] == 0, step == 0, generation == 0 else { return nil }
      subject = .incarnation
    }
    let hash = Statement.Hash(at: UnsafeRawBufferPointer(rebasing: bytes[16..<48]))
    self.init(Statement(by: author, of: subject, in: Int(generation), hash), signature: Array(bytes[48...]))
  }
}

extension UnsafeRawBufferPointer {
  fileprivate func number<Number: FixedWidthInteger>(at offset: Int) -> Number {
    Number(littleEndian: loadUnaligned(fromByteOffset: offset, as: Number.self))
  }
}
