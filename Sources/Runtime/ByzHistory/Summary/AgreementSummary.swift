import ByzRunStore
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzText
import ByzTopology

/// Whether the servers' agreement on inputs has held (`Documentation/protocol.md`).
package struct AgreementSummary: Codable, Equatable, Sendable {
  /// The steps in which the honest servers' models were compared, since the run was started or resumed: all of a short
  /// run, and a sample of a long one. 0 if the directory has the files of only one server.
  package var comparedSteps: Int
  /// Those in which all honest servers that computed the step had the same model, judging by its projection.
  package var equalSteps: Int
  /// The medians of the honest servers' counts, each since its last start.
  package var counts: AgreementCounts
  /// The vectors that all honest servers here have sent in place of their authors.
  package var fetchedVectors: Int
  /// The sum of `AgreementCounts.requested` of all honest nodes here.
  package var requestedModels: Int
  /// The honest servers that have fallen behind, and how often.
  package var adoptions: [String: Int]
  /// The honest servers that have given up more agreements than most, and how many.
  package var failures: [String: Int]

  /// From this share of failures on, a run warns.
  private static let maxFailures = 0.05
  /// A setting is advised only for what has happened so often, or in a quarter of a short run's steps. One absence can
  /// have several effects.
  private static let minRecurrences = 5
  private static let maxShownClearings = 5

  /// Nil unless the run agrees on inputs, and has an honest server here.
  ///
  /// - Parameter modelSpread: how far the final models differ. They include adopted ones, which have no projection.
  init?(of run: RunHistory, servers: [NodeSummary], workers: [NodeSummary], modelSpread: Double?) {
    let all = servers.compactMap { server in server.agreement.map { (server.id, $0) } }
    guard !all.isEmpty else { return nil }
    counts = AgreementCounts(medianOf: all)
    fetchedVectors = run.honestServers.compactMap { $0.history.processes.sent["input"]?.messages }.reduce(0, +)
    requestedModels = (servers + workers).compactMap(\.agreement?.requested).reduce(0, +)
    adoptions = Dictionary(uniqueKeysWithValues: all.map { ($0, $1.adopted) }).filter { $0.value > 0 }
    let usual = counts.failed
    failures = Dictionary(uniqueKeysWithValues: all.map { ($0, $1.failed) }).filter { $0.value > usual }
    // Before the run was resumed, it may not have agreed.
    let firstStep = servers.compactMap(\.firstStep).min() ?? 0
    let compared = run.honestServers.map(\.history.steps).byStep { $0.projection.isEmpty ? nil : $0.projection }
      .filter { $0.step >= firstStep }.map(\.values).filter { $0.count > 1 }
    comparedSteps = compared.count
    equalSteps = compared.dropLast(modelSpread ?? 0 > 0 ? 1 : 0).count { Set($0).count == 1 }
  }

  /// How well the agreement has held, in sentences without a full stop.
  ///
  /// - Parameter steps: how many steps the run has made.
  package func sentences(after steps: Int) -> [String] {
    func list(_ counts: [String: Int]) -> String {
      shortList(counts.sorted { $0.key < $1.key }.map { "\($0) (\($1 == 1 ? "once" : "\($1) times"))" })
    }
    var sentences: [String] = []
    if comparedSteps > 0 {
      let share = equalSteps == comparedSteps ? "all" : "\(equalSteps) of"
      let noun = (comparedSteps < steps ? "compared " : "") + "steps"
      sentences.append("the honest servers held the same model in \(share) \(comparedSteps) \(noun)")
    }
    if counts.failed > 0 { sentences.append("they gave up \(counts.failed) of their agreements on inputs") }
    if !failures.isEmpty { sentences.append("\(list(failures)) gave up more agreements than most servers") }
    if !adoptions.isEmpty { sentences.append("\(list(adoptions)) fell behind, and copied the others' model") }
    return sentences
  }

  /// A sentence for each counter of rare events that is not 0, without a full stop.
  package var counterSentences: [String] {
    var sentences: [String] = []
    if fetchedVectors + requestedModels > 0 {
      sentences.append("extra traffic: \(fetchedVectors) vectors relayed, \(requestedModels) models fetched")
    }
    for (server, votes) in counts.lateVotes.sorted(by: { $0.key < $1.key }) {
      let delay = votes.maxMilliseconds.map { "came too late, after up to \($0) ms" } ?? "did not come"
      sentences.append("\(votes.count) of the votes of \(server) \(delay)")
    }
    if !counts.memoryClearedAt.isEmpty {
      let shown = counts.memoryClearedAt.suffix(Self.maxShownClearings).map(String.init).joined(separator: ", ")
      let cause = "the servers' rules remembered different things, so they cleared their memories"
      let isAll = counts.memoryClearedAt.count <= Self.maxShownClearings
      sentences.append("\(cause)\(isAll ? "" : ", most recently") at step \(shown)")
    }
    return sentences
  }

  /// A warning if the agreement has often failed while votes were often late. Restarts have their own.
  func warning(after steps: Int, in topology: Topology, incidents: [Period] = []) -> String? {
    let hasFailed =
      Double(counts.failed) > Self.maxFailures * Double(steps)
      || Double(comparedSteps - equalSteps) > Self.maxFailures * Double(comparedSteps)
    let minLateVotes = max(Double(min(Self.minRecurrences, max(2, steps / 4))), Self.maxFailures * Double(steps))
    let oftenLate = counts.lateVotes.filter { name, votes in
      // If the server was away, its longest delay measures that absence, and not its link.
      guard let server = NodeID(name), topology.isHonest(server), incidents.absences[server] == nil else {
        return false
      }
      return Double(votes.arrived ?? 0) >= minLateVotes
    }
    guard hasFailed, let delay = oftenLate.values.compactMap(\.maxMilliseconds).max() else { return nil }
    let delta = topology.protocolConfiguration.agreementDeltaMilliseconds
    // Twice the longest delay, since only half of Delta is for the way.
    let advised = (2 * delay / 100 + 1) * 100
    return "the servers have often failed to agree on their inputs, which lets a Byzantine server do more harm. Votes "
      + "took longer than Delta, which is \(delta) ms; quorum.delta_ms: \(advised) would do, unless they were "
      + "late on purpose"
  }
}
