import ByzNumerics

/// Turns a worker's stochastic gradients into the vectors that it sends: momentums, or gradients if the workers have no
/// momentum.
package struct MomentumEstimator: Sendable {
  private let training: TrainingParameters
  private let statistics: Int
  private var recursion: MomentumRecursion
  /// The weight that gradients from before this worker joined have in other workers' momentums.
  private var missedWeight = 0.0

  /// The momentum m of the last step; nil before the first step.
  var state: Vector? { recursion.state }

  /// Continues after the last step.
  ///
  /// - Parameters:
  ///   - training: defines momentum, clipping and weight decay.
  ///   - statistics: how many of the last elements are statistics of the model, which are sent unchanged.
  ///   - state: the momentum m of that step; nil before the first step.
  package init(_ training: TrainingParameters, statistics: Int = 0, after state: Vector? = nil) {
    self.training = training
    self.statistics = statistics
    recursion = MomentumRecursion(training, at: .worker, state: state)
  }

  /// Starts without a momentum in a run that has reached `step`.
  ///
  /// After k gradients, the momentum is divided by 1 - beta^k + beta^(k + step). Otherwise it would be shorter than
  /// other workers', and aggregation rules would exclude it.
  mutating func join(at step: Int) {
    // Not `pow`, whose last bit depends on the platform.
    missedWeight = 1 - repeatElement(beta, count: min(step, 100_000)).reduce(1, *)
  }

  private var beta: Double { training.momentum?.coefficient ?? 0 }

  /// Returns the vector to send for the gradient of a step.
  ///
  /// The gradient g becomes g + weightDecay * theta, is clipped to the norm gradientClip, and enters the momentum. A
  /// gradient of a `share` of the full work has that share of the usual weight. So all examples weigh the same, and the
  /// momentum is no noisier than other workers'.
  package mutating func update(gradient: Vector, at parameters: Vector, share: Double = 1) -> Vector {
    missedWeight *= 1 - share * (1 - beta)
    let weight = share / (1 - missedWeight)
    let trained = gradient.dropLast(statistics)
    let result = momentum(of: trained, at: parameters.dropLast(statistics), weight: weight)
    return result === trained ? gradient : result.joined(withLast: statistics, of: gradient)
  }

  private mutating func momentum(of gradient: Vector, at parameters: Vector, weight: Double) -> Vector {
    let decay = Float(training.weightDecay)
    // The factor by which clipping scales the decayed gradient.
    var scale: Float = 1
    if let limit = training.gradientClip {
      let norm = decay == 0 ? gradient.norm : gradient.norm(adding: decay, times: parameters)
      if norm > limit { scale = Float(limit / norm) }
    }
    return recursion.update(gradient: gradient, scale: scale, decay: decay, parameters: parameters, weight: weight)
  }
}
