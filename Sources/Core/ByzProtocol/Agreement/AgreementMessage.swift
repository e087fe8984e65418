import ByzText

/// Identifies one agreement. Servers hold one on the momentums of each step, and one on the models of each gather.
package struct InstanceID: Hashable, Comparable, Sendable {
  /// `momentum` or `gatherModel`.
  package let kind: VectorKind
  package let step: Int

  package init(_ kind: VectorKind, step: Int) {
    precondition(kind == .momentum || kind == .gatherModel, "servers do not agree on vectors of kind \(kind)")
    self.kind = kind
    self.step = step
  }

  static let maxExtraSteps = 64

  /// For how many steps beyond R servers keep inputs for each other: as many as take 4 MB for each sender.
  package static func extraSteps(dimension: Int) -> Int { min(maxExtraSteps, 1_000_000 / max(1, dimension)) }

  func schedule(_ timer: AgreementTimer, after milliseconds: Int) -> Action {
    .schedule(.inputs(self, timer), afterMilliseconds: milliseconds)
  }

  /// Whether a server needs the decision of `left` first.
  package static func < (left: Self, right: Self) -> Bool {
    (left.step, left.kind.rawValue) < (right.step, right.kind.rawValue)
  }
}

/// What a server knows of one sender's vector.
package enum SlotEntry: Hashable, Sendable {
  case empty
  case hash(Statement.Hash)
  /// The sender is proven to have equivocated, and no vector of it had arrived.
  case convicted

  var isHash: Bool { if case .hash = self { true } else { false } }
}

/// A set of vectors, given by their hashes. This is what servers announce, vote for and decide.
///
/// It has an entry for each *slot*. The slots of a step are the positions of the workers, and those of a gather the
/// positions of the servers. Where servers compare their rules' memories, a further slot for each server follows.
package typealias HashVector = [SlotEntry]

/// The message that servers exchange in an agreement: an announcement, a vote, relays, a decision and requests.
///
/// It repeats all that its sender has said in the instance so far. So a newer message can replace an older one that was
/// not sent yet, and their order does not matter.
package struct AgreementMessage: Hashable, Sendable {
  /// The sender lacks the decided vector of `slot`, and wants it from the server at the position `holder`.
  package struct Request: Hashable, Sendable {
    package let slot: Int
    package let holder: Int

    package init(slot: Int, holder: Int) {
      self.slot = slot
      self.holder = holder
    }
  }

  package var instance: InstanceID
  /// The vectors that the sender holds; nil during its grace period.
  package var announced: HashVector?
  /// The sender's vote, and then a table of relays for each further round.
  ///
  /// `rounds[0]` has one element. `rounds[r][p * n + k]` is what server k has told the sender in `rounds[r - 1][p]`, or
  /// nil if that did not arrive in time.
  package var rounds: [[HashVector?]] = []
  package var decision: HashVector?
  /// The models that the sender first meant to use in a gather, where that needs `GatherWitnesses`.
  package var report: HashVector?
  /// The hash of the sender's rule memory, where servers compare them.
  package var memory: Statement.Hash?
  package var requests: [Request] = []
  /// Whether the sender may have missed the receiver's message, and wants it again.
  package var isWaiting = false

  /// A message that says nothing yet.
  package init(_ instance: InstanceID) { self.instance = instance }

  package var vote: HashVector? { rounds.first?.first ?? nil }

  /// Whether all parts have the sizes that `parameters` prescribes.
  func fits(_ parameters: AgreementParameters) -> Bool {
    func fits(_ hashes: HashVector?) -> Bool { hashes == nil || hashes?.count == parameters.slots }
    return fits(announced) && fits(decision) && rounds.count <= parameters.rounds && (rounds.isEmpty || vote != nil)
      && rounds.indices.allSatisfy { rounds[$0].count == parameters.relays(inRound: $0) && rounds[$0].allSatisfy(fits) }
      && fits(report) && (report == nil || parameters.needsWitnesses)
      && (memory == nil || parameters.comparesMemory) && requests.count <= parameters.maxRequests
      && requests.allSatisfy { 0..<parameters.senders ~= $0.slot && 0..<parameters.servers ~= $0.holder }
  }
}

