import ByzNumerics

/// How servers agree on the step to continue from, after a stop or in a new generation, although f_ps of them may be
/// Byzantine.
///
/// This is reliable broadcast (Bracha, "Asynchronous Byzantine agreement protocols", Information and Computation 75,
/// 1987) for each saved step t:
///
/// 1. Each server tells the others of which steps it has a checkpoint.
/// 2. It is *ready* for t when q_ps servers have a checkpoint of t, or when f_ps + 1 servers are ready for t: one of
///    these is honest.
/// 3. It continues from t when q_ps servers are ready for t.
///
/// All honest servers continue from the same step if n_ps > 3 f_ps:
///
/// 1. If one continues from t, at least q_ps - f_ps >= f_ps + 1 honest servers are ready for t, and tell all.
/// 2. So every honest server becomes ready for t, and then learns of q_ps that are.
/// 3. So every honest server continues from t, unless it is already past t.
/// 4. At least q_ps - f_ps honest servers have the model of t, so one without it can catch up.
///
/// For example, server-4 of 5 servers is Byzantine (q_ps = 4), and claims a checkpoint of step 20 to server-0 only:
///
/// |          | has checkpoints of | knows of checkpoints of 20 at | ready for 20                      | ready for 10 |
/// | -------- | ------------------ | ----------------------------- | --------------------------------- | ------------ |
/// | server-0 | 10, 20             | 0, 1, 2, 4                    | yes: 4 servers have it            | yes          |
/// | server-1 | 10, 20             | 0, 1, 2                       | no: 3 have it, and 1 is ready     | yes          |
/// | server-2 | 10, 20             | 0, 1, 2                       | no                                | yes          |
/// | server-3 | 10                 | 0, 1, 2                       | no                                | yes          |
///
/// All continue from step 10. If checkpoints at q_ps servers were enough, server-0 would continue from step 20, and the
/// others would wait for it forever.
///
/// A server without a checkpoint of such a step uses the median of 2 f_ps + 1 servers'. So all honest servers have a
/// step in common, even if some had fallen far behind or have lost their checkpoints.
///
/// Servers that join a run have only the initial model, which the others may still keep, too. So that the run does not
/// start over, servers delay resuming from step 0 while an honest one has a later checkpoint (`delaysStart`). The new
/// servers fetch that checkpoint meanwhile.
///
/// Byzantine servers can make the vote on an old step complete first. But they cannot prevent the vote on the newest
/// step that all honest servers have, and a server that has resumed moves up to each later step that is agreed. Servers
/// that were not restarted take part in that vote, with the checkpoints that are on their disks now.
///
/// If q_ps < 3 f_ps + 1, the honest servers with the agreed step may be too few for the others to catch up from. With
/// signed vectors, a server then also needs 2 f_ps + 1 checkpoints of t in rule 2, its own among them, to forward. It
/// collects them for each step separately, so that attackers cannot take a step out of the vote by offering later ones.
struct Resumption {
  /// The checkpoints that this server can resume from, or serve to others.
  private var checkpoints: [Checkpoint]
  /// The steps of the checkpoints on its disk.
  private var onDisk: Set<Int>
  private let id: NodeID
  private let checkpointEvery: Int
  private let lastStep: Int
  private let quorum: Int
  private let byzantine: Int
  private let adoptionQuorum: Int
  private var own: ResumeVote
  private var others: [NodeID: ResumeVote] = [:]
  private var requested: Set<Int> = []
  /// Other servers' checkpoints of `requested` steps after this server's own.
  private(set) var fetched: PeerHistory
  /// Whether this server needs others' signed checkpoints of a step in order to be the first that is ready for it.
  let forwardsCheckpoints: Bool
  /// The steps after this server's own of which it has enough signed checkpoints to forward.
  private(set) var forwardable: Set<Int> = []
  /// The step from which this server has last resumed, until its next update.
  private var resumedStep: Int?
  /// The step at which this server is; -1 until it has resumed.
  private var step = -1
  /// How often the checkpoints of the newest step are requested before those of an older one.
  static let requestsForNewest = 20
  /// The step of the newest checkpoint with which this server was started.
  let newestOnDisk: Int
  /// For how many retries new servers may fetch a checkpoint.
  private let retriesForFetching: Int
  /// For how many retries the server puts off a rollback; see `delaysRollback(to:)`.
  private let retriesBeforeRollback: Int
  /// 1 Mbit/s: the slowest link on which they have enough time for the checkpoints of all others.
  private static let slowestBitsPerMillisecond = 1000
  /// The retries since a quorum of servers has voted. Operators may start their servers hours apart.
  private(set) var retries = 0
  /// Whether the timer for the next retry is set.
  private(set) var isRetrying = false

