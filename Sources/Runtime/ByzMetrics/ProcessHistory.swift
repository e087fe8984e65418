import ByzProtocol

/// The processes of a node, according to its `metrics.jsonl`: when they started, and what they sent.
package struct ProcessHistory: Sendable {
  /// When the first process started, in seconds since 1970; nil if none has.
  package private(set) var began: Double?
  private var started = 0.0
  /// The number of processes since the run's start, or since it was last resumed.
  package private(set) var starts = 0
  /// Whether the last process is ready for its first step.
  package private(set) var isReady = false
  /// Whether a process has charged a privacy ledger.
  package private(set) var hasSpent = false
  package private(set) var fallbacks = Fallbacks()
  package private(set) var repeated = RepeatedSteps()
  private var lastSent: [String: TrafficCounters.Sent] = [:]
  /// Messages of all earlier processes, by kind; of a killed process, those up to its last evaluation.
  private var previouslySent: [String: TrafficCounters.Sent] = [:]

  package var restarts: Int { max(0, starts - 1) }

  /// Whether the last process is not the first one, after a restart or a resumption.
  package var hasSeveral: Bool { started != began ?? started }

  /// The messages of all processes.
  package var sent: [String: TrafficCounters.Sent] {
    let all = previouslySent.merging(lastSent, uniquingKeysWith: +)
    // An untrusted host may have written impossible counts.
    return Bounds.areCounts(all) ? all : lastSent
  }

  /// Seconds from the start of the first process to `line`.
  package func time(of line: MetricsLine) -> Double { started - (began ?? 0) + line.seconds }

  package mutating func note(_ event: MetricsEvent) {
    switch event {
    case .started(let time), .continued(let time):
      guard Bounds.isTime(time) else { return }
      isReady = false
      began = began ?? time
      started = time
      previouslySent = sent
      lastSent = [:]
      if case .continued = event { starts = 1 } else { starts += 1 }
    case .ready: isReady = true
    case .spent: hasSpent = true
    case .fellBack(let counts) where counts.areWithinBounds: fallbacks = counts
    case .repeated(let steps) where Bounds.isCount(steps.count): repeated = steps
    case .sent(let sent):
      if Bounds.areCounts(sent) { lastSent = sent }
    default: break
    }
  }
}
