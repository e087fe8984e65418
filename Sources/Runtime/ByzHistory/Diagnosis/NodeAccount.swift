import ByzRunStore
import ByzAdversary
import ByzProtocol
import ByzSystem

/// What the records of one node say, by its own clock: its states, and which peers it has not heard.
///
/// Each list has its own bound, so that a peer that keeps falling silent cannot push other things out.
package struct NodeAccount: Sendable {
  let node: NodeID
  /// In the order of time and without gaps. The last one is open.
  private(set) var periods: [Period] = []
  private(set) var writeFailures: [Period] = []
  /// By peer: the times in which this node has heard nothing from it.
  private(set) var silences: [NodeID: [Period]] = [:]
  package var heartbeat: Heartbeat?
  /// Of the last heartbeats of its earlier processes, the first with the highest step.
  private(set) var furthestHeartbeat: Heartbeat?
  /// When it has completed some of its steps, in the order of time.
  package var steps: [(step: Int, time: Double)] = []
  private(set) var lastEventTime = 0.0
  private var processStart = 0.0
  /// The injected failures that have begun, in the order of time, each with the start of the following process.
  package private(set) var failures: [(failure: InjectedFailure, time: Double, nextStart: Double?)] = []
  /// The injected failure that has ended its last process; nil once another one has begun.
  package private(set) var injectedEnd: InjectedFailure?
  private var injectedPauseEnd = -Double.infinity

  private static let maxPeriods = 200
  private static let maxFailures = 1_000
  private static let maxLinkFailures = 50
  private static let maxSilencesOfPeer = 20
  /// A node may write one more heartbeat while the signal for a pause is on its way.
  private static let signalSeconds = 1.0

  package init(of node: NodeID) { self.node = node }

  /// The time of its last record.
  var lastTime: Double { max(lastEventTime, heartbeat?.time ?? 0, steps.last?.time ?? 0) }

  /// The usual duration of its steps in seconds, also if only an earlier process has known it.
  var stepSeconds: Double? { heartbeat?.stepSeconds ?? furthestHeartbeat?.stepSeconds }

  /// Nil unless the last heartbeat is from the last process.
  var currentHeartbeat: Heartbeat? { heartbeat.flatMap { $0.time >= processStart ? $0 : nil } }

  /// Whether the user has ended the node on purpose.
  package var isDownOnPurpose: Bool { injectedEnd?.kind == .crash }

  private var state: NodeState? { periods.last?.state }

  /// - Parameter quorums: the nodes of the run. Any others that `event` names are ignored.
  package mutating func note(_ event: StatusEvent, in quorums: Quorums) {
    let time = event.time
    let peers = Set(event.peers ?? []).filter { $0 != node && quorums.contains($0) }.sorted()
    defer { lastEventTime = max(lastEventTime, time) }
    // The process may write a line while the signal is on its way, and its exit is no further incident.
    if injectedEnd != nil, ![.started, .ended, .injected].contains(event.event), event.nodeExit != .stopped { return }
    switch event.event {
    case .started: noteStart(event)
    case .training: if state != .training { enter(.training, at: time) }
    case .computing: enter(.computing, at: time) { $0.isIncident = event.isLate == true }
    case .waiting: update(.waiting, at: time) { $0.peers = Set($0.peers + peers).sorted() }
    case .programFailed: update(.restarting, at: time) { $0.error = event.error }
    case .silence:
      for peer in peers where silences[peer]?.last?.isOpen != true {
        let earlier = silences[peer, default: []].suffix(Self.maxSilencesOfPeer - 1)
        var silence = Period(of: peer, .unreachable, from: max(time, earlier.last?.end ?? time))
        silence.link = event.link
        silences[peer] = earlier + [silence]
      }
    case .contact: for peer in peers { silences[peer]?.closeLast(at: time) }
    case .writeFailed where writeFailures.last?.isOpen != true:
      var failure = Period(of: node, .unableToWrite, from: time)
      failure.isIncident = true
      failure.error = event.error
      writeFailures = writeFailures.suffix(Self.maxPeriods - 1) + [failure]
    case .writeFailed: break
    case .writeSucceeded: writeFailures.closeLast(at: time)
    case .ended: noteEnd(event)
    case .exited: if let exit = event.nodeExit { note(exit, error: event.error, at: time) }
    // A launcher may report a short injected pause after its end.
    case .paused: if state != .paused, time > injectedPauseEnd + Self.signalSeconds { enter(.paused, at: time) }
    case .continued: endPause(at: time)
    case .injected: if let failure = event.failure { note(failure, at: time) }
    }
  }

  private mutating func note(_ failure: InjectedFailure, at time: Double) {
    if failures.count == Self.maxFailures { failures.removeFirst() }
    failures.append((failure, time, nil))
    guard
      let state = [InjectedFailure.Kind.crash: NodeState.down, .restart: .restarting, .pause: .paused][failure.kind]
    else { return }
    enter(state, at: time) { $0.attribute(to: failure) }
    guard failure.endsProcess else { return }
    injectedEnd = failure
    endSilences(at: time)
  }

  /// The incidents of injected failures of its links. Those that last beyond `time` are open.
  ///
  /// - Parameter planned: the node's failures in the topology. Only these outlast a process.
  func linkFailures(until time: Double, planned: [InjectedFailure]) -> [Period] {
    let ofLinks = failures.filter { $0.failure.degradesLinks || $0.failure.kind == .partition }
    return ofLinks.suffix(Self.maxLinkFailures).map { failure, start, nextStart in
      let ends = [failure.milliseconds.map { start + Double($0) / 1000 }, planned.contains(failure) ? nil : nextStart]
      let end = ends.compactMap(\.self).filter { $0 <= time }.min()
      var period = Period(of: node, failure.degradesLinks ? .degraded : .cutOff, from: start, to: end)
      period.attribute(to: failure)
      return period
    }
  }

  private mutating func noteStart(_ event: StatusEvent) {
    if injectedEnd.take() == nil { noteDisappearance(at: max(lastEventTime, event.previousHeartbeat?.time ?? 0)) }
    if let previous = event.previousHeartbeat, previous.step > furthestHeartbeat?.step ?? 0 {
      furthestHeartbeat = previous
    }
    processStart = event.time
    for index in failures.indices.suffix(Self.maxLinkFailures) where failures[index].nextStart == nil {
      failures[index].nextStart = event.time
    }
    if state != .restarting { enter(.starting, at: event.time) }
    // The new process says so if these last.
    writeFailures.closeLast(at: event.time)
    endSilences(at: lastEventTime)
  }

  private mutating func endSilences(at time: Double) {
    for peer in silences.keys { silences[peer]?.closeLast(at: time) }
  }

  private mutating func noteEnd(_ event: StatusEvent) {
    injectedEnd = nil
    switch event.outcome {
    case .completed, .left: enter(.finished, at: event.time)
    case .interrupted, .stopped: enter(.stopped, at: event.time)
    case .failed, .diverged, .uncertified, nil: update(.down, at: event.time) { $0.error = $0.error ?? event.error }
    }
  }

  private mutating func note(_ exit: NodeExit, error: String?, at time: Double) {
    switch exit {
    case .ended(.exited(ExitStatus.completed)):
      if state != .finished { enter(.finished, at: time) }
    case .ended(.exited) where state == .stopped, .restarted, .late, .unknown:
      break
    case .ended(let reason), .returning(let reason):
      update(.down, at: time) {
        $0.state = exit.isReturning ? .restarting : .down
        $0.exit = reason.description
        $0.error = error ?? $0.error
      }
    case .stopped:
      if state?.hasEnded != true { enter(.stopped, at: time) }
    case .unseen:
      noteDisappearance(at: time)
    }
  }

  /// Notes that its process is gone, unless that is known.
  private mutating func noteDisappearance(at time: Double) {
    guard let last = periods.last, !last.state.hasEnded, last.exit == nil else { return }
    enter(.down, at: time)
  }

  private mutating func endPause(at time: Double) {
    guard state == .paused else { return }
    if periods.last?.isInjected == true { injectedPauseEnd = time }
    // The node may not have noticed a short pause, and then does not repeat its state.
    let before = periods.dropLast().last.flatMap { $0.isInjected ? nil : $0 }
    enter(before?.state ?? .training, at: time) {
      $0.isIncident = before?.isIncident ?? false
      $0.error = before?.error
      $0.peers = before?.peers ?? []
    }
  }

  private mutating func enter(_ state: NodeState, at time: Double, _ change: (inout Period) -> Void = { _ in }) {
    periods.closeLast(at: time)
    // A node that is down cannot say when it would hear a peer again.
    if state == .down { endSilences(at: time) }
    var period = Period(of: node, state, from: periods.last?.end ?? time)
    period.isIncident = [.paused, .restarting, .down].contains(state)
    change(&period)
    if periods.count == Self.maxPeriods { periods.removeFirst() }
    periods.append(period)
  }

  /// Changes the last period if it has this `state`, and otherwise begins one.
  private mutating func update(_ state: NodeState, at time: Double, _ change: (inout Period) -> Void) {
    if self.state == state { change(&periods[periods.count - 1]) } else { enter(state, at: time, change) }
  }

  mutating func omitErrors() {
    for index in periods.indices where periods[index].error != nil { periods[index].error = RunHistory.omission }
  }

  /// Adds what no event says, since no process was there to write it.
  mutating func complete(with sight: Sight) {
    if let heartbeat, let last = periods.last, heartbeat.time > last.start + Self.signalSeconds {
      endPause(at: heartbeat.time)
    }
    guard state?.hasEnded != true else { return }
    if sight.gone.contains(node) {
      enter(.down, at: lastTime)
    } else if sight.outOfSight.contains(node) || sight.isRunOver {
      enter(.unknown, at: lastTime) { $0.isIncident = !sight.isRunOver }
    }
  }
}

extension [Period] {
  fileprivate mutating func closeLast(at time: Double) { if !isEmpty { self[count - 1].close(at: time) } }
}
