import ByzRunStore
import ByzProtocol
import ByzTopology
import ByzTransport

/// What the reader of a run's records knows besides these.
package struct Sight: Sendable {
  /// The nodes whose processes no longer exist.
  package var gone: Set<NodeID>
  /// The nodes whose records no longer arrive here.
  package var outOfSight: Set<NodeID>
  package var isRunOver: Bool

  package init(gone: Set<NodeID> = [], outOfSight: Set<NodeID> = [], isRunOver: Bool = false) {
    self.gone = gone
    self.outOfSight = outOfSight
    self.isRunOver = isRunOver
  }
}

/// The state of each node over time. The progress, `byzsgd status`, the summary and the report all show this.
///
/// It is a pure function of the records, and reads neither a file nor a clock:
///
/// 1. The times of all records are moved to one clock (`RunClock`).
/// 2. A node is believed about itself: that it computes, was paused, or has failed. A lie there accuses no other node.
/// 3. A node's silence is *confirmed* while most nodes of one role report it, and more than may be Byzantine. So in a
///    partition, the smaller side is named. A site believes its own nodes.
/// 4. If its own records explain a confirmed silence, that state is the incident. Otherwise it is unreachable.
/// 5. A node that waits for an incident is listed with it. Only a long wait that nothing explains is an incident
///    itself.
///
/// No node acts on a diagnosis, and the outcome of a run does not depend on it.
package struct Diagnosis {
  /// The present state of a node.
  package struct Status {
    package var period: Period
    /// Nil unless it is from the node's last process.
    package let heartbeat: Heartbeat?
    /// The peers from which it says that it hears nothing.
    package let unheard: [NodeID]
  }

  /// For each node of the run, its states in the order of time.
  package private(set) var periods: [NodeID: [Period]] = [:]
  package private(set) var statuses: [NodeID: Status] = [:]
  /// In the order of their start.
  package private(set) var incidents: [Period] = []
  /// From the first record to the last one, without times that only liars may have written.
  package let times: ClosedRange<Double>
  /// The nodes without any event here, such as those of other sites.
  package let unrecorded: [NodeID]
  /// The nodes whose steps count as the run's: the servers, or the workers if no server that keeps up has records here.
  package let leaders: [NodeID]
  private let clock: RunClock
  private let accounts: [NodeID: NodeAccount]
  private let topology: Topology
  private let isOfSite: Bool

  /// Peers notice a little late that a node is gone or back. A shorter rest of a silence needs no explanation.
  private static let minSilence = (seconds: 5.0, steps: 3.0)
  /// A worker that does not know its usual step yet may keep silent for so long.
  private static let maxFirstStepSeconds = 60.0

  /// - Parameters:
  ///   - accounts: those of the nodes whose records are here.
  ///   - isOfSite: whether they all belong to one site.
  ///   - isLedByWorkers: whether the run has gone on without that site's servers.
  package init(
    of accounts: [NodeAccount], in topology: Topology, isOfSite: Bool = false, isLedByWorkers: Bool = false,
    sight: Sight = Sight()
  ) {
    var recorded = accounts.filter { !$0.periods.isEmpty }.sorted { $0.node < $1.node }
    for index in recorded.indices { recorded[index].complete(with: sight) }
    let servers = recorded.filter { $0.node.role == .server }
    let leading = servers.isEmpty || isLedByWorkers ? recorded.filter { $0.node.role == .worker } : servers
    let byNode = Dictionary(uniqueKeysWithValues: recorded.map { ($0.node, $0) })
    let quorums = topology.quorums
    self.accounts = byNode
    self.topology = topology
    self.isOfSite = isOfSite
    clock = RunClock(recorded, leaders: leading)
    leaders = leading.map(\.node)
    unrecorded = quorums.nodeIDs.filter { byNode[$0] == nil }
    times = Self.times(
      of: recorded, by: clock, liars: isOfSite ? 0 : quorums.servers.byzantine + quorums.workers.byzantine)

    for node in quorums.nodeIDs { periods[node] = ownPeriods(of: node) }
    let silences = Set(recorded.flatMap(\.silences.keys)).sorted().flatMap(confirmedSilences)
    let serverWaits = serverWaits
    for silence in silences where !isWaitingForOthers(during: silence, serverWaits) {
      let ended = silences.filter { $0.node == silence.node && !$0.isOpen }
      explain(
        silence, maxStepSeconds: ended.map(\.seconds).reduce(Self.maxFirstStepSeconds / Self.minSilence.steps, max))
    }
    judgeComputations()
    markUnexplainedWaits()
    incidents = listIncidents()
    for node in quorums.nodeIDs { statuses[node] = status(of: node) }
  }

  /// By how many seconds the clock of a node is ahead of the median server's, if that is noticeable.
  package var clockOffsets: [NodeID: Double] { clock.offsets }

  /// The step that the run had completed at `time`.
  package func step(at time: Double) -> Int { clock.step(at: time) }

  /// Whether most leaders make no steps, although these are overdue.
  package var isStalled: Bool {
    func isRoutine(_ node: NodeID) -> Bool {
      periods[node]?.last.map { $0.state == .computing && !$0.isIncident } ?? false
    }
    let stuck = leaders.compactMap { periods[$0]?.last }.count { period in
      // The step will complete once the routine computations have.
      let routine = period.peers.filter(isRoutine)
      let isExcused = !routine.isEmpty && topology.tolerance(of: period.peers.filter { !routine.contains($0) }).mayCrash
      return period.isIncident || (period.state == .waiting && !isExcused)
    }
    return 2 * stuck > leaders.count
  }

  /// Whether the run is too young for any node to know how long a usual step takes.
  package var isWarmingUp: Bool { clock.stepSeconds == nil }
}

