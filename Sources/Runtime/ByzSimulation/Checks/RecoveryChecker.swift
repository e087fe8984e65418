import ByzProtocol

/// Checks how a simulated run continues after restarts: when generations begin, and from which steps servers resume.
struct RecoveryChecker {
  /// What an honest server has had and heard since it started, or entered its generation.
  private struct Server {
    let generation: Int
    /// The steps of the checkpoints on its disk, each with the time since which it has had it.
    var heldSince: [Int: VirtualTime] = [:]
    var votes: [NodeID: ResumeVote] = [:]
    var isReadyForStart = false
    var hasReportedWait = false

    var held: Set<Int> { Set(heldSince.keys) }
  }

  private let quorums: Quorums
  private let steps: Int
  private let roster: Roster
  private var isHonest: [Bool]
  private let (settlingTime, quietTime): (VirtualTime, VirtualTime)
  var planEnd: VirtualTime
  private var servers: [Int: Server] = [:]
  /// The honest servers that have complained about each generation.
  private var complainers: [Int: Set<Int>] = [:]
  /// The highest generation that an honest server has entered.
  private var newestGeneration = 0
  private var enteredAt = VirtualTime.start
  private(set) var maxGenerationTime = VirtualTime.start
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
    quorums = configuration.quorums
    steps = configuration.training.steps
    roster = Roster(configuration.quorums)
    self.isHonest = isHonest
    self.settlingTime = settlingTime
    self.quietTime = quietTime
    self.planEnd = planEnd
  }

  private var honestServers: Int { (0..<roster.servers).count { isHonest[$0] } }

  mutating func beginExecution() {
    servers = [:]
    complainers = [:]
    newestGeneration = 0
    front = 0
  }

  mutating func stop(_ node: Int) { servers[node] = nil }

  /// Records that `node` has crashed for good.
  mutating func lose(_ node: Int) {
    stop(node)
    isHonest[node] = false
  }

  /// Records that `node` starts in `generation`, or enters it, with checkpoints of the steps `saved`.
  mutating func begin(_ generation: Int, with saved: [Int], by node: Int, at time: VirtualTime) {
    guard isHonest[node], roster.isServer(node) else { return }
    // A server that waits causes further generations.
    servers[node] = Server(generation: generation, hasReportedWait: servers[node]?.hasReportedWait ?? false)
    follow(disk: saved, of: node, at: time)
  }

  /// Records that the disk of `node` now has checkpoints of the steps `saved`.
  mutating func follow(disk saved: [Int], of node: Int, at time: VirtualTime) {
    guard let previous = servers[node]?.heldSince else { return }
    let usable = saved.filter { $0 < steps }.sorted().suffix(ResumeVote.maxSteps)
    servers[node]?.heldSince = Dictionary(uniqueKeysWithValues: usable.map { ($0, previous[$0] ?? time) })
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
    case .enter(let generation, _, _):
      return checkEntry(into: generation, by: node, at: time).map { (.generations, $0) }
    case .send(.resumption(let vote), _):
      return checkVote(vote, of: node).map { (.rollback, $0) }
    case .report(.updated(let step, _, _, _, _)):
      if step > front {
        front = step
        futileGenerations = 0
      }
      return checkUpdate(to: step, at: time).map { (.rollback, $0) }
    case .warn(.waits):
      servers[node]?.hasReportedWait = true
    case .report(.resumed(step: 0, _)):
      servers[node]?.hasReportedWait = false
      return servers[node].flatMap(laterStep).map {
        (.rollback, "starts over from step 0, although 3 f_ps + 1 servers claim step \($0)")
      }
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
    maxGenerationTime = max(maxGenerationTime, VirtualTime(microseconds: time.microseconds - enteredAt.microseconds))
    newestGeneration = generation
    enteredAt = time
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
    return laterStep(knownTo: server).map {
      "is ready to start over from step 0, although 3 f_ps + 1 servers claim step \($0)"
    }
  }

  /// The newest step after 0 of which `server` has 3 f_ps + 1 claims.
  private func laterStep(knownTo server: Server) -> Int? {
    let claims = server.votes.values.map(\.saved) + [server.held]
    let needed = 3 * quorums.servers.byzantine + 1
    return claims.joined().filter { step in step > 0 && claims.count { $0.contains(step) } >= needed }.max()
  }

  /// No run continues for good below the newest step that all honest servers have.
  private func checkUpdate(to step: Int, at time: VirtualTime) -> String? {
    let all = servers.values
    guard quorums.hasServerMajority, all.count == honestServers, let first = all.first,
      all.allSatisfy({ $0.generation == first.generation })
    else { return nil }
    let common = first.heldSince.keys.filter { saved in
      saved >= step && all.allSatisfy { $0.heldSince[saved].map { time > max($0, planEnd) + settlingTime } ?? false }
    }
    return common.max().map { "repeats step \(step), although all honest servers had a checkpoint of step \($0)" }
  }

  /// Whether the run waits as no protocol can avoid, and has said so: no step is held by all honest servers, or by
  /// enough for a median (`confirmMedian`).
  var hasReportedUnavoidableWait: Bool {
    let held = servers.values.map(\.held)
    let enough = min(quorums.adoptionQuorum, held.count)
    return servers.values.contains(where: \.hasReportedWait)
      && !held.joined().contains { step in step > 0 && held.count { $0.contains(step) } >= enough }
  }
}