extension AgreementMessage: CustomStringConvertible {
  /// Such as `message momentum 3: votes 1f 09 - x, relays`. A hash shows its first byte, and `x` is a conviction.
  package var description: String {
    func text(of hashes: HashVector) -> String {
      hashes.map { entry in
        if case .hash(let hash) = entry { [hash.bytes[0]].hexadecimal } else if entry == .empty { "-" } else { "x" }
      }.joined(separator: " ")
    }
    let parts = [
      memory.map { "memory \(text(of: [.hash($0)]))" },
      vote.map { "votes \(text(of: $0))" } ?? announced.map { "announces \(text(of: $0))" },
      rounds.count > 1 ? "relays" + (rounds.count > 2 ? " twice" : "") : nil,
      decision.map { "decides \(text(of: $0))" }, report.map { "reports \(text(of: $0))" }, isWaiting ? "waits" : nil,
    ]
    let asking = requests.map { "asks \($0.holder) for slot \($0.slot)" }
    return "agreement \(instance.kind) \(instance.step): " + (parts.compactMap(\.self) + asking).joined(separator: ", ")
  }
}

// MARK: - As bytes

/// The bytes in a message, whose header has the instance:
///
/// | bytes | content |
/// | --- | --- |
/// | 1 | 1 if the sender is waiting, else 0 |
/// | 1 | the number of rounds |
/// | 1 or 33 | the memory, as an entry |
/// | | the announced hash vector, the decision, the report, and the hash vectors of all rounds |
/// | 8 each | the requests: slot and holder, little-endian |
///
/// A hash vector is the byte 0 if it is absent, or else 1 and its entries. An entry is 0 if it is empty, 1 and 32 bytes
/// for a hash, or 2 for a conviction.
extension AgreementMessage {
  package var bytes: [UInt8] {
    var bytes: [UInt8] = [isWaiting ? 1 : 0, UInt8(clamping: rounds.count)]
    func append(_ entry: SlotEntry) {
      switch entry {
      case .empty: bytes.append(0)
      case .hash(let hash):
        bytes.append(1)
        bytes += hash.bytes
      case .convicted: bytes.append(2)
      }
    }
    append(memory.map(SlotEntry.hash) ?? .empty)
    for hashes in [announced, decision, report] + rounds.joined() {
      bytes.append(hashes == nil ? 0 : 1)
      hashes?.forEach(append)
    }
    for number in requests.flatMap({ [$0.slot, $0.holder] }) {
      withUnsafeBytes(of: UInt32(clamping: number).littleEndian) { bytes += $0 }
    }
    return bytes
  }

  /// The length of `bytes`.
  var byteCount: Int {
    func length(_ hashes: HashVector?) -> Int { hashes?.reduce(1) { $0 + ($1.isHash ? 33 : 1) } ?? 1 }
    let ofHashes = rounds.joined().reduce(length(announced) + length(decision) + length(report)) { $0 + length($1) }
    return 2 + (memory == nil ? 1 : 33) + ofHashes + 8 * requests.count
  }

  /// Reads a message; nil if no server can send these bytes in `instance`.
  package init?(_ bytes: UnsafeRawBufferPointer, of instance: InstanceID, in configuration: ProtocolConfiguration) {
    guard let parameters = configuration.agreementParameters(of: instance) else { return nil }
    var reader = Reader(rest: bytes[...], slots: parameters.slots)
    self.init(instance)
    do {
      isWaiting = try reader.number(upTo: 1) == 1
      let roundCount = try reader.number(upTo: parameters.rounds)
      switch try reader.entry() {
      case .empty: break
      case .hash(let hash): memory = hash
      case .convicted: return nil
      }
      announced = try reader.hashes()
      decision = try reader.hashes()
      report = try reader.hashes()
      rounds = try (0..<roundCount).map { try (0..<parameters.relays(inRound: $0)).map { _ in try reader.hashes() } }
      while !reader.rest.isEmpty, requests.count < parameters.maxRequests {
        requests.append(Request(slot: try reader.word(), holder: try reader.word()))
      }
    } catch {
      return nil
    }
    guard reader.rest.isEmpty, fits(parameters) else { return nil }
  }

  private struct Reader {
    struct Malformed: Error {}

    var rest: Slice<UnsafeRawBufferPointer>
    let slots: Int

    private mutating func take(_ count: Int) throws -> UnsafeRawBufferPointer {
      guard rest.count >= count else { throw Malformed() }
      defer { rest = rest.dropFirst(count) }
      return UnsafeRawBufferPointer(rebasing: rest.prefix(count))
    }

    mutating func number(upTo limit: Int) throws -> Int {
      let number = Int(try take(1)[0])
      guard number <= limit else { throw Malformed() }
      return number
    }

    mutating func word() throws -> Int { Int(UInt32(littleEndian: try take(4).loadUnaligned(as: UInt32.self))) }

    mutating func entry() throws -> SlotEntry {
      switch try number(upTo: 2) {
      case 0: .empty
      case 1: .hash(Statement.Hash(at: try take(32)))
      default: .convicted
      }
    }

    mutating func hashes() throws -> HashVector? {
      try number(upTo: 1) == 0 ? nil : try (0..<slots).map { _ in try entry() }
    }
  }
}
