import ByzAggregation
import ByzNumerics
import ByzProtocol

/// What an attacking worker knows of a step when it forges its vector.
struct StepObservation: Sendable {
  let step: Int
  /// One or more honest momentums. If they are estimated, the node's own is the first.
  var samples: [Vector]
  /// The worker that sent each sample; empty if they are estimated.
  var senders: [NodeID] = []
  /// The newest model that the node has; nil before the first. It may be of the previous step.
  var model: Vector?
  /// The newest momentum of the node's own data; nil if it has computed none.
  var own: Vector?
  /// The newest gradient of these data; nil unless the attack has `InformedAttack.ownWork`.
  var gradient: Vector?

  /// The same without the last `count` elements of each vector, and decoded.
  func droppingLast(_ count: Int) -> StepObservation {
    StepObservation(
      step: step, samples: samples.map { $0.dropLast(count).decoded }, senders: senders, model: model?.dropLast(count),
      own: own?.dropLast(count).decoded, gradient: gradient?.dropLast(count))
  }
}

/// What an attack keeps from step to step.
struct AttackState: Sendable {
  /// The predicted memory of the servers' rule: one for all, or one for each if they get different vectors. It is exact
  /// if the attacker knows all vectors that they aggregate, apart from what gathers add to the deviations.
  var memories = [RuleMemory()]
  var tactics = StandingTactics.State()
  /// An exponentially decaying sum of the honest means of all steps so far.
  var trend: Vector?
  /// The honest mean of the attacker's last step.
  var mean: Vector?
  /// The mean input of the first hidden layer, estimated from all steps so far.
  var input = MeanInput()
  /// The model that the attacker knew in its last step, and the vector that it forged then.
  var last: (model: Vector, forgery: Vector)?
}

/// The mean and the standard deviation of each coordinate of honest momentums.
typealias Moments = (mean: Vector, deviation: Vector)
