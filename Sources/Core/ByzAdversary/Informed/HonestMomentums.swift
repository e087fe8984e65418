import ByzNumerics
import ByzProtocol

/// The honest momentums that accomplices or the simulator have shown to an attacker.
struct OverheardMomentums: Sendable {
  /// What an attacker waits for in each step: a number of momentums from any honest workers, or that of one worker.
  enum Need {
    case any(Int)
    case of(NodeID)
  }

  /// The momentums to wait for; nil if no accomplice forwards any.
  let need: Need?
  let retainedSteps: Int
  /// For the steps that have no forged vector yet, in order of arrival.
  var byStep: [Int: [(sender: NodeID, vector: Vector)]] = [:]
  var newestStep = -1

  /// Whether momentums have arrived so recently that those of `step` are worth waiting for.
  func areExpected(at step: Int) -> Bool { need != nil && step <= newestStep + retainedSteps }

  func areComplete(at step: Int) -> Bool {
    guard let count = byStep[step]?.count else { return false }
    if case .any(let needed) = need { return count >= needed }
    return true
  }

  mutating func record(_ momentum: Vector, of sender: NodeID, step: Int, newestForged: Int) {
    newestStep = max(newestStep, step)
    guard step > newestForged, !areComplete(at: step) else { return }
    if byStep[step]?.contains(where: { $0.sender == sender }) ?? false { return }
    if case .of(let worker) = need, sender != worker { return }
    byStep[step, default: []].append((sender, momentum))
    // Older momentums are useless, since a node that is so far behind skips their steps.
    forget(through: newestStep - 2 * retainedSteps)
  }

  mutating func forget(through last: Int) {
    for step in byStep.keys where step <= last { byStep[step] = nil }
  }
}

/// The momentums of honest workers that an attacker simulates on its own data. A draw is the index of a batch within a
/// step: draw 0 is the attacker's own, and draw k belongs to simulated worker k. The momentums stay unchanged during
/// steps in which they are not needed.
struct EstimatedMomentums: Sendable {
  private var estimators: [MomentumEstimator]
  private var newest: [Vector?]
  /// Whether the attacker uses them in its current step.
  var areInUse = false

  init(count: Int, in configuration: ProtocolConfiguration) {
    let estimator = MomentumEstimator(configuration.training, statistics: configuration.statistics)
    estimators = Array(repeating: estimator, count: count)
    newest = Array(repeating: nil, count: count)
  }

  var draws: Range<Int> { 1..<(estimators.count + 1) }

  var vectors: [Vector] { newest.compactMap(\.self) }

  mutating func update(draw: Int, gradient: Vector, at model: Vector) {
    // Honest workers skip non-finite gradients, too.
    guard draws.contains(draw), gradient.isFinite else { return }
    newest[draw - 1] = estimators[draw - 1].update(gradient: gradient, at: model)
  }
}
