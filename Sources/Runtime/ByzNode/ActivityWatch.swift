import ByzProtocol
import ByzRunStore
import ByzTopology

/// Decides what a node records for a `Diagnosis`: what it is doing, and which peers it does not hear.
///
/// It does no input or output. Times are in seconds since 1970.
struct ActivityWatch {
  /// What the node knows at a check.
  struct Observation {
    var time: Double
    /// The usual duration of a step in seconds; nil until the node has made two.
    var stepSeconds: Double?
    /// When a worker began its present gradient or other request; nil if it has none.
    var workingSince: Double?
    /// Whether the node needs nothing more from its peers.
    var isFinishing = false
    var writeFailure: String?
  }

  /// Something is unusual once it has lasted both for so many seconds, and for so many usual steps.
  private struct Limit {
    let seconds: Double
    let steps: Double

    func seconds(at stepSeconds: Double?) -> Double { max(seconds, steps * (stepSeconds ?? 0)) }
  }

  // A long computation causes a silence, and that causes a wait. The limits rise in this order, so that a reader of all
  // records learns of the cause first.
  private static let computingLimit = Limit(seconds: 6, steps: 3)
  private static let silenceLimit = Limit(seconds: 8, steps: 3.5)
  private let waitingLimit: Limit
  /// Shorter computations and waits count as training.
  private static let briefSeconds = 1.0
  /// After a longer gap between two checks, the node was paused or blocked, and could not listen.
  private static let maxGapSeconds = 4.0

  private let id: NodeID
  private let peers: [NodeID]
  /// Within so many steps, a node hears from each server. Nil if it may hear from them only in gathers.
  private let stepsBetweenMessages: Int?
  /// A server that waits for votes repeats its own only after Delta.
  private let deltaSeconds: Double
  private let spareServers: Int
  /// When this server last lacked a quorum of servers. Workers then ask only the missing ones, and are rightly silent.
  private var lackedServersAt = 0.0
  private var step = 0
  /// When the node began its last steps.
  private var stepStarts: [Double]
  private var heardAt: [NodeID: Double] = [:]
  private(set) var silent: Set<NodeID> = []
  /// The peers that a server has last asked for a vector of its step.
  private var asked: [NodeID] = []
  private var checkedAt: Double
  private var awakeSince: Double
  /// The last event about the node's own state.
  private var recorded = StatusEvent(.started)
  private var isReady = false
  private var programStart = 0.0
  private var writeFailure: String?

  init(of id: NodeID, in topology: Topology, at time: Double) {
    self.id = id
    peers = topology.quorums.peers(of: id)
    // In a synchronous run, a worker may ask one server after the other.
    let turn = topology.isSynchronous ? topology.quorums.servers.count : 1
    stepsBetweenMessages = id.role == .worker || topology.agreesOnInputs ? turn + 2 : nil
    deltaSeconds = Double(topology.protocolConfiguration.agreementDeltaMilliseconds) / 1000
    spareServers = topology.maxCrashes(of: .server)
    waitingLimit = Limit(seconds: StallWatch.timeout / .seconds(1), steps: topology.settings.usualStepsOfStall)
    stepStarts = [time]
    checkedAt = time
    awakeSince = time
  }

  mutating func noteMessage(from peer: NodeID, at time: Double) -> StatusEvent? {
    heardAt[peer] = time
    return silent.remove(peer).map { StatusEvent(.contact, at: time, peers: [$0]) }
  }

  mutating func noteRequest(to peers: [NodeID]) { asked = peers }

  mutating func note(step: Int, at time: Double) -> StatusEvent? {
    guard step != self.step else { return nil }
    self.step = step
    stepStarts = stepStarts.suffix(stepsBetweenMessages ?? 0) + [time]
    asked = []
    return [.computing, .waiting].contains(recorded.event) ? change(to: StatusEvent(.training, at: time)) : nil
  }

  /// The node has loaded its program or its data for the first time.
  mutating func noteReadiness(at time: Double) -> StatusEvent? {
    isReady = true
    return change(to: StatusEvent(.training, at: time))
  }

  mutating func noteProgramFailure(_ error: String, at time: Double) -> StatusEvent? {
    change(to: StatusEvent(.programFailed, at: time, error: error))
  }

  mutating func noteProgramStart(at time: Double) -> StatusEvent? {
    programStart = time
    return isReady && recorded.event == .programFailed ? change(to: StatusEvent(.training, at: time)) : nil
  }

