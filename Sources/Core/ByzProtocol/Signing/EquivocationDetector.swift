/// Detects nodes that equivocate: that have signed two different vectors of one kind and step.
///
/// The signatures of accepted vectors have been checked. The node checks a reported signature only if it contradicts a
/// known one, and then it checks both. An honest node reports only signatures that it has checked. So a peer that
/// reports a forged one is faulty, and is ignored from then on.
///
/// A faulty peer can neither hide an equivocation by an early report nor cause many checks:
///
/// - A genuine signature replaces a forged one under the same vector.
/// - When a peer is ignored, its earlier reports are discarded, unless another peer has reported the same.
/// - Each peer can cause one check of a forged signature. Of each kind, step and author, at most two genuine ones are
///   checked.
struct EquivocationDetector {
  private struct Known {
    let signed: SignedStatement
    /// Nil if the statement is known to be genuine.
    var reporters: [NodeID]?
  }

  /// The number of steps before and after its own for which a node keeps statements.
  static let window = 64
  /// How far ahead of its own step a node reports statements: the others may be some steps behind, and must still keep
  /// them.
  private static let lead = window / 2

  private let signer: any Signer
  private let maxStatements: Int
  private let quorums: Quorums
  /// The known statements of each step, by `slot`.
  private var known: [Int: [Known?]] = [:]
  private var oldest = 0
  /// The generation of the known statements.
  private var generation: Int
  private(set) var proofs: [NodeID: Evidence] = [:]
  private var falseAccusers: Set<NodeID> = []
  /// The statements that have arrived with vectors since the last report. Only statements that arrived early can exceed
  /// the limit of `isFull`, for a moment.
  private var unreported: [SignedStatement] = []

  init(_ configuration: ProtocolConfiguration, _ signing: Signing) {
    signer = signing.signer
    generation = signing.generation
    proofs = Dictionary(signing.proofs.map { ($0.author, $0) }) { first, _ in first }
    maxStatements = configuration.maxStatements
    quorums = configuration.quorums
  }

  /// Discards the known statements. Proofs stay.
  mutating func enter(generation: Int) {
    self.generation = generation
    known = [:]
    oldest = 0
    unreported = []
  }

  /// Whether it is too early to report a statement, because others would not keep it.
  func isEarly(_ signed: SignedStatement, at step: Int) -> Bool { signed.statement.step > step + Self.lead }

  /// Records the statement of a vector that has arrived, unless it is early.
  mutating func record(_ signed: SignedStatement, at step: Int) -> Evidence? {
    guard signed.statement.canProveEquivocation, proofs[signed.statement.author] == nil, isNear(signed, step),
      !isEarly(signed, at: step)
    else { return nil }
    let previous = known(signed)
    if let previous, previous.reporters == nil, previous.signed.statement.hash == signed.statement.hash { return nil }
    unreported.append(signed)
    if let previous, let evidence = Evidence(previous.signed, signed), isGenuine(previous) {
      proofs[evidence.author] = evidence
      return evidence
    }
    store(Known(signed: signed))
    return nil
  }

  /// Returns new proofs, and whether `reporter` has ever reported a forged signature.
  mutating func receive(_ statements: [SignedStatement], from reporter: NodeID, at step: Int) -> (
    proofs: [Evidence], isFalseAccusation: Bool
  ) {
    var found: [Evidence] = []
    var previous: SignedStatement?
    for signed in statements where !falseAccusers.contains(reporter) {
      defer { previous = signed }
      guard signed.statement.canProveEquivocation, proofs[signed.statement.author] == nil else { continue }
      // Two contradictory statements in a row are a proof, however old they are.
      var other: Known?
      if let previous, Evidence(previous, signed) != nil { other = Known(signed: previous, reporters: [reporter]) }
      guard let known = other ?? known(signed) else {
        if isNear(signed, step) { store(Known(signed: signed, reporters: [reporter])) }
        continue
      }
      let evidence = Evidence(known.signed, signed)
      if evidence == nil, known.reporters == nil || known.signed == signed {
        if known.signed == signed { confirm(known, by: reporter) }
        continue
      }
      guard isGenuine(Known(signed: signed, reporters: [reporter])) else { continue }
      if isGenuine(known), let evidence {
        proofs[evidence.author] = evidence
        found.append(evidence)
      } else if other == nil, isNear(signed, step) {
        // After a forged `other`, this would replace a known statement that it has not been compared with.
        store(Known(signed: signed))
      }
    }
    return (found, falseAccusers.contains(reporter))
  }

  /// Returns the statements to report, and discards all known ones that are far behind `step`.
  mutating func takeUnreported(at step: Int) -> [SignedStatement] {
    while oldest < step - Self.window {
      known[oldest] = nil
      oldest += 1
    }
    defer { unreported = [] }
    return proofs.isEmpty ? unreported : unreported.filter { proofs[$0.statement.author] == nil }
  }

  /// Whether a report is due immediately. This bounds `unreported`, since a faulty node can sign any number of vectors.
  var isFull: Bool { unreported.count >= maxStatements / 2 }

  private func isNear(_ signed: SignedStatement, _ step: Int) -> Bool {
    signed.statement.generation == generation && abs(signed.statement.step - step) <= Self.window
  }

  private mutating func isGenuine(_ known: Known) -> Bool {
    guard let reporters = known.reporters else { return true }
    if signer.isGenuine(known.signed) { return true }
    falseAccusers.formUnion(reporters)
    for step in self.known.keys { self.known[step] = self.known[step]?.map { $0.flatMap(withoutFalseAccusers) } }
    return false
  }

  private func withoutFalseAccusers(_ known: Known) -> Known? {
    guard let reporters = known.reporters else { return known }
    let others = reporters.filter { !falseAccusers.contains($0) }
    return others.isEmpty ? nil : Known(signed: known.signed, reporters: others)
  }

  // MARK: - By subject

  private func known(_ signed: SignedStatement) -> Known? {
    guard signed.statement.generation == generation, let slot = slot(of: signed) else { return nil }
    return known[signed.statement.step]?[slot]
  }

  private mutating func store(_ new: Known) {
    let step = new.signed.statement.step
    guard step >= oldest, let slot = slot(of: new.signed) else { return }
    let slots = 2 * quorums.servers.count + quorums.workers.count
    known[step, default: Array(repeating: nil, count: slots)][slot] = new
  }

  /// Adds a reporter. Of f_ps + f_w + 1 one is honest, so no more are needed.
  private mutating func confirm(_ known: Known, by reporter: NodeID) {
    let byzantine = quorums.servers.byzantine + quorums.workers.byzantine
    guard let reporters = known.reporters, reporters.count <= byzantine, !reporters.contains(reporter) else { return }
    store(Known(signed: known.signed, reporters: reporters + [reporter]))
  }

  /// The index of a statement in its step: two for each server, for its models after and before a gather, and one for
  /// each worker's momentum. Nil if its author is no node of the run.
  private func slot(of signed: SignedStatement) -> Int? {
    let author = signed.statement.author
    guard let position = quorums.position(of: author) else { return nil }
    guard author.role == .server else { return 2 * quorums.servers.count + position }
    if case .vector(.gatherModel, _) = signed.statement.subject { return 2 * position + 1 }
    return 2 * position
  }
}
