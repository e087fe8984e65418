import ByzAdversary
import ByzProtocol
import ByzTransport

/// What a node is doing.
package enum NodeState: String, Codable, Sendable {
  /// Its process runs, and loads its program or its data.
  case starting
  /// It makes steps.
  case training
  /// It works on a gradient, or its program works on another request.
  case computing
  /// It waits for peers.
  case waiting
  /// A signal has paused its process.
  case paused
  /// Its peers say that they hear nothing from it, and its own records do not explain that.
  case unreachable
  /// An injected partition separates it from its peers.
  case cutOff = "cut_off"
  /// An injected failure delays, loses or repeats its messages. It is in one of the other states at the same time.
  case degraded
  /// Its process or its program has failed, and is being started again.
  case restarting
  /// Its process has failed, and is not being started again.
  case down
  /// It cannot write its files. It is in one of the other states at the same time.
  case unableToWrite = "unable_to_write"
  /// It has made its last step, and still serves its peers or evaluates its model.
  case finishing
  /// It has completed its part of the run.
  case finished
  /// It was stopped before the last step.
  case stopped
  /// Its records are not here, or no longer arrive.
  case unknown

  /// Whether the node's process is known to have ended.
  package var hasEnded: Bool { [.down, .finished, .stopped].contains(self) }
}

/// A time that a node has spent in one state. One that a healthy run does not have is an *incident*.
package struct Period: Codable, Equatable, Sendable {
  package var node: NodeID
  package var state: NodeState
  /// In seconds since 1970. In a `Diagnosis`, that is by the clock of the median server.
  package var start: Double
  /// If the period `isOpen`, the last time that is known.
  package var end: Double
  /// Whether the state still lasts, or has lasted until the end of the run.
  package var isOpen = false
  package var isIncident = false
  /// Whether the user has caused it on purpose.
  package private(set) var isInjected = false
  /// The injected failure, such as `restart:step=10`.
  package private(set) var fault: String?
  /// How its process has ended, such as `exited with status 1`.
  package var exit: String?
  /// An error in the node's own words.
  package var error: String?
  /// The peers for which it says that it waits, or those that say that it is unreachable.
  package var peers: [NodeID] = []
  /// Of an unreachable node: the state of its link, if most of those peers name the same one.
  package var link: LinkState?
  /// Of an incident: the nodes that say that they have waited for this one, far longer than usual.
  package var waiters: [NodeID] = []
  /// Of an incident: the run's step at `start` and at `end`. In a long run, these are rounded down.
  package var firstStep = 0
  package var lastStep = 0

  package init(of node: NodeID, _ state: NodeState, from start: Double, to end: Double? = nil) {
    self.node = node
    self.state = state
    self.start = start
    self.end = end ?? start
    isOpen = end == nil
  }

  /// Makes this the incident of `failure`.
  package mutating func attribute(to failure: InjectedFailure) {
    isIncident = true
    isInjected = true
    fault = failure.description
    firstStep = failure.step
  }

  package var seconds: Double { end - start }

  /// `end`, or infinity while the period lasts.
  package var limit: Double { isOpen ? .infinity : end }

  package func overlaps(_ other: Period) -> Bool { start < other.limit && other.start < limit }

  package mutating func close(at time: Double) {
    guard isOpen else { return }
    end = max(start, time)
    isOpen = false
  }

  package func shifted(by seconds: Double) -> Period {
    var period = self
    period.start += seconds
    period.end += seconds
    return period
  }

  /// The parts of this period that lie outside of all `others`.
  package func subtracting(_ others: [Period]) -> [Period] {
    others.reduce([self]) { parts, other in
      parts.flatMap { part -> [Period] in
        guard part.overlaps(other) else { return [part] }
        var before = part
        before.end = other.start
        before.isOpen = false
        var after = part
        after.start = other.end
        after.end = max(part.end, other.end)
        return (part.start < other.start ? [before] : []) + (other.limit < part.limit ? [after] : [])
      }
    }
  }
}

extension [Period] {
  /// By node, the incidents that have kept it from taking part. No setting of the run would have helped with these.
  package var absences: [NodeID: [Period]] {
    Dictionary(grouping: filter { ![.waiting, .degraded, .unableToWrite].contains($0.state) }, by: \.node)
  }
}