// MARK: - What a node says of itself

extension Diagnosis {
  /// A time counts only if it is close to one that an honest node has written.
  private static func times(of accounts: [NodeAccount], by clock: RunClock, liars: Int) -> ClosedRange<Double> {
    let starts = accounts.map { $0.periods[0].start - clock.offsets[$0.node, default: 0] }.sorted()
    let ends = accounts.map { $0.lastTime - clock.offsets[$0.node, default: 0] }.sorted()
    let doubted = min(liars, max(0, accounts.count - 1) / 2)
    guard let start = starts.dropFirst(doubted).first, let end = ends.dropLast(doubted).last else { return 0...0 }
    let margin = max(30, (end - start) / 2)
    let first = starts.first { $0 >= start - margin } ?? start
    return first...max(first, ends.last { $0 <= end + margin } ?? end)
  }

  /// A `period` from the records of `node`, by the run's clock.
  private func aligned(_ period: Period, of node: NodeID) -> Period {
    var period = period.shifted(by: -clock.offsets[node, default: 0])
    guard period.isOpen else { return period }
    // A duration that a node can measure itself must not depend on another clock.
    let ownTime = (accounts[node]?.lastTime ?? 0) - clock.offsets[node, default: 0]
    period.end = max(period.start, [.computing, .waiting].contains(period.state) ? ownTime : times.upperBound)
    return period
  }

  private func ownPeriods(of node: NodeID) -> [Period] {
    let own = accounts[node]?.periods ?? [Period(of: node, .unknown, from: times.lowerBound)]
    let cuts = linkFailures(of: node).filter { $0.state == .cutOff }
    let periods = own.map { aligned($0, of: node) }
    if cuts.isEmpty { return periods }
    let rest = periods.flatMap { [.training, .waiting].contains($0.state) ? $0.subtracting(cuts) : [$0] }
    return (cuts + rest).sorted { ($0.start, $0.limit) < ($1.start, $1.limit) }
  }

  private func linkFailures(of node: NodeID) -> [Period] {
    let end = times.upperBound + clock.offsets[node, default: 0]
    let planned = topology.faults[node]?.failures ?? []
    return accounts[node]?.linkFailures(until: end, planned: planned).map { aligned($0, of: node) } ?? []
  }

  /// Events leave out what is usual, so the heartbeat knows more of a node that trains.
  private func status(of node: NodeID) -> Status? {
    guard var period = periods[node]?.last else { return nil }
    let heartbeat = accounts[node]?.currentHeartbeat
    if let heartbeat, period.state == .training || (period.state == .waiting && heartbeat.state == .waiting) {
      period = aligned(Period(of: node, heartbeat.state, from: heartbeat.since), of: node)
      period.peers = Set(heartbeat.peers).filter(topology.quorums.contains).sorted()
    }
    let silences = period.state.hasEnded ? [:] : accounts[node]?.silences ?? [:]
    return Status(
      period: period, heartbeat: heartbeat, unheard: silences.filter { $1.last?.isOpen == true }.keys.sorted())
  }
}