  init(of id: NodeID, from checkpoints: [Checkpoint], in configuration: ProtocolConfiguration) {
    self.id = id
    // A run cannot continue from its last step.
    self.checkpoints = checkpoints.filter { $0.step < configuration.training.steps && $0.model != nil }
    quorum = configuration.quorums.servers.quorum
    byzantine = configuration.quorums.servers.byzantine
    adoptionQuorum = configuration.adoptionQuorum
    forwardsCheckpoints = configuration.hasFewServers
    checkpointEvery = configuration.settings.checkpointEvery
    lastStep = configuration.training.steps
    onDisk = Set(self.checkpoints.map(\.step))
    own = ResumeVote(saved: onDisk)
    fetched = PeerHistory(steps: ResumeVote.maxSteps, commonTo: configuration.quorumOfForwarded)
    newestOnDisk = own.saved.max() ?? 0
    let settings = configuration.settings
    let transfers = 32 * configuration.dimension * configuration.quorums.servers.count / Self.slowestBitsPerMillisecond
    retriesForFetching = max(
      Self.requestsForNewest, max(settings.startGraceMilliseconds, transfers) / settings.retryMilliseconds)
    // The votes, a fetch and the readiness for the newest step take up to eight messages in a row.
    let retriesOfVote = 8 * configuration.agreementDeltaMilliseconds / settings.retryMilliseconds
    retriesBeforeRollback = configuration.quorums.workers.awaitsAll ? max(Self.requestsForNewest, retriesOfVote) : 0
  }

  subscript(step: Int) -> Checkpoint? { checkpoints.first { $0.step == step } }

  mutating func add(_ checkpoint: Checkpoint) {
    checkpoints.append(checkpoint)
    own.saved = own.saved.union([checkpoint.step]).newest
  }

  /// Records that `checkpoint` was written to the disk, which has deleted old ones unless `disks` needs them.
  mutating func noteSaved(_ checkpoint: Checkpoint, _ disks: DiskListings) {
    guard checkpoint.step < lastStep else { return }
    let all = onDisk.union([checkpoint.step])
    onDisk = Checkpoint.kept(of: all, savedEvery: checkpointEvery, at: checkpoint.step, common: disks.commonStep)
      .union(all.intersection(disks.sharedSteps ?? []))
    if self[checkpoint.step] == nil { add(Checkpoint(step: checkpoint.step, model: checkpoint.model)) }
    own.saved.subtract(all.subtracting(onDisk).filter { $0 <= step })
    discard(upTo: step)
  }

  /// The steps whose checkpoints this server serves even after it has passed them. Where servers forward checkpoints,
  /// others may need this server's in order to propose a step.
  var alwaysServed: Set<Int> { forwardsCheckpoints ? onDisk : [] }

  /// Records that this server is at `step`, and needs no earlier checkpoints itself.
  mutating func discard(upTo step: Int) {
    self.step = step
    let served = alwaysServed
    checkpoints.removeAll { $0.step <= step && !served.contains($0.step) }
    forwardable = forwardable.filter { $0 > step }
    fetched.forget(before: step + 1)
  }

  /// Whether this server is ready to continue from any step.
  var isReady: Bool { !own.ready.isEmpty }

  func vote(isWaiting: Bool) -> ResumeVote {
    var vote = own
    vote.isWaiting = isWaiting
    return vote
  }

  /// Records a vote; returns whether this server has become ready for more steps.
  mutating func note(_ vote: ResumeVote, from server: NodeID) -> Bool {
    // Messages can overtake each other, so votes only grow.
    let previous = others[server] ?? ResumeVote(saved: [])
    others[server] = ResumeVote(saved: previous.saved.union(vote.saved), ready: previous.ready.union(vote.ready))
    return updateReady()
  }

