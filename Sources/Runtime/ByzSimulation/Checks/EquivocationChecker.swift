import ByzProtocol

/// Finds equivocations that honest nodes can prove: two of them hold different vectors of one kind and step from the
/// same node.
///
/// After both have reported their vectors to the servers, the node must be convicted. An honest node reports every
/// vector that it has used, and every vector that arrives near its own step.
struct EquivocationChecker {
  private struct Sighting {
    let node: Int
    let hash: Statement.Hash
    /// The step at which the node has certainly reported the vector.
    let reportedBy: Int
  }

  private struct Equivocation {
    let sightings: [Sighting]
    /// When the node must have been convicted; nil until both sightings are reported.
    var due: VirtualTime?
  }

  private let reportInterval: Int
  /// The longest time until all servers have handled a report.
  private let transit: VirtualTime
  /// Vectors that honest nodes have accepted and not used yet.
  private var acceptedHashes: [Int: [Statement.Subject: [NodeID: Statement.Hash]]] = [:]
  private var sightings: [Statement.Subject: [NodeID: Sighting]] = [:]
  private var equivocations: [NodeID: Equivocation] = [:]
  private var convictions: [NodeID: VirtualTime] = [:]

  init(_ configuration: ProtocolConfiguration, transit: VirtualTime) {
    reportInterval = configuration.reportInterval
    self.transit = transit
  }

  /// Call this when an honest node at `step` has received a faulty node's vector.
  mutating func received(_ statement: Statement, by node: Int, at step: Int) {
    guard case .vector(let kind, _) = statement.subject, kind != .checkpoint else { return }
    // Earlier vectors are reported only if the node keeps them.
    guard abs(statement.step - step) <= Self.reportedDistance else { return }
    record(statement.subject, statement.hash, of: statement.author, by: node, at: step)
  }

  private static let reportedDistance = 16

  private mutating func record(
    _ subject: Statement.Subject, _ hash: Statement.Hash, of author: NodeID, by node: Int, at step: Int
  ) {
    let sighting = Sighting(node: node, hash: hash, reportedBy: step + reportInterval + 1)
    guard let first = sightings[subject]?[author] else {
      sightings[subject, default: [:]][author] = sighting
      if case .vector(let kind, let step) = subject {
        sightings[.vector(kind, step: step - IdealSignatures.retainedSteps)] = nil
      }
      return
    }
    guard equivocations[author] == nil, first.node != node, first.hash != hash else { return }
    equivocations[author] = Equivocation(sightings: [first, sighting])
  }

  /// Call this when an honest node has accepted a faulty node's vector as one of `kind`.
  mutating func accepted(_ statement: Statement, as kind: VectorKind, by node: Int) {
    guard kind != .checkpoint else { return }
    acceptedHashes[node, default: [:]][.vector(kind, step: statement.step), default: [:]][statement.author] =
      statement.hash
  }

  mutating func used(_ report: Report, by node: Int) {
    let subject: Statement.Subject
    let authors: [NodeID]
    switch report {
    case .updated(let step, _, let contributors, _, _):
      subject = .vector(.momentum, step: step - 1)
      authors = contributors
    case .estimated(let step, _, let contributors, _, _), .adopted(let step, _, let contributors):
      subject = .vector(.model, step: step)
      authors = contributors
    case .resumed, .rejected, .forged, .nonFinite, .counted, .compared, .inputs: return
    }
    defer {
      acceptedHashes[node] = acceptedHashes[node]?.filter { key, _ in
        if case .vector(_, let step) = key { step >= report.step } else { false }
      }
    }
    guard let hashes = acceptedHashes[node]?.removeValue(forKey: subject) else { return }
    for author in authors {
      if let hash = hashes[author] { record(subject, hash, of: author, by: node, at: report.step) }
    }
  }

  mutating func convicted(_ node: NodeID, at time: VirtualTime) {
    if convictions[node] == nil { convictions[node] = time }
  }

  mutating func advanced(_ steps: (Int) -> Int, at time: VirtualTime) {
    for (author, equivocation) in equivocations
    where equivocation.due == nil && equivocation.sightings.allSatisfy({ steps($0.node) >= $0.reportedBy }) {
      equivocations[author]?.due = time + transit
    }
  }

  /// The nodes that should have been convicted by `time`, and were convicted late or not at all.
  func unconvicted(at time: VirtualTime) -> [NodeID] {
    equivocations.filter { author, equivocation in
      equivocation.due.map { $0 < min(time, convictions[author] ?? time) } ?? false
    }.keys.sorted()
  }
}
