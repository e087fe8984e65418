import ByzNumerics

/// The inputs of an update or a gather.
struct StepInputs {
  /// Ordered by sender.
  let vectors: [(sender: NodeID, vector: Vector)]
  /// How many convicted senders have no vector.
  var convicted = 0
  /// The agreed hashes of the servers' rule memories; empty unless they are compared in this gather.
  var memories: HashVector = []
}

/// Where a server gets the momentums of a step, and the models of a gather.
///
/// Every vector goes to an inbox, and from there to the agreement of its step. The server polls after each event:
///
/// 1. It waits until its inbox has a quorum, and then for a grace period, in which further vectors may come.
/// 2. It announces its vectors, and the servers decide which ones all of them use (`AgreementInstances`). If the others
///    are faster, the decision comes earlier, and ends these waits.
/// 3. If that agreement fails, or the protocol has none, the inputs are the vectors in the inbox.
/// 4. With few servers, the inputs of a gather also need `GatherWitnesses`.
struct InputSource {
  /// The result of `poll`. The server must perform the actions in both cases.
  enum Poll {
    case waiting([Action])
    case ready(StepInputs, [Action])

    func following(_ earlier: [Action]) -> Poll {
      switch self {
      case .waiting(let actions): .waiting(earlier + actions)
      case .ready(let inputs, let actions): .ready(inputs, earlier + actions)
      }
    }
  }

  private let id: NodeID
  private let configuration: ProtocolConfiguration
  var momentums: QuorumCollector
  var gatherModels: QuorumCollector
  /// The server's own input to the gather; nil while it waits for momentums.
  private var ownModel: Vector?
  /// Its kind and step say which inputs the server waits for.
  var wait: QuorumWait
  var waitPolicy: WaitPolicy
  /// Nil unless the protocol is `agreed`.
  var agreement: AgreementInstances?
  var arrivals: ArrivalCounter
  var departures: Departures
  /// The workers that have sent anything: during step 0, and later until they are a quorum.
  private var heardWorkers: Set<NodeID> = []
  private var heardQuorumAt: Duration?
  /// The times of this step's grace period, from when it is fixed until stragglers have been considered.
  private var grace: Grace?
  /// The longest that the grace period for this step's momentums can last; nil unless the server may wait for it.
  private(set) var graceLength: Duration?
  /// For how long the server has waited for each of the `laggards`, since it last reported that.
  private var waited: [NodeID: Duration] = [:]
  /// The time that is not in `waited` yet.
  private var uncharged = Duration.zero
  /// How long the server's first step has already taken in earlier generations; zero afterwards.
  private var interruptedTime: Duration

  private struct Grace {
    /// How long a worker has from its model to its momentum.
    let allowed: Duration
    let end: Duration
    /// The latest end that `grace_ms` permits.
    let limit: Duration
  }

  init(of id: NodeID, besides others: [NodeID], _ configuration: ProtocolConfiguration, _ state: CrossGenerationState) {
    self.id = id
    self.configuration = configuration
    momentums = QuorumCollector(of: .momentum, by: configuration.quorums.workerIDs, wanting: 0, in: configuration)
    gatherModels = QuorumCollector(
      of: .gatherModel, by: others, wanting: configuration.nextGather(from: 0), in: configuration)
    waitPolicy = WaitPolicy(configuration)
    wait = waitPolicy.wait(for: .momentum, step: 0)
    agreement = AgreementInstances(of: id, configuration)
    arrivals = ArrivalCounter(workers: configuration.quorums.workers)
    departures = Departures(configuration.quorums, inheriting: state.durable)
    interruptedTime = state.interruptedTime
  }

  /// Begins to wait for the momentums of `step` or, with the server's own `model`, for the models of its gather.
  mutating func begin(_ step: Int, gathering model: Vector? = nil, at time: Duration) -> [Action] {
    ownModel = model
    grace = nil
    graceLength = model == nil ? nil : graceLength ?? .zero
    if model == nil {
      // A server without workers only adopts models, once it is late. If these waits counted as step times, they would
      // keep doubling.
      waitPolicy.beginStep(at: time, timingLastStep: !isCutOffFromWorkers)
      arrivals.begin(step, at: time)
    }
    wait = waitPolicy.wait(for: model == nil ? .momentum : .gatherModel, step: step)
    wait.startedAt = time
    var actions = [waitPolicy.scheduleRetry(of: wait, at: time)]
    actions += agreement?.enter(InstanceID(wait.kind, step: step), at: time) ?? []
    momentums.inbox.horizon = agreement?.window.upperBound ?? 0
    gatherModels.inbox.horizon = momentums.inbox.horizon
    // Offer the vectors that arrived before their agreement could start.
    return actions + awaited.inbox.vectors(of: step).flatMap { offer($0.vector, of: step, by: $0.sender, at: time) }
  }