  mutating func updateReady() -> Bool {
    let steps = others.values.reduce(own.saved) { $0.union($1.saved).union($1.ready) }.subtracting(own.ready)
    let ready = steps.filter { mayPropose($0) || readyCount(of: $0) > byzantine }
    let previous = own.ready
    own.ready = own.ready.union(ready).newest
    return own.ready != previous
  }

  private func mayPropose(_ step: Int) -> Bool {
    claimCount(of: step) >= quorum && (step > 0 || !delaysStart)
      && (!forwardsCheckpoints || forwardable.contains(step))
  }

  /// Whether to put off resuming from step 0, because the servers may still agree on a later step. They will if
  /// 3 f_ps + 1 of them claim its checkpoint, since 2 f_ps + 1 honest ones then serve it.
  var delaysStart: Bool {
    others.count + 1 < quorum
      || claimed.contains { $0 > 0 && claimCount(of: $0) > (hasWaited ? 3 * byzantine : byzantine) }
  }

  /// Whether to put off resuming from `step`, because an honest server has a later one, on which all may still agree.
  ///
  /// Where servers await all workers, attackers can cause a generation in every step. If they could each time make the
  /// vote on an old step complete first, the workers would compute that step again, and then also the current one.
  func delaysRollback(to step: Int) -> Bool { retries < retriesBeforeRollback && newest ?? step > step }

  /// This server's own checkpoint with a momentum that is nearest to `step`. Fetched checkpoints have only a model.
  func optimizerCheckpoint(near step: Int) -> Checkpoint? {
    checkpoints.filter { $0.momentum != nil }.nearest(to: step)
  }

  /// The newest step from which q_ps servers are ready to continue.
  var agreedStep: Int? { own.ready.filter { readyCount(of: $0) >= quorum }.max() }

  private var claimed: Set<Int> { others.values.reduce(own.saved) { $0.union($1.saved) } }

  /// How many servers, this one included, claim a checkpoint of `step`.
  private func claimCount(of step: Int) -> Int {
    others.values.count { $0.saved.contains(step) } + (own.saved.contains(step) ? 1 : 0)
  }

  /// How many servers, this one included, are ready for `step`.
  private func readyCount(of step: Int) -> Int {
    others.values.count { $0.ready.contains(step) } + (own.ready.contains(step) ? 1 : 0)
  }
}

// MARK: - Fetching checkpoints

extension Resumption {
  /// The newest step of which an honest server has a checkpoint, since f_ps + 1 claim it.
  var newest: Int? { claimed.filter { claimCount(of: $0) > byzantine }.max() }

  /// Whether others' checkpoints of `step` could still be of use.
  private func lacks(_ step: Int) -> Bool {
    guard step > self.step, step >= agreedStep ?? 0 else { return false }
    return self[step] == nil || (forwardsCheckpoints && !forwardable.contains(step))
  }

  /// The steps whose checkpoints this server lacks, and of which there may be enough for a median; newest first.
  private var obtainable: [Int] {
    claimed.filter { step in
      let mayBeEnough = forwardsCheckpoints || step > newestOnDisk
      let claims = claimCount(of: step)
      return lacks(step) && claims >= (mayBeEnough ? byzantine + 1 : adoptionQuorum)
    }.sorted(by: >)
  }

  /// The step whose checkpoints to request next: at first the newest of which there are enough, and later all in turns.
  /// Byzantine servers may claim checkpoints that they do not have.
  var wanted: Int? {
    let steps = obtainable
    if retries >= Self.requestsForNewest, !steps.isEmpty { return steps[retries % steps.count] }
    // The vote on a step for which this server is ready usually completes, and older ones are then not needed.
    return steps.first { claimCount(of: $0) >= adoptionQuorum && (self[$0] == nil || $0 >= own.ready.max() ?? 0) }
  }

  /// Whether the run may still move up to a later step than this server's.
  var isOpen: Bool { newest ?? -1 > step }

  /// The other servers that claim a checkpoint of `step`.
  func servers(with step: Int) -> [NodeID] { others.filter { $0.value.saved.contains(step) }.keys.sorted() }

