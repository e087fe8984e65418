import ByzRunStore
import ByzSystem

/// Whether a node still runs, and how it ends. The first reason to end counts, with the exceptions below.
enum Lifecycle {
  case running
  /// The node has its result, and evaluates it.
  case finishing
  /// The node has written its result, and serves peers that are late.
  case serving
  /// The node has no result, and will end like this. If it or its peers have left, it first serves the others.
  case departing(Conclusion)
  case ended(Conclusion)

  struct Conclusion {
    let outcome: Outcome
    var reason: String?
    /// The exit status, if it says more than that of the outcome.
    var status: Int32?
  }

  /// Nil until the node has ended.
  var conclusion: Conclusion? { if case .ended(let conclusion) = self { conclusion } else { nil } }

  /// Whether the machine still gets events.
  var isActive: Bool { conclusion == nil }

  var hasResult: Bool {
    switch self {
    case .finishing, .serving: true
    case .running, .departing, .ended: false
    }
  }

  var hasCompleted: Bool { conclusion?.outcome == .completed }

  var hasEndedOrderly: Bool { [.completed, .uncertified, .left, .stopped].contains(conclusion?.outcome) }

  /// Whether the node ends, or has ended, because too many peers have left.
  var isStopped: Bool {
    switch self {
    case .running, .finishing, .serving: false
    case .departing(let conclusion), .ended(let conclusion): conclusion.outcome == .stopped
    }
  }

  var exitStatus: Int32 { conclusion.map { $0.status ?? $0.outcome.exitStatus } ?? ExitStatus.failed }

  /// A node that was stopped may learn only after its end that its own script has left.
  mutating func depart(_ outcome: Outcome, _ reason: String) {
    let conclusion = Conclusion(outcome: outcome, reason: reason)
    if isActive { self = .departing(conclusion) } else if isStopped { self = .ended(conclusion) }
  }

  /// In a new generation, a node that was departing takes part again.
  mutating func enterGeneration() { if isActive { self = .running } }

  /// Ends a running node with `outcome`, and a departing one as it has planned.
  mutating func finish(_ outcome: Outcome, _ reason: String? = nil) {
    switch self {
    case .running, .finishing, .serving: self = .ended(Conclusion(outcome: outcome, reason: reason))
    case .departing(let conclusion): self = .ended(conclusion)
    case .ended: break
    }
  }

  mutating func noteResult() { if isActive, !hasResult { self = .finishing } }

  /// A worker that has completed all steps can still fail in its last validation, or after its program's loop. A later
  /// failure only ends its service.
  mutating func fail(_ reason: String, as outcome: Outcome = .failed, status: Int32? = nil) {
    if case .serving = self { return finish(.completed, reason) }
    if isActive || hasEndedOrderly { self = .ended(Conclusion(outcome: outcome, reason: reason, status: status)) }
  }
}