  /// Called about once a second.
  ///
  /// - Parameter unheard: returns the peers of which no byte has arrived for so many seconds. A large vector can take
  ///   minutes.
  mutating func check(_ seen: Observation, unheard: (Double) throws -> [NodeID]) rethrows -> (
    heartbeat: Heartbeat, events: [StatusEvent]
  ) {
    if seen.time - checkedAt > Self.maxGapSeconds { awakeSince = seen.time }
    checkedAt = seen.time
    var events: [StatusEvent] = []
    if (seen.writeFailure == nil) != (writeFailure == nil) {
      writeFailure = seen.writeFailure
      events.append(
        StatusEvent(writeFailure == nil ? .writeSucceeded : .writeFailed, at: seen.time, error: writeFailure))
    }
    if lacksServers(seen) { lackedServersAt = seen.time }
    let suspects = peers.filter { !silent.contains($0) && isOverdue($0, seen) }
    if !suspects.isEmpty {
      for peer in try unheard(Self.silenceLimit.seconds) where suspects.contains(peer) {
        silent.insert(peer)
        events.append(StatusEvent(.silence, at: silenceStart(of: peer), peers: [peer]))
      }
    }
    let heartbeat = heartbeat(seen)
    if isReady, recorded.event != .programFailed, let event = change(to: event(for: heartbeat, seen)) {
      events.append(event)
    }
    return (heartbeat, events)
  }

  private var stepStart: Double { max(stepStarts[stepStarts.count - 1], awakeSince) }

  private func silenceStart(of peer: NodeID) -> Double {
    let dueSince =
      switch peer.role {
      case .worker: max(awakeSince, lackedServersAt)
      case .server: stepsBetweenMessages == nil ? stepStart : awakeSince
      }
    return max(heardAt[peer] ?? 0, dueSince)
  }

  /// This is noticed with the shortest limit, before any worker is overdue.
  private func lacksServers(_ seen: Observation) -> Bool {
    let limit = Self.computingLimit.seconds(at: seen.stepSeconds)
    return peers.count { $0.role == .server && seen.time - silenceStart(of: $0) >= limit } > spareServers
  }

  /// A worker sends to all servers in each step, and keeps asking them while it waits. A server that waits keeps asking
  /// the other servers, but may have nothing to say to a worker.
  private func isOverdue(_ peer: NodeID, _ seen: Observation) -> Bool {
    guard seen.stepSeconds != nil, !seen.isFinishing else { return false }
    let start = silenceStart(of: peer)
    let excess = seen.time - start - Self.silenceLimit.seconds(at: seen.stepSeconds)
    if excess < 0 || peer.role == .worker { return excess >= 0 }
    let hasMissedSteps = stepsBetweenMessages.map { stepStarts.count > $0 && start <= stepStarts[0] } ?? false
    return hasMissedSteps || (id.role == .server && excess >= deltaSeconds)
  }

  private func heartbeat(_ seen: Observation) -> Heartbeat {
    let since = min(seen.time, seen.workingSince.map { max($0, awakeSince, programStart) } ?? stepStart)
    let isBrief = seen.time - since < Self.briefSeconds
    let state: NodeState =
      if seen.workingSince != nil, !isBrief { .computing } else if seen.isFinishing { .finishing } else if isBrief {
        .training
      } else { .waiting }
    return Heartbeat(
      time: seen.time, step: step, state: state, since: since, peers: state == .waiting ? awaitedPeers(seen) : [],
      stepSeconds: seen.stepSeconds)
  }

  private func awaitedPeers(_ seen: Observation) -> [NodeID] {
    let recently = max(stepStart, seen.time - Self.silenceLimit.seconds(at: seen.stepSeconds))
    let quiet = peers.filter { $0.role != id.role && heardAt[$0] ?? 0 <= recently }
    let absentServers = peers.filter { $0.role == .server && (silent.contains($0) || heardAt[$0] == nil) }
    return Set((asked.isEmpty ? quiet : asked) + (stepsBetweenMessages == nil ? Array(silent) : absentServers)).sorted()
  }

  private func event(for heartbeat: Heartbeat, _ seen: Observation) -> StatusEvent {
    let seconds = heartbeat.time - heartbeat.since
    let knowsUsualStep = seen.stepSeconds != nil
    switch heartbeat.state {
    case .computing where seconds >= Self.computingLimit.seconds(at: seen.stepSeconds):
      return StatusEvent(.computing, at: heartbeat.since, isLate: knowsUsualStep && !seen.isFinishing ? true : nil)
    case .waiting where knowsUsualStep && seconds >= waitingLimit.seconds(at: seen.stepSeconds):
      // The list only grows, so that peers cannot cause an event in every second.
      let known = recorded.event == .waiting ? recorded.peers ?? [] : []
      return StatusEvent(.waiting, at: heartbeat.since, peers: Set(known + heartbeat.peers).sorted())
    default:
      return StatusEvent(.training, at: heartbeat.time)
    }
  }

  /// Returns `event` unless it says the same as the last one.
  private mutating func change(to event: StatusEvent) -> StatusEvent? {
    guard event.event != recorded.event || event.peers != recorded.peers else { return nil }
    recorded = event
    return event
  }
}