  /// Requests the checkpoints of the `wanted` step from those of `peers` that claim one, and have not sent it.
  mutating func requestCheckpoints(from peers: [NodeID]) -> [Action] {
    guard let wanted else { return [] }
    requested.insert(wanted)
    let missing = servers(with: wanted).filter { peers.contains($0) && !fetched.holds(wanted, from: $0) }
    return missing.isEmpty ? [] : [.send(.request(.checkpoint, step: wanted), to: missing)]
  }

  /// Accepts only requested checkpoints. A Byzantine server must not choose the step by forwarding old ones.
  mutating func take(_ checkpoint: Vector, of step: Int, from server: NodeID) -> Rejection? {
    requested.contains(step) && lacks(step) ? fetched.take(checkpoint, step: step, from: server) : .late
  }

  /// Returns whether enough checkpoints of `step` have arrived. This server then has one, too: its own, or their
  /// median.
  mutating func completeFetching(of step: Int) -> Bool {
    guard signedCheckpoints(of: step).count >= adoptionQuorum else { return false }
    if self[step] == nil { add(Checkpoint(step: step, model: fetched.median(of: step))) }
    if forwardsCheckpoints { forwardable.insert(step) }
    _ = updateReady()
    return true
  }

  /// The fetched checkpoints of `step`, and this server's own where it forwards them.
  private func signedCheckpoints(of step: Int) -> [(sender: NodeID, vector: Vector)] {
    let others = fetched.vectors(of: step)
    guard forwardsCheckpoints, let own = self[step]?.model, !fetched.holds(step, from: id) else { return others }
    return [(sender: id, vector: own)] + others
  }

  /// At least 2 f_ps + 1 checkpoints of `step` to forward; nil if this server lacks them.
  func fetchedQuorum(of step: Int) -> KeptQuorum? {
    guard forwardable.contains(step) else { return nil }
    var quorum = KeptQuorum()
    quorum.keep(signedCheckpoints(of: step), of: step, as: .checkpoint)
    return quorum
  }

  /// The newest signed checkpoints of a step that this server has not reached. They do not replace
  /// `CatchUp.keptQuorum`, since the servers may never agree on that step.
  var newestFetchedQuorum: KeptQuorum? { forwardable.max().flatMap(fetchedQuorum) }

  /// Begins another round of requests. Returns false if none is needed.
  ///
  /// - Parameter isWaiting: whether this server has not resumed yet.
  mutating func retry(isWaiting: Bool) -> Bool {
    isRetrying = isWaiting || isOpen
    guard isRetrying else { return false }
    noteRetry()
    if isWaiting, retries >= Self.requestsForNewest { addConfirmedCheckpoints() }
    _ = updateReady()
    return true
  }

  /// As a last resort, takes the median of fewer than 2 f_ps + 1 checkpoints, if these confirm it.
  ///
  /// The step must be later than this server's own checkpoints. Otherwise one that had fallen behind and f_ps Byzantine
  /// ones could turn the run back.
  private mutating func addConfirmedCheckpoints() {
    for step in fetched.steps(heldFrom: 1)
    where step > newestOnDisk && self[step] == nil && fetched.vectors(of: step).confirmMedian(tolerating: byzantine) {
      add(Checkpoint(step: step, model: fetched.median(of: step)))
    }
  }

  mutating func noteRetry() {
    if others.count + 1 >= quorum { retries += 1 }
  }

  /// Whether new servers have had enough time to fetch a checkpoint.
  private var hasWaited: Bool { retries >= retriesForFetching }
}

// MARK: - Invariants

extension Resumption {
  /// - Invariant: the server is ready for each step for which f_ps + 1 others are (rule 2), unless its vote is full.
  /// - Invariant: it has the model of each step that it claims and has not passed, so that it can serve it.
  /// - Invariant: it has a checkpoint of each step that it can forward, and has not passed that step.
  /// - Invariant: it holds others' checkpoints only of steps that it has requested and not passed.
  func checkInvariants() -> String? {
    if own.ready.count < ResumeVote.maxSteps {
      for vote in others.values {
        for ready in vote.ready where !own.ready.contains(ready) && readyCount(of: ready) > byzantine {
          return "is not ready for step \(ready), although \(readyCount(of: ready)) servers are"
        }
      }
    }
    for claimed in own.saved where claimed > step && self[claimed]?.model == nil {
      return "claims a checkpoint of step \(claimed), and has none"
    }
    for offered in forwardable where offered <= step || self[offered] == nil {
      return "is at step \(step), and would forward checkpoints of step \(offered) that it does not keep"
    }
    for held in fetched.steps(heldFrom: 1) where held <= step || !requested.contains(held) {
      return "is at step \(step), and holds checkpoints of step \(held) that it does not want"
    }
    return nil
  }
}

