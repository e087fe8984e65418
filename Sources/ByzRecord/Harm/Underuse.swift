import ByzMetrics
import ByzProtocol
import Foundation

/// The finding that a worker's momentums hardly count, with its cause. Summaries, reports and the worker's own log all
/// take the decision and the wording from here.
package struct Underuse {
  enum Cause {
    /// It needs more seconds for a step than servers wait.
    case slow(needed: Double, allowed: Double)
    /// It is fast enough, so it was missing for a while.
    case absent
    /// The rule used this share of its momentums that arrived, and the `usual` share of the median worker's.
    case leftOut(used: Double, usual: Double)
    /// The rule gave it this share of the median worker's weight.
    case lowWeight(Double)
  }

  /// What servers have observed of a worker in some steps. The usual values are those of the median worker.
  struct Observation {
    let steps: Int
    /// The share of `steps` in which its momentum arrived in time.
    let inTime: Double
    let usualInTime: Double
    /// The share of these momentums that the rule used.
    let used: Double
    let usualUsed: Double
    /// The seconds that it needs for a step, and those that servers wait; 0 if unknown.
    let needed: Double
    let allowed: Double
    /// Its weight, divided by the median worker's; nil if unknown.
    let weight: Double?
    /// Nil if unknown, as it is to the worker itself, and until servers have written their summaries.
    var deviation: Deviation?
    /// The number of workers among which that was measured.
    var workers = 1
    var usualCosine = 0.0

    /// A worker is part of the median, so even pure noise has about this cosine.
    private var noiseCosine: Double { 0.8 / Double(workers).squareRoot() }

    fileprivate var hasOwnDirection: Bool { deviation.map { $0.cosine < 0.6 * noiseCosine } ?? false }

    /// With non-IID data, every worker has its own direction, and none is opposed to a common one.
    fileprivate var isOpposed: Bool { hasOwnDirection && usualCosine > noiseCosine }
  }

  package let worker: NodeID
  private let inTime: Double
  private let deviation: Deviation?
  /// Whether its momentums point away from the others'. Neither its size nor its speed explains that.
  let isOpposed: Bool
  let cause: Cause

  /// After fewer steps, a short pause of a worker would look like a fault.
  private static let minSteps = 50
  /// With equal data, chance leads below this share of the usual weight only if the model has very few parameters.
  private static let minWeight = 0.4
  /// With equal data, the least used worker stays below this `Deviation.distance`.
  private static let minDistance = 1.5
  /// Below this share of the usual use, a worker is named whatever its deviation is. Equal data rarely lead so low.
  private static let minUse = 0.01

  /// Nil if `worker` counts about as much as the others.
  init?(of worker: NodeID, _ seen: Observation) {
    let steps = Double(seen.steps)
    let isLongEnough = seen.steps >= Self.minSteps
    if isLongEnough, Self.isFar(seen.inTime, below: seen.usualInTime, in: steps) {
      cause = seen.needed > seen.allowed ? .slow(needed: seen.needed, allowed: seen.allowed) : .absent
    } else if Self.isLeftOut(seen) {
      cause = .leftOut(used: seen.used, usual: seen.usualUsed)
    } else if isLongEnough, let weight = seen.weight, weight < Self.minWeight {
      cause = .lowWeight(weight)
    } else {
      return nil
    }
    self.worker = worker
    inTime = seen.inTime
    deviation = seen.deviation
    isOpposed = seen.isOpposed
  }

  /// The finding for the steps between two counts that servers have sent to `worker`; `end` must have more steps.
  package init?(of worker: NodeID, from start: MomentumCounts, to end: MomentumCounts) {
    func added(_ count: KeyPath<MomentumCounts, Int>) -> Double {
      Double(max(0, end[keyPath: count] - start[keyPath: count]))
    }
    // A worker does not learn how often others arrive. But most of them do in each step, since they form the quorum.
    let seen = Observation(
      steps: end.steps - start.steps, inTime: added(\.inTime) / added(\.steps), usualInTime: 1,
      used: added(\.used) / max(1, added(\.inTime)), usualUsed: added(\.medianUsed) / added(\.steps),
      needed: Double(end.neededMicroseconds) / 1e6, allowed: Double(end.allowedMicroseconds) / 1e6, weight: nil)
    self.init(of: worker, seen)
  }

  private static func isLeftOut(_ seen: Observation) -> Bool {
    let isRare = isFar(seen.used, below: seen.usualUsed, in: Double(seen.steps) * seen.inTime)
    if isRare, seen.steps >= minSteps, seen.used < minUse * seen.usualUsed { return true }
    guard let deviation = seen.deviation else { return isRare && seen.used == 0 }
    // An app's few rounds are not enough for `isFar`.
    let isUnused = seen.used == 0 && seen.usualUsed > 0.5 && seen.steps > 2
    return (isRare || isUnused) && (deviation.distance >= minDistance || seen.hasOwnDirection)
  }

  /// Whether `share` is less than half of `usual`, and less than chance explains: rules exclude some momentums in every
  /// step.
  private static func isFar(_ share: Double, below usual: Double, in steps: Double) -> Bool {
    let expected = usual * steps
    return share * steps < min(expected / 2, expected - 3 * expected.squareRoot())
  }

  var wasAbsent: Bool { if case .absent = cause { true } else { false } }

  /// Whether the rule has filtered its momentums out. Otherwise they came too late, which says nothing about its data.
  var isFiltered: Bool {
    switch cause {
    case .slow, .absent: false
    case .leftOut, .lowWeight: true
    }
  }
}

// MARK: - Messages

extension Underuse {
  /// The finding about a whole run, without a full stop.
  package var sentence: String { wording(period: "the steps") }

  /// The finding about the last `steps`, for the worker's own log.
  package func logLine(steps: Int) -> String {
    wording(period: "the last \(steps) steps")
      + (isFiltered ? ", as they do if a site has other data, or far more" : "")
  }

  /// How each sentence about this worker begins, whatever its numbers are.
  var opening: String { "\(worker) arrived in time in " }

  private var reason: String {
    if isOpposed { return "its momentums point away from the others'" }
    guard let distance = deviation?.distance, distance >= Self.minDistance else {
      return "its momentums differ from the others'"
    }
    return String(format: "its momentums are %.1f times as far from the median as the others'", distance)
  }

  private func wording(period: String) -> String {
    func time(_ seconds: Double) -> String { String(format: seconds < 0.01 ? "%.1f ms" : "%.0f ms", 1000 * seconds) }
    let start = "\(opening)\(percent(inTime)) of \(period)"
    switch cause {
    case .slow(let needed, let allowed):
      return "\(start): it needs \(time(needed)) for a step, and servers wait for \(time(allowed))"
    case .absent:
      return "\(start): nothing arrived from it for a while"
    case .leftOut(let used, let usual):
      return "\(start), and the rule used it in \(percent(used)) of these, but the median worker in "
        + "\(percent(usual)): \(reason)"
    case .lowWeight(let weight):
      return "\(start), and the rule gave it only \(percent(weight)) of the median worker's weight: \(reason)"
    }
  }
}

extension MomentumCounts {
  /// What has become of the momentums of `worker`, without a judgement or a full stop. `steps` must not be 0.
  package func sentence(about worker: NodeID) -> String {
    func share(_ count: Int) -> String { percent(Double(count) / Double(steps)) }
    return "in \(steps) counted steps, the work of \(worker) was in time in \(share(inTime)), and was used in "
      + "\(share(used)) (the median worker's in \(share(medianUsed)))"
  }
}
