import ByzNumerics
import ByzProtocol

/// A 64-bit digest of all events of a run in order. It is not secure against deliberate collisions.
///
/// Each word is mixed by the output function of SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
struct TraceDigest {
  // Not 0, so that leading zeros change the digest.
  private(set) var value: UInt64 = 0x9E37_79B9_7F4A_7C15

  mutating func add(_ word: UInt64) {
    var mixed = (value &* 0xD134_2543_DE82_EF95) ^ word
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    value = mixed ^ (mixed >> 31)
  }

  mutating func add(_ number: Int) { add(UInt64(bitPattern: Int64(number))) }

  mutating func add(_ node: NodeID) { add(node.role == .server ? node.index : -1 - node.index) }

  /// Uses four independent chains, which the processor computes in parallel.
  mutating func add(_ vector: Vector) {
    let vector = vector.decoded
    let whole = vector.count / 8 * 8
    let chains = Self.chains(from: value, through: vector, to: whole)
    for index in whole..<vector.count { add(UInt64(vector[index].bitPattern)) }
    for chain in [chains.0, chains.1, chains.2, chains.3] { add(chain) }
  }

  private static func chains(from value: UInt64, through vector: Vector, to end: Int) -> (
    UInt64, UInt64, UInt64, UInt64
  ) {
    vector.withUnsafeBufferPointer { elements in
      let bytes = UnsafeRawBufferPointer(elements)
      // The compiler keeps variables of this closure in registers.
      var first = value
      var second = value &+ 1
      var third = value &+ 2
      var fourth = value &+ 3
      for offset in stride(from: 0, to: 4 * end, by: 32) {
        mix(&first, bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        mix(&second, bytes.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self))
        mix(&third, bytes.loadUnaligned(fromByteOffset: offset + 16, as: UInt64.self))
        mix(&fourth, bytes.loadUnaligned(fromByteOffset: offset + 24, as: UInt64.self))
      }
      return (first, second, third, fourth)
    }
  }

  private static func mix(_ chain: inout UInt64, _ word: UInt64) {
    let mixed = (chain ^ word) &* 0xBF58_476D_1CE4_E5B9
    chain = mixed ^ (mixed >> 32)
  }

  static func of(_ vector: Vector) -> UInt64 {
    var digest = TraceDigest()
    digest.add(vector)
    return digest.value
  }

