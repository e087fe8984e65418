import ByzMetrics
import ByzProtocol
import ByzText
import ByzTopology

/// How often a run has continued from its checkpoints, and why (`Documentation/resuming.md`).
///
/// Byzantine servers can write anything into their metrics. So a fact is *confirmed* only if more servers report it
/// than may be Byzantine.
package struct Recovery: Codable, Equatable, Sendable {
  package struct Generation: Codable, Equatable, Sendable {
    package var number: Int
    /// The step that the run had reached when the generation began.
    package var step: Int
    /// The nodes that had claimed a restart in the previous generation. A claim may be false.
    package var claimedBy: [String]
    /// Further claimants, each with the few servers that report it. Either the node has told only these, or they lie.
    package var unconfirmed: [String: [String]]
  }

  /// The number of generations after the first, since the run was started or resumed.
  package var generations: Int
  /// The number of steps that servers have computed again.
  package var repeatedSteps: Int
  /// Up to 100 of the last generations, in order.
  package var lastGenerations: [Generation]

  /// From so many generations on, a run warns. An outage causes one or two.
  private static let manyGenerations = 5
  private static let maxShownGenerations = 10
  private static let maxShownClaimants = 5

  /// Nil if the run has neither begun a new generation nor repeated a step.
  package init?(of run: RunHistory) {
    let servers = run.honestServers.map(\.history)
    let group = run.topology.quorums.servers
    let liars = max(0, group.byzantine - (group.count - servers.count))
    /// The highest value that an honest server has reached.
    func confirmed(_ values: [Int]) -> Int? { values.sorted().dropLast(liars).last }

    generations = confirmed(servers.compactMap { $0.generations.keys.max() }) ?? 0
    repeatedSteps = confirmed(servers.map(\.processes.repeated.count)) ?? 0
    guard generations > 0 || repeatedSteps > 0 else { return nil }
    lastGenerations = Set(servers.flatMap(\.generations.keys)).sorted().compactMap { number in
      guard let step = confirmed(servers.compactMap { $0.generations[number]?.step }) else { return nil }
      var witnesses: [String: [String]] = [:]
      for (server, history) in run.honestServers {
        for node in history.generations[number]?.claimants ?? [] {
          witnesses["\(node)", default: []].append("\(server)")
        }
      }
      let claimants = run.topology.quorums.nodeIDs.map(\.description).filter {
        witnesses[$0, default: []].count > liars
      }
      return Generation(
        number: number, step: step, claimedBy: claimants, unconfirmed: witnesses.filter { $0.value.count <= liars })
    }
  }

  /// For example `2 new generations, 37 repeated steps`.
  package var headline: String {
    "\(generations) new generation\(generations == 1 ? "" : "s"), "
      + "\(repeatedSteps) repeated step\(repeatedSteps == 1 ? "" : "s")"
  }

  /// For each of the last generations, a text such as `generation 1 began at step 40; a restart was claimed
  /// by worker-5`.
  package var details: [String] {
    lastGenerations.suffix(Self.maxShownGenerations).map { generation in
      let unconfirmed = generation.unconfirmed.sorted { $0.key < $1.key }.map { node, servers in
        "\(node) (only according to \(servers.joined(separator: " and ")))"
      }
      let claimants = shortList(generation.claimedBy + unconfirmed)
      return "generation \(generation.number) began at step \(generation.step)"
        + (claimants.isEmpty ? "" : "; a restart was claimed by \(claimants)")
    }
  }

  /// Nil unless the run has had many generations. Those in which sites have resumed it have no claimants.
  var warning: String? {
    let resumptions = lastGenerations.count { $0.claimedBy.isEmpty && $0.unconfirmed.isEmpty }
    guard generations - resumptions >= Self.manyGenerations else { return nil }
    let counts = Dictionary(lastGenerations.flatMap(\.claimedBy).map { ($0, 1) }, uniquingKeysWith: +)
    let frequent = counts.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.prefix(Self.maxShownClaimants)
      .map { "\($0.key) (\($0.value) of \(lastGenerations.count))" }
    let who =
      frequent.isEmpty
      ? "The servers differ on which nodes claimed restarts"
      : "Restarts were claimed most often by \(frequent.joined(separator: ", "))"
    return "the run paused and began a new generation \(generations) times. \(who)"
  }
}