// MARK: - What its peers say

extension Diagnosis {
  private func confirmedSilences(of node: NodeID) -> [Period] {
    var changes: [(time: Double, witness: NodeID, begins: Bool, link: LinkState?)] = []
    for (witness, account) in accounts {
      for claim in account.silences[node, default: []].map({ aligned($0, of: witness) }) where claim.limit > claim.start
      {
        changes.append((claim.start, witness, true, claim.link))
        if !claim.isOpen { changes.append((claim.end, witness, false, nil)) }
      }
    }
    changes.sort { ($0.time, $0.begins ? 1 : 0, $0.witness) < ($1.time, $1.begins ? 1 : 0, $1.witness) }
    var witnesses: Set<NodeID> = []
    var links: [NodeID: LinkState] = [:]
    var confirmed: [Period] = []
    var current: Period?
    for change in changes {
      if change.begins { witnesses.insert(change.witness) } else { witnesses.remove(change.witness) }
      links[change.witness] = change.link
      if areConvincing(witnesses, about: node, at: change.time) {
        var silence = current ?? Period(of: node, .unreachable, from: change.time)
        silence.end = max(change.time, times.upperBound)
        silence.peers = witnesses.union(silence.peers).sorted()
        silence.link = Dictionary(grouping: links.values, by: \.self).first { 2 * $1.count > witnesses.count }?.key
        current = silence
      } else if var silence = current.take() {
        silence.close(at: change.time)
        confirmed.append(silence)
      }
    }
    return confirmed + [current].compactMap(\.self)
  }

  private func areConvincing(_ witnesses: Set<NodeID>, about node: NodeID, at time: Double) -> Bool {
    [Role.server, .worker].contains { role in
      let count = witnesses.count { $0.role == role }
      guard count > (isOfSite ? 0 : topology.quorums.group(of: role).byzantine) else { return false }
      let others = accounts.keys.filter { $0.role == role && $0 != node && !witnesses.contains($0) }
      return count > others.count || count > others.count { couldListen($0, at: time) }
    }
  }

  private func couldListen(_ node: NodeID, at time: Double) -> Bool {
    let state = periods[node]?.last { $0.start <= time }?.state
    return [.training, .computing, .waiting].contains(state)
  }

  /// A worker that lacks the models of some servers has nothing to say to the others. That excuses it only if
  /// the servers wait, too.
  private func isWaitingForOthers(during silence: Period, _ serverWaits: [Period]) -> Bool {
    guard silence.node.role == .worker, topology.isHonest(silence.node),
      includeHonestNode(serverWaits.filter(silence.overlaps))
    else { return false }
    let own = periods[silence.node, default: []] + [status(of: silence.node)?.period].compactMap(\.self)
    return own.contains { wait in
      let overlap = min(wait.end, silence.end) - max(wait.start, silence.start)
      return wait.state == .waiting && 2 * overlap > silence.seconds
        && 2 * silence.peers.count(where: wait.peers.contains) < silence.peers.count
    }
  }

  /// Makes incidents of the states that explain `silence`, and of the rest of it.
  ///
  /// - Parameter maxStepSeconds: the longest step that the node is believed to need, since its peers have seen that.
  private mutating func explain(_ silence: Period, maxStepSeconds: Double) {
    var own = periods[silence.node] ?? []
    // A slow worker is silent during each of its steps.
    let ownStepSeconds = silence.node.role == .worker ? accounts[silence.node]?.stepSeconds : nil
    let stepSeconds = max(clock.stepSeconds ?? 0, min(ownStepSeconds ?? 0, maxStepSeconds))
    let minSeconds = max(Self.minSilence.seconds, Self.minSilence.steps * stepSeconds)
    let causes = own.indices.filter {
      own[$0].overlaps(silence) && ![.training, .waiting, .unknown].contains(own[$0].state)
    }
    for index in causes {
      let overlap = min(own[index].end, silence.end) - max(own[index].start, silence.start)
      let mayHaveLeft = own[index].state == .finished && topology.model.loop.mayEndEarly
      let wasSilentBefore = own[index].state.hasEnded && own[index].start - silence.start > minSeconds
      let mayBeSlow = own[index].state == .computing && overlap < Self.maxFirstStepSeconds
      if overlap >= minSeconds, !mayBeSlow, !mayHaveLeft, !wasSilentBefore { own[index].isIncident = true }
    }
    var rest = silence.subtracting(causes.map { own[$0] }).filter { min($0.end, silence.end) - $0.start >= minSeconds }
    for index in rest.indices {
      rest[index].end = min(rest[index].end, silence.end)
      rest[index].isIncident = true
    }
    periods[silence.node] = (own.flatMap { $0.subtracting(rest) } + rest).sorted {
      ($0.start, $0.limit) < ($1.start, $1.limit)
    }
  }
}

