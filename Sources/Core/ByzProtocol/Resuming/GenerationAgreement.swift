/// How nodes agree to leave a generation, although f_ps servers may be Byzantine.
///
/// 1. A server is *ready* for g + 1 if n_ps - f_ps servers complain about g, or are in a later generation.
/// 2. It is ready for any generation for which f_ps + 1 servers are ready: one of these is honest.
/// 3. It *enters* a generation for which 2 f_ps + 1 servers are ready.
/// 4. A worker enters a generation that f_ps + 1 servers have entered.
///
/// If an honest server enters a generation, f_ps + 1 honest ones are ready for it, also after their restarts. So all
/// honest servers become ready and enter it, and then all honest workers. No generation ends unless n_ps - 2 f_ps
/// honest servers have complained about it. Only each peer's highest numbers are kept, so a node that lags jumps.
///
/// Source: Bracha, Information and Computation 75, 1987; Bravo, Chockler and Gotsman, "Making Byzantine Consensus
/// Live", DISC 2020, section 3.
struct GenerationAgreement {
  private struct Peer {
    var record = GenerationRecord()
    /// The last generation in which the peer has claimed a restart; -1 if it never has.
    var restartedIn = -1
    /// When its complaint about `record.entered` last arrived; nil if it was withdrawn.
    var complainedAt: Duration?
    var isLingering = false
    var votedAt: Duration?
  }

  private(set) var record: GenerationRecord
  /// The record that this process started with. Only an earlier process saw the votes that justify it.
  private let inherited: GenerationRecord
  private let role: Role
  private let quorums: Quorums
  /// f_ps + 1, the minimum number of servers that includes an honest one.
  private let weakQuorum: Int
  /// For how long a complaint counts. Servers repeat theirs, and one that stops has withdrawn it.
  private let lifetime: Duration
  /// By position. A node that has sent nothing, like this node itself, is in generation 0 and has no complaint.
  private var servers: [Peer]
  private var workers: [Peer]

  init(of role: Role, from record: GenerationRecord, in configuration: ProtocolConfiguration) {
    self.record = record
    inherited = record
    self.role = role
    quorums = configuration.quorums
    weakQuorum = configuration.hooks.generationQuorum ?? quorums.servers.byzantine + 1
    lifetime = StallTimeout.minimum(in: configuration)
    servers = Array(repeating: Peer(), count: quorums.servers.count)
    workers = Array(repeating: Peer(), count: role == .server ? quorums.workers.count : 0)
  }

  /// - Precondition: `sender` is a peer of this node.
  mutating func note(_ vote: GenerationVote, from sender: NodeID, at time: Duration) {
    var peer = self[sender]
    peer.votedAt = time
    if vote.record.entered >= peer.record.entered {
      if vote.isRestarted { peer.restartedIn = vote.record.entered }
      peer.complainedAt = vote.isComplaining ? time : nil
      peer.isLingering = vote.isLingering
    }
    peer.record = GenerationRecord(
      entered: max(peer.record.entered, vote.record.entered), ready: max(peer.record.ready, vote.record.ready))
    self[sender] = peer
  }

  /// Whether a peer has said that it was restarted in this generation.
  var hasRestartedPeer: Bool {
    let entered = record.entered
    return [servers, workers].joined().contains { $0.restartedIn == entered }
  }

  /// The peers that have claimed a restart in `generation` or a later one.
  func claimants(since generation: Int) -> [NodeID] {
    let peers = role == .server ? quorums.nodeIDs : quorums.serverIDs
    return peers.filter { self[$0].restartedIn >= generation }
  }

  /// Whether enough workers for a step have reached this generation. Without them, another one would not help.
  var hasWorkers: Bool {
    let present = workers.count { $0.record.entered >= record.entered }
    return record.entered == 0 || present >= quorums.workersForGeneration
  }

  /// Whether enough workers for a step have voted since `time`, and so have not exited.
  func hasWorkers(since time: Duration) -> Bool {
    workers.count { $0.votedAt.map { $0 >= time } == true } >= quorums.workersForGeneration
  }

  /// Whether `peer` may not know yet what this node knows.
  func isBehind(_ peer: NodeID) -> Bool {
    let theirs = self[peer].record
    return theirs.entered < record.entered || (peer.role == .server && theirs.ready < record.ready)
  }

  /// How many other servers complain about this generation.
  ///
  /// - Parameter onlyTraining: whether to leave out those that take no further step in it.
  func complaints(at time: Duration, onlyTraining: Bool = false) -> Int {
    servers.count { server in
      guard server.record.entered == record.entered else { return server.record.entered > record.entered }
      if onlyTraining, server.isLingering { return false }
      return server.complainedAt.map { time - $0 <= lifetime } == true
    }
  }

  /// Applies the rules to `record`.
  mutating func update(isComplaining: Bool, at time: Duration) {
    guard role == .server else {
      return record = GenerationRecord(
        entered: max(record.entered, Self.reached(by: weakQuorum, of: servers.map(\.record.entered))))
    }
    if complaints(at: time) + (isComplaining ? 1 : 0) >= quorums.servers.count - quorums.servers.byzantine {
      record.ready = max(record.ready, record.entered + 1)
    }
    let others = servers.map(\.record.ready)
    record.ready = max(record.ready, Self.reached(by: weakQuorum, of: others))
    let agreed = Self.reached(by: weakQuorum + quorums.servers.byzantine, of: others + [record.ready])
    record.entered = max(record.entered, agreed)
  }

  /// - Invariant: a node has entered a generation only if enough servers are in it or ready for it (rules 3 and 4).
  /// - Invariant: a server is ready for at most the next generation, unless f_ps + 1 others are ready for more.
  /// - Invariant: a node has followed each f_ps + 1 servers that are ahead of it (rules 2 and 4).
  func checkInvariants() -> String? {
    if record.ready < record.entered { return "is in generation \(record.entered), and ready only for \(record.ready)" }
    if record.entered > inherited.entered {
      let needed = role == .server ? weakQuorum + quorums.servers.byzantine : weakQuorum
      let supporters = servers.count { followed($0.record) >= record.entered } + (role == .server ? 1 : 0)
      if supporters < needed { return "has entered generation \(record.entered) with only \(supporters) servers" }
    }
    if servers.count(where: { followed($0.record) > followed(record) }) >= weakQuorum {
      return "stays at generation \(followed(record)), although an honest server is further"
    }
    if record.ready > max(inherited.ready, record.entered + 1),
      servers.count(where: { $0.record.ready >= record.ready }) < weakQuorum
    {
      return "is in generation \(record.entered), and ready for \(record.ready) without an honest server"
    }
    return nil
  }

  /// The number of a record that this node follows: servers follow readiness, and workers what servers have entered.
  private func followed(_ record: GenerationRecord) -> Int { role == .server ? record.ready : record.entered }

  private subscript(peer: NodeID) -> Peer {
    get { quorums.position(of: peer).map { peer.role == .server ? servers[$0] : workers[$0] } ?? Peer() }
    set {
      guard let position = quorums.position(of: peer) else { return }
      if peer.role == .server { servers[position] = newValue } else { workers[position] = newValue }
    }
  }

  /// The highest number that `count` of `numbers` have reached; 0 if there are fewer.
  private static func reached(by count: Int, of numbers: [Int]) -> Int {
    var highest = 0
    for number in numbers where number > highest && numbers.count(where: { $0 >= number }) >= count { highest = number }
    return highest
  }
}