  var text: String {
    let digits = String(value, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}

extension TraceDigest {
  /// Adds an event without the elements of vectors in flight. The digest of a vector is added once, when it is sent.
  mutating func add(_ what: TraceEvent.What) {
    switch what {
    case .event(.start): add(1)
    case .stopped: add(2)
    case .injected, .continued: break
    case .event(.received(let message, let sender, _)): add(3, message, sender)
    case .event(.gradient(let step, let draw, _, _, _)):
      add(4)
      add(step)
      add(draw)
    case .event(.left): add(15)
    // The messages that cause and follow a notice cover it.
    case .notified, .warned, .event(.classShares), .event(.measured), .event(.restored), .event(.saved),
      .event(.listed), .event(.examples),
      .event(.cannotSign), .event(.vouched):
      break
    case .entered(let generation, _): add(16 << 32 | generation)
    case .event(.timer(let timer)): add(timer)
    case .event(.reconnected(let peer)):
      add(6)
      add(peer)
    // The trace event `convicted` covers this.
    case .event(.convicted): break
    case .event(.overheard(let message, let sender)): add(12, message, sender)
    case .sent(let message, let receivers):
      for receiver in receivers { add(7, message, receiver) }
    case .lost(let message, let receiver): add(8, message, receiver)
    case .reported(let report): add(report)
    case .rejected(let sender, let reason):
      add(10)
      add(sender)
      add(reason)
    case .convicted(let evidence):
      add(13)
      add(evidence.author)
    case .failed: add(14)
    case .ended(let end):
      add(11)
      add(end)
    }
  }

  private mutating func add(_ code: Int, _ message: Message, _ peer: NodeID) {
    add(code)
    add(peer)
    switch message {
    case .vector(let kind, let step, _): add(Int(kind.rawValue) << 32 | step)
    case .forwarded(let kind, let step, let vector, let author):
      add((kind == .model ? 21 : 23) << 32 | step)
      add(author)
      add(vector)
    case .request(let kind, let step): add(Int(kind.rawValue + 8) << 32 | step)
    case .hash(_, let step, let hash):
      add(18 << 32 | step)
      add(hash.words[0])
    case .agreement(let message):
      add(29 << 32 | message.instance.step)
      for entry in message.vote ?? [] { if case .hash(let hash) = entry { add(hash.words[0]) } }
    case .input(let instance, _, let author):
      add(30 << 32 | instance.step)
      add(author)
    case .resumption(let vote):
      add(20 << 32)
      for byte in vote.bytes { add(Int(byte)) }
    case .generation(let vote):
      add(28 << 32)
      for byte in vote.bytes { add(Int(byte)) }
    case .statements(let topic, let statements):
      add(22 << 32 | Int(topic.rawValue))
      for signed in statements { add(signed.statement.hash.words[0]) }
    case .counts(let counts):
      add(24 << 32)
      add(counts)
    case .classShares: add(64 << 32)
    case .examples(let count): add(66 << 32 | count)
    case .dataReports: add(65 << 32)
    case .increment(let step, _): add(62 << 32 | step)
    case .incrementRequest(let step, let base):
      add(63 << 32 | step)
      add(base)
    case .ping(let step): add(60 << 32 | step)
    case .pong(let step): add(61 << 32 | step)
    case .left(let step): add(26 << 32 | step)
    case .done: add(16 << 32)
    }
  }

  private mutating func add(_ counts: MomentumCounts) {
    for (_, path) in MomentumCounts.fields { add(counts[keyPath: path]) }
  }

  private mutating func add(_ timer: Timer) {
    add(5)
    switch timer {
    case .grace(let kind, let step): add(Int(kind.rawValue) << 32 | step)
    case .retry(let kind, let step): add(Int(kind.rawValue + 8) << 32 | step)
    case .pull(let step, let attempt):
      add(19 << 32 | step)
      add(attempt)
    case .inputs(let instance, _): add(22 << 32 | instance.step)
    case .home(let step): add(23 << 32 | step)
    case .resume: add(20 << 32)
    case .generation: add(21 << 32)
    case .ending: add(16 << 32)
    case .fault(let number): add(17 << 32 | number)
    }
  }

  private mutating func add(_ report: Report) {
    add(9)
    add(report.step)
    switch report {
    case .updated(_, let parameters, let contributors, let selected, _):
      for node in contributors + selected.workers { add(node) }
      add(parameters)
    case .resumed(_, let parameters): add(parameters)
    case .adopted(_, let parameters, let contributors):
      for node in contributors { add(node) }
      add(parameters)
    case .estimated(_, let loss, let contributors, let source, _):
      for node in contributors { add(node) }
      // Processors disagree on the sign of a NaN.
      add((loss.isNaN ? .nan : loss).bitPattern)
      if source != .median { add(source) }
    case .rejected(_, let server, let refusal):
      add(server)
      switch refusal {
      case .lipschitz: add(0)
      case .outliers: add(1)
      case .absent: add(3)
      }
      if let (value, bound) = refusal.measurement {
        add(value.bitPattern)
        add(bound.bitPattern)
      }
    case .forged(_, let samples, let areOverheard):
      add(samples)
      add(areOverheard ? 1 : 0)
    case .nonFinite: add(2)
    case .inputs: add(3)
    case .compared(let reports): add(reports.count)
    case .counted(_, let counts):
      for (_, counts) in counts.sorted(by: { $0.key < $1.key }) { add(counts) }
    }
  }

  private mutating func add<Choice: CaseIterable & Equatable>(_ choice: Choice) {
    add(Choice.allCases.enumerated().first { $0.element == choice }?.offset ?? 0)
  }
}
