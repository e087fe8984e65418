import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzText
import ByzTopology

/// What was unusual in a server's agreements on inputs. Each step and each gather has one. A worker has only
/// `requested`.
package struct AgreementCounts: Codable, Equatable, Sendable {
  /// The votes of another server that have missed their deadline.
  package struct LateVotes: Codable, Equatable, Sendable {
    package var count = 0
    /// The longest time by which one of them followed n - f others; nil if none has arrived.
    package var maxMilliseconds: Int?
    /// How many of them have arrived later; nil for none. A server that is away does not vote at all.
    package var arrived: Int?
  }

  /// The agreements that needed relays or a fetched vector.
  package var disputed = 0
  /// The vectors that came from other servers instead of from their authors.
  package var fetched = 0
  /// The models that the node has requested, because it had none with the hash that a server had sent.
  package var requested = 0
  /// The agreements that the server gave up.
  package var failed = 0
  /// How often the server fell behind, and adopted the others' model.
  package var adopted = 0
  /// By server.
  package var lateVotes: [String: LateVotes] = [:]
  /// The steps at which the rule's memory was cleared. Of many, the last ones.
  package var memoryClearedAt: [Int] = []

  private static let maxClearings = 100

  package mutating func count(_ report: InputReport, at step: Int) {
    switch report {
    case .disputed(let vectors):
      disputed += 1
      fetched += vectors
    case .requested(let models): requested += models
    case .few, .sentHash, .waited, .lacksWitnesses, .lacksSupport: break
    case .gaveUp: failed += 1
    case .missedDeadline(let server): lateVotes["\(server)", default: LateVotes()].count += 1
    case .lateVote(let server, let milliseconds):
      var votes = lateVotes["\(server)"] ?? LateVotes()
      votes.maxMilliseconds = max(votes.maxMilliseconds ?? 0, milliseconds)
      votes.arrived = (votes.arrived ?? 0) + 1
      lateVotes["\(server)"] = votes
    case .clearedMemory: memoryClearedAt = memoryClearedAt.suffix(Self.maxClearings - 1) + [step + 1]
    }
  }

  func isPossible(in topology: Topology) -> Bool {
    let numbers =
      [disputed, fetched, requested, failed, adopted]
      + lateVotes.values.flatMap { [$0.count, $0.maxMilliseconds ?? 0] }
    return numbers.allSatisfy(Bounds.isCount)
      && Set(lateVotes.keys).isSubset(of: topology.quorums.serverIDs.map(\.description))
      && memoryClearedAt.count <= Self.maxClearings
      && memoryClearedAt.allSatisfy((0...topology.training.steps).contains)
  }

  /// The median of each number. A Byzantine server can write anything into its summary.
  package init(medianOf servers: [(id: String, counts: AgreementCounts)]) {
    func median(_ numbers: [Int]) -> Int { numbers.upperMedian ?? 0 }
    let all = servers.map(\.counts)
    disputed = median(all.map(\.disputed))
    fetched = median(all.map(\.fetched))
    requested = median(all.map(\.requested))
    failed = median(all.map(\.failed))
    adopted = median(all.map(\.adopted))
    memoryClearedAt = all.map(\.memoryClearedAt).upperMedian { $0.count < $1.count } ?? []
    for late in Set(all.flatMap(\.lateVotes.keys)) {
      let seen = servers.filter { $0.id != late }.map { $0.counts.lateVotes[late] ?? LateVotes() }
      let votes = LateVotes(
        count: median(seen.map(\.count)), maxMilliseconds: median(seen.map { $0.maxMilliseconds ?? 0 }).ifPositive,
        arrived: median(seen.map { $0.arrived ?? 0 }).ifPositive)
      if votes.count > 0 { lateVotes[late] = votes }
    }
  }

  package init() {}
}

extension Int {
  /// Nil for 0, which summaries omit.
  package var ifPositive: Int? { self > 0 ? self : nil }
}