// MARK: - Causes and those that wait

extension Diagnosis {
  private var allPeriods: [Period] { topology.quorums.nodeIDs.flatMap { periods[$0] ?? [] } }

  /// With those that are too young for an event.
  private var serverWaits: [Period] {
    (allPeriods + leaders.compactMap { status(of: $0)?.period }).filter {
      $0.node.role == .server && $0.state == .waiting
    }
  }

  private func includeHonestNode(_ claims: [Period]) -> Bool {
    isOfSite ? !claims.isEmpty : !topology.weakQuorums(in: Set(claims.map(\.node))).isEmpty
  }

  /// A long computation that has ended well is routine if it recurs, or if most workers had it, as with a validation.
  /// One that has never ended is an incident even in the first step.
  private mutating func judgeComputations() {
    let workers = accounts.keys.filter { $0.role == .worker }
    let computations = workers.map { periods[$0, default: []].filter { $0.state == .computing } }
    for worker in workers {
      let own = periods[worker, default: []]
      func state(after index: Int) -> NodeState? { own.dropFirst(index + 1).first?.state }
      let indices = own.indices.filter { own[$0].state == .computing }
      let completed = indices.filter { [.training, .waiting, .finished].contains(state(after: $0)) }
      for index in indices {
        let period = own[index]
        let hasPrecedent = completed.contains { $0 != index && 2 * own[$0].seconds >= period.seconds }
        func isShared() -> Bool {
          2 * computations.count { $0.contains(where: period.overlaps) } > max(2, workers.count)
        }
        if period.seconds < Self.minSilence.seconds || hasPrecedent || (completed.contains(index) && isShared()) {
          periods[worker]?[index].isIncident = false
        } else if [.stopped, .down, .restarting].contains(state(after: index)) {
          periods[worker]?[index].isIncident = true
        }
      }
    }
  }

  private mutating func markUnexplainedWaits() {
    let causes = allPeriods.filter { $0.isIncident || $0.state == .computing }
    let serverWaits = serverWaits
    func isExplained(_ wait: Period) -> Bool {
      // Nodes record only long waits, so this is the rest of one in which the node was unreachable itself.
      if wait.seconds < Self.minSilence.seconds { return true }
      // Workers wait for the servers whenever these wait.
      if wait.node.role == .worker, includeHonestNode(serverWaits.filter(wait.overlaps)) { return true }
      return causes.contains { $0.overlaps(wait) && (wait.peers.isEmpty || wait.peers.contains($0.node)) }
    }
    for (node, own) in periods {
      for index in own.indices where own[index].state == .waiting {
        let isIncident = !isExplained(own[index])
        periods[node]?[index].isIncident = isIncident
      }
    }
  }

  private func listIncidents() -> [Period] {
    let all = allPeriods
    let waits = all.filter { $0.state == .waiting && !$0.isIncident && $0.seconds >= Self.minSilence.seconds }
    var incidents = all.filter(\.isIncident).map { period in
      var incident = period
      let claims = waits.filter { $0.overlaps(period) && $0.peers.contains(period.node) }
      if includeHonestNode(claims) { incident.waiters = Set(claims.map(\.node)).sorted() }
      return incident
    }
    incidents += accounts.flatMap { node, account in account.writeFailures.map { aligned($0, of: node) } }
    incidents += accounts.keys.flatMap(linkFailures).filter { $0.state == .degraded }
    // A worker may begin a step a moment before the median server has recorded the previous one.
    let lag = min(0.1, (clock.stepSeconds ?? 0) / 2)
    for index in incidents.indices {
      // An injected failure has its own step, which the median server may not have reached yet.
      let earliest = min(incidents[index].firstStep, topology.training.steps)
      incidents[index].firstStep = max(earliest, step(at: incidents[index].start + lag))
      incidents[index].lastStep = max(earliest, step(at: incidents[index].end + lag))
    }
    return incidents.sorted { ($0.start, $0.node) < ($1.start, $1.node) }
  }
}