  mutating func poll(at time: Duration) -> Poll {
    // This runs for every message. For the property `hasQuorum`, the compiler would copy all of `self`.
    let hasQuorum = (wait.kind == .momentum ? momentums : gatherModels).hasQuorum(after: departures)
    let timers = hasQuorum ? awaitOthers(at: time) : []
    if hasQuorum, wait.kind == .momentum { graceLength = wait.graceLength }
    let isGraceOver = timers == nil
    let actions = timers ?? agreement?.endGrace(at: time) ?? []
    // If workers are past this step, no vector is in flight any more.
    let quorumTime = wait.hasRequestedEarly ? .zero : arrivals.quorumTime
    if agreement?.hasFailed == false, let result = agreement?.poll(quorumTime: quorumTime, at: time) {
      return result.following(actions)
    }
    guard isGraceOver else { return .waiting(actions) }
    let own = received
    let result = agreement?.fallBack(on: own, at: time) ?? .ready(own, [])
    // A server that lacks witnesses no longer waits for slow workers, and so may complain sooner.
    if case .waiting = result { graceLength = nil }
    return result.following(actions)
  }

  /// Records who was in time for the inputs that `poll` has returned, and whose momentums the rule has used.
  mutating func finish(with contributors: [NodeID], selected: Selection = [], at time: Duration) {
    interruptedTime = .zero
    let present = awaited.inbox.senders(of: wait.step)
    guard wait.kind == .momentum else { return gatherModels.failureDetector.record(present: present) }
    for fetched in contributors where !present.contains(fetched) {
      arrivals.receive(wait.step, from: fetched, at: time, isQuorumComplete: true)
    }
    arrivals.aggregate(wait.step, contributors, selected: selected, at: time)
    momentums.failureDetector.record(present: present) { [arrivals] in arrivals.wasEarly($0) }
  }

  var awaited: QuorumCollector { wait.kind == .momentum ? momentums : gatherModels }

  var hasQuorum: Bool {
    wait.kind == .momentum ? momentums.hasQuorum(after: departures) : gatherModels.hasQuorum(after: departures)
  }

  /// The vectors that have reached this server.
  private var received: StepInputs {
    let vectors = awaited.inbox.vectors(of: wait.step)
    guard let ownModel else {
      return StepInputs(vectors: vectors, convicted: momentums.missingConvicted(at: wait.step))
    }
    return StepInputs(vectors: (vectors + [(id, ownModel)]).sorted { $0.sender < $1.sender })
  }

  // MARK: - Waits

  /// Runs the grace period. Returns its new timers, or nil if it is over.
  private mutating func awaitOthers(at time: Duration) -> [Action]? {
    if agreement?.isGraceOver == true { return nil }
    var present = awaited.inbox.senders(of: wait.step)
    if wait.kind == .momentum {
      present += momentums.absent(at: wait.step, after: departures)
      if wait.step == 0 { present += workersThatMissedTheStart(at: time) }
    }
    if waitPolicy.waits.allowsForLateStarts, let share = wait.takeShare() { setGraceLength(from: share, at: time) }
    if let timers = wait.awaitOthers(than: present, by: awaited.failureDetector, at: time) { return timers }
    guard let grace = grace.take() else { return nil }
    awaitStragglers(besides: present, after: grace)
    return wait.awaitOthers(than: present, by: momentums.failureDetector, at: time)
  }

  /// Decides how long the grace period of an asynchronous server is.
  ///
  /// The period must cover the longest delay that attackers can impose on an honest worker, plus the extra time that a
  /// slower worker needs for its gradient.
  private mutating func setGraceLength(from share: QuorumWait.Share, at time: Duration) {
    var share = share
    let isStep = wait.kind == .momentum
    // Do not count the workers' start-up as computation time.
    if isStep, wait.step == 0, let heardQuorumAt { share.start = max(share.start, heardQuorumAt) }
    share.start -= interruptedTime
    var length = Duration.milliseconds(share.milliseconds(at: time))
    // Timers count whole milliseconds, so add half of one to round the round-trip time.
    if isStep, let distance = agreement?.roundTripAllowance {
      length += distance + .microseconds(500)
      // A worker may have waited for its home server, and then asked the farthest one.
      if let homeWait = waitPolicy.homeWait { length += homeWait + distance }
    }
    let allowed = share.taken(at: time) + length
    if agreement?.hasDispute == true {
      // A server can fetch some vectors in the time that this quorum has taken.
      length += .milliseconds(waitPolicy.waits.dispute) + min(time - wait.startedAt, share.taken(at: time))
    }
    // `wait` already includes the fixed part of the grace period.
    let planned = waitPolicy.waits.grace(for: wait.kind, at: wait.step)
    wait.prolong(by: min(length.wholeMilliseconds, share.limit) - (planned.isSum ? 0 : planned.fixed))
    guard isStep, wait.step > 0 else { return }
    grace = Grace(allowed: allowed, end: time + length, limit: time + .milliseconds(share.limit))
  }

