import ByzProtocol

/// Checks how a simulated run continues after restarts: when generations begin, and from which steps servers resume.
struct RecoveryChecker {
  /// What an honest server has had and heard since it started, or entered its generation.
  private struct Server {
    let generation: Int
    let since: VirtualTime
    /// The steps with which it began.
    let held: Set<Int>
    var votes: [NodeID: ResumeVote] = [:]
    var isReadyForStart = false
    var hasReportedWait = false
  }

  private let quorums: Quorums
  private let steps: Int
  private let roster: Roster
  private let isHonest: [Bool]
  private let (settlingTime, quietTime, planEnd): (VirtualTime, VirtualTime, VirtualTime)
  private var servers: [Int: Server] = [:]
  /// The honest servers that have complained about each generation.
  private var complainers: [Int: Set<Int>] = [:]
  /// The highest generation that an honest server has entered.
  private var newestGeneration = 0
  private var enteredAt = VirtualTime.start
  private(set) var longestGeneration = VirtualTime.start
  /// The highest step of an honest server.
  private var front = 0
  /// How many generations have had `quietTime` without disturbance since an honest server last passed `front`.
  private(set) var futileGenerations = 0

  /// - Parameters:
  ///   - settlingTime: the time within which servers that have all started agree on a step.
  ///   - quietTime: the time within which a run that has not stalled makes a step.
  ///   - planEnd: the time from which no node is down and no link is cut.
  init(
    _ configuration: ProtocolConfiguration, isHonest: [Bool], settlingTime: VirtualTime, quietTime: VirtualTime,
    planEnd: VirtualTime
  ) {
    (quorums, steps) = (configuration.quorums, configuration.training.steps)
    roster = Roster(configuration.quorums)
    self.isHonest = isHonest
    (self.settlingTime, self.quietTime, self.planEnd) = (settlingTime, quietTime, planEnd)
  }

  private var honestServers: Int { (0..<roster.servers).count { isHonest[$0] } }

  mutating func beginExecution() { (servers, complainers, newestGeneration, front) = ([:], [:], 0, 0) }

  mutating func stop(_ node: Int) { servers[node] = nil }

  /// Records that `node` starts in `generation`, or enters it, with checkpoints of the steps `saved`.
  mutating func begin(_ generation: Int, with saved: [Int], by node: Int, at time: VirtualTime) {
    guard isHonest[node], roster.isServer(node) else { return }
    let held = Set(saved.filter { $0 < steps }.sorted().suffix(ResumeVote.maxSteps))
    servers[node] = Server(generation: generation, since: time, held: held)
  }

  mutating func received(_ vote: ResumeVote, from server: NodeID, by node: Int) {
    let known = servers[node]?.votes[server] ?? vote
    servers[node]?.votes[server] = ResumeVote(
      saved: known.saved.union(vote.saved), ready: known.ready.union(vote.ready))
  }

  /// Returns the invariant that `action` violates, and how.
  mutating func performed(_ action: Action, by node: Int, at time: VirtualTime)
    -> (Violation.Invariant, String)?
  {
    guard isHonest[node] else { return nil }
    switch action {
    case .send(.generation(let vote), _) where vote.isComplaining:
      complainers[vote.record.entered, default: []].insert(node)
    case .enter(let generation, _):
      return checkEntry(into: generation, by: node, at: time).map { (.generations, $0) }
    case .send(.resumption(let vote), _):
      return checkVote(vote, of: node).map { (.rollback, $0) }
    case .report(.updated(let step, _, _, _, _)):
      if step > front { (front, futileGenerations) = (step, 0) }
      return checkUpdate(to: step, at: time).map { (.rollback, $0) }
    case .warn(.waits):
      servers[node]?.hasReportedWait = true
    case .report(.resumed), .report(.adopted):
      servers[node]?.hasReportedWait = false
    default: break
    }
    return nil
  }

  private mutating func checkEntry(into generation: Int, by node: Int, at time: VirtualTime) -> String? {
    guard generation > newestGeneration else { return nil }
    guard roster.isServer(node) else { return "entered generation \(generation) before any honest server" }
    if time > max(enteredAt, planEnd) + quietTime { futileGenerations += 1 }
    longestGeneration = max(longestGeneration, VirtualTime(microseconds: time.microseconds - enteredAt.microseconds))
    (newestGeneration, enteredAt) = (generation, time)
    // With one server, it enters without sending its complaint.
    let count = complainers[generation - 1, default: []].union([node]).count
    let needed = honestServers - quorums.servers.byzantine
    return count >= needed
      ? nil : "entered generation \(generation), although only \(count) honest servers had complained; needs \(needed)"
  }

  /// No server proposes step 0 while 3 f_ps + 1 claim a later step.
  private mutating func checkVote(_ vote: ResumeVote, of node: Int) -> String? {
    guard vote.ready.contains(0), let server = servers[node], !server.isReadyForStart else { return nil }
    servers[node]?.isReadyForStart = true
    let byzantine = quorums.servers.byzantine
    guard server.votes.values.count(where: { $0.ready.contains(0) }) <= byzantine else { return nil }
    let claims = server.votes.values.map(\.saved) + [server.held]
    let later = claims.joined().filter { step in step > 0 && claims.count { $0.contains(step) } > 3 * byzantine }.max()
    return later.map { "is ready to start over from step 0, although 3 f_ps + 1 servers claim step \($0)" }
  }

  /// No run continues for good below the newest step that all honest servers have.
  private func checkUpdate(to step: Int, at time: VirtualTime) -> String? {
    let all = servers.values
    guard quorums.hasServerMajority, all.count == honestServers, let first = all.first,
      all.allSatisfy({ $0.generation == first.generation && time > max($0.since, planEnd) + settlingTime }),
      let common = all.reduce(first.held, { $0.intersection($1.held) }).max(), step <= common
    else { return nil }
    return "repeats step \(step), although all honest servers had a checkpoint of step \(common)"
  }

  /// Whether the run waits as no protocol can avoid, and has said so: no step is held by all honest servers, or by
  /// enough for a median (`Documentation/concepts/recovery.md`).
  var hasReportedUnavoidableWait: Bool {
    let held = servers.values.map(\.held)
    let enough = min(quorums.adoptionQuorum, held.count)
    return servers.values.contains(where: \.hasReportedWait)
      && !held.joined().contains { step in step > 0 && held.count { $0.contains(step) } >= enough }
  }
}