// MARK: - Warnings

extension Resumption {
  /// A warning that says why this server has not resumed. It is nil except at the retry that exhausts all options.
  var cannotResumeWarning: OperatorWarning? {
    guard retries == retriesForFetching + Self.requestsForNewest, let step = newest ?? claimed.max() else { return nil }
    return .waits(step: step, servers: servers(with: step), needed: adoptionQuorum)
  }

  /// Records that this server resumes from `step`, and warns if the run starts over.
  mutating func noteResuming(from step: Int) -> [Action] {
    if step == 0, let newest, newest > 0 { return [.warn(.startsOver(step: newest))] }
    resumedStep = step
    return []
  }

  /// Warns if this server begins to repeat steps. That is not known when it resumes: if the others have kept running,
  /// it catches up a moment later.
  mutating func takeWarning(atUpdateOf step: Int) -> [Action] {
    defer { resumedStep = nil }
    return step == resumedStep && step < newestOnDisk ? [.warn(.repeatsSteps(from: step, newest: newestOnDisk))] : []
  }
}

/// A server's message about the steps from which it can continue.
package struct ResumeVote: Hashable, Sendable {
  /// How many steps `saved` and `ready` each have at most.
  package static let maxSteps = 24

  /// The steps of the sender's checkpoints.
  package var saved: Set<Int>
  /// The steps from which the sender is ready to continue.
  package var ready: Set<Int>
  /// Whether the sender still waits for votes.
  package var isWaiting: Bool
  /// Whether `saved` only lists the sender's disk, for `DiskListings`. It then counts in no vote.
  package var isListing: Bool

  package init(saved: Set<Int>, ready: Set<Int> = [], isWaiting: Bool = false, isListing: Bool = false) {
    self.saved = saved.newest
    self.ready = ready.newest
    self.isWaiting = isWaiting
    self.isListing = isListing
  }
}

extension Set<Int> {
  fileprivate var newest: Set<Int> { count <= ResumeVote.maxSteps ? self : Set(sorted().suffix(ResumeVote.maxSteps)) }
}

/// The payload: little-endian numbers of 8 bytes. The first is 2 in a listing, 1 if the sender waits, and else 0. The
/// others are 2 t for each saved step t, and 2 t + 1 for each step t for which it is ready, in ascending order.
extension ResumeVote {
  /// The length of the longest payload.
  package static let maxBytes = 8 * (1 + 2 * maxSteps)

  package var bytes: [UInt8] {
    let steps = saved.map { 2 * UInt64($0) } + ready.map { 2 * UInt64($0) + 1 }
    return ([isListing ? 2 : isWaiting ? 1 : 0] + steps.sorted()).flatMap { number in
      withUnsafeBytes(of: number.littleEndian) { Array($0) }
    }
  }

  /// Reads a payload; nil if no honest server sends it in a run of `steps` steps.
  package init?(_ bytes: some Collection<UInt8>, steps: Int) {
    guard bytes.count % 8 == 0, 8...Self.maxBytes ~= bytes.count else { return nil }
    let payload = Array(bytes)
    let numbers = stride(from: 0, to: payload.count, by: 8).map { start in
      payload[start..<start + 8].reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    }
    let marked = numbers.dropFirst()
    guard numbers[0] <= 2, zip(marked, marked.dropFirst()).allSatisfy(<), marked.allSatisfy({ $0 / 2 < UInt64(steps) })
    else { return nil }
    let saved = marked.filter { $0 % 2 == 0 }
    let ready = marked.filter { $0 % 2 == 1 }
    guard saved.count <= Self.maxSteps, ready.count <= Self.maxSteps else { return nil }
    self.init(
      saved: Set(saved.map { Int($0 / 2) }), ready: Set(ready.map { Int($0 / 2) }), isWaiting: numbers[0] == 1,
      isListing: numbers[0] == 2)
  }
}