  /// Prolongs the grace period for workers that are fast enough, but got their model late.
  private mutating func awaitStragglers(besides present: [NodeID], after grace: Grace) {
    var end = grace.end
    for worker in Set(momentums.peers).subtracting(present).subtracting(momentums.convicted) {
      let isSuspected = momentums.failureDetector.isSuspected(worker, in: wait.round)
      guard let due = arrivals.extendedDeadline(of: worker, in: wait.step, allowing: grace.allowed),
        isSuspected || due > grace.end + .milliseconds(1)
      else { continue }
      arrivals.recordExtension(of: worker, in: wait.step)
      momentums.failureDetector.forgive(worker)
      end = max(end, min(due, grace.limit))
    }
    wait.prolong(by: (end - grace.end).wholeMilliseconds)
  }

  /// The workers that are still silent `start_grace_ms` after the server had heard from a quorum of workers.
  ///
  /// If a site never starts, the other workers first wait that long for its servers. This server should not then wait
  /// as long again for its workers. A worker that has requested the model still gets the whole grace period, so a
  /// server that withholds its model cannot keep slower workers out of the first step.
  private mutating func workersThatMissedTheStart(at time: Duration) -> [NodeID] {
    let unheard = momentums.peers.filter { !heardWorkers.contains($0) }
    guard waitPolicy.waits.allowsForLateStarts, !unheard.isEmpty, let heardQuorumAt else { return [] }
    let left = configuration.startGraceMilliseconds - (time - heardQuorumAt).wholeMilliseconds
    return wait.isPastDeadline(in: left) ? unheard : []
  }

  private var isCutOffFromWorkers: Bool { heardWorkers.count < momentums.quorum }

  // MARK: - Who makes the server wait

  /// The peers that the server waits for, although most of their role have sent what it needs.
  private var laggards: [NodeID] {
    if agreement?.isGraceOver == true { return agreement?.laggards ?? [] }
    let collector = awaited
    guard 2 * collector.inbox.count(of: wait.step) >= collector.peers.count else { return [] }
    let missing = collector.missing(wait.step).filter { departures.steps[$0] == nil }
    return missing.filter { !collector.failureDetector.isSuspected($0, in: wait.round) }
  }

  /// Charges the time between two events to the laggards. The first step does not count.
  mutating func recordWait(of duration: Duration) {
    if wait.step > 0 { uncharged += duration }
    // Finding the laggards for each message of a burst would take too long.
    guard uncharged >= .milliseconds(2) else { return }
    for peer in laggards { waited[peer, default: .zero] += uncharged }
    uncharged = .zero
  }

  mutating func reportWaits(at step: Int) -> [Action] {
    defer { waited = [:] }
    return waited.sorted { $0.key < $1.key }.map { peer, duration in
      .report(.inputs(step: step, .waited(for: peer, milliseconds: duration.wholeMilliseconds)))
    }
  }

  // MARK: - Events

  /// Records that `peer` has sent a message.
  mutating func hear(_ peer: NodeID, at time: Duration) {
    guard peer.role == .worker, wait.step == 0 || isCutOffFromWorkers else { return }
    heardWorkers.insert(peer)
    if heardQuorumAt == nil, !isCutOffFromWorkers { heardQuorumAt = time }
  }

  /// Puts a worker's momentum or a server's gather model into its inbox. Returns the reason if it is rejected.
  mutating func take(_ vector: Vector, of step: Int, from sender: NodeID, at time: Duration) -> Rejection? {
    guard sender.role == .worker else { return gatherModels.inbox.take(vector, step: step, from: sender) }
    let isQuorumComplete =
      step == wait.step && momentums.inbox.count(of: step) >= momentums.quorum(of: step, after: departures)
    // Hashing also finds out whether the vector is finite, which saves the inbox a pass over it.
    if step < momentums.inbox.horizon, momentums.inbox.rejection(of: step, from: sender) == nil { _ = vector.hash }
    let rejection = momentums.inbox.take(vector, step: step, from: sender)
    if rejection == nil || rejection == .late {
      arrivals.receive(step, from: sender, at: time, isQuorumComplete: isQuorumComplete)
    }
    return rejection
  }

  /// Passes a vector of an inbox, or the server's own model, to its agreement.
  mutating func offer(_ vector: Vector, of step: Int, by sender: NodeID, at time: Duration) -> [Action] {
    let instance = InstanceID(sender.role == .worker ? .momentum : .gatherModel, step: step)
    return agreement?.hold(vector, of: sender, in: instance, at: time) ?? []
  }

  /// Matches the hashes that servers sent in this gather with known models, and requests the unknown models.
  mutating func resolveHashes(at time: Duration) -> [Action] {
    guard let ownModel, gatherModels.wanted == wait.step else { return [] }
    let resolved = gatherModels.inbox.resolveHashes(own: ownModel)
    return resolved.flatMap { offer($0.vector, of: $0.step, by: $0.sender, at: time) }
      + gatherModels.requestUnresolved()
  }

  /// Stops waiting for a convicted peer, and rejects its later momentums and gather models. Its forwarded models still
  /// count, because the forwarding nodes may not know of the conviction.
  mutating func exclude(_ peer: NodeID, at time: Duration) -> [Action] {
    momentums.exclude(peer)
    gatherModels.exclude(peer)
    return agreement?.exclude(peer, at: time) ?? []
  }
}
