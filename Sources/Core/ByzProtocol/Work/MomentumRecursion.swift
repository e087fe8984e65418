import ByzNumerics
import CKernels

/// Applies a ``Momentum`` to successive gradients.
struct MomentumRecursion: Sendable {
  private let momentum: Momentum?
  /// The momentum m of the last step; nil, which means zeros, before the first step.
  private(set) var state: Vector?
  /// The second moment v of an adaptive form; nil means zeros.
  var secondMoment: Vector?

  /// If `training` has no momentum at `location`, `update` returns gradients unchanged.
  init(
    _ training: TrainingParameters, at location: Momentum.Location, state: Vector? = nil, secondMoment: Vector? = nil
  ) {
    momentum = training.momentum?.location == location ? training.momentum : nil
    self.state = momentum == nil ? nil : state
    self.secondMoment = momentum?.form.isAdaptive == true ? secondMoment : nil
  }

  /// The direction in which a server updates its model in `step`, given the `aggregate` of the workers' momentums.
  mutating func direction(of aggregate: Vector, at step: Int) -> Vector {
    let first = update(gradient: aggregate)
    guard let momentum, momentum.form.isAdaptive else { return first }
    return adapt(first, to: aggregate, at: step, by: momentum)
  }

  /// Returns the vector to use for the gradient `scale` * (`gradient` + `decay` * `parameters`).
  ///
  /// - Parameter weight: how much the gradient counts, compared with a usual one; at most 1 / (1 - beta).
  mutating func update(
    gradient: Vector, scale: Float = 1, decay: Float = 0, parameters: Vector? = nil, weight: Double = 1
  ) -> Vector {
    func sum(_ kept: Float, _ state: Vector?, adding added: Float) -> Vector {
      for vector in [parameters, state].compactMap(\.self) {
        precondition(vector.count == gradient.count, "\(gradient.count) elements do not fit to \(vector.count)")
      }
      return Vector(uninitialized: gradient.count) { result in
        withExtendedLifetime((gradient, parameters, state)) {
          let update = byz_momentum_update(
            gradient: gradient.withUnsafeBufferPointer(\.baseAddress),
            parameters: decay == 0 ? nil : parameters?.withUnsafeBufferPointer(\.baseAddress),
            momentum: state?.withUnsafeBufferPointer(\.baseAddress),
            decay: decay, scale: scale, kept: kept, added: added)
          byz_update_momentum(byz_best_instructions(), update, result.count, result.baseAddress)
        }
      }
    }
    let isUnchanged = scale == 1 && decay == 0
    guard let momentum else { return isUnchanged ? gradient : sum(0, nil, adding: 1) }
    // Skips the computation for simulated attackers, whose gradients are always zero.
    if isUnchanged, state == nil || state === gradient, gradient.norm == 0 {
      state = gradient
      return gradient
    }
    let beta = Float(momentum.coefficient + (1 - weight) * (1 - momentum.coefficient))
    let isDampened = momentum.form == .dampened || momentum.form.isAdaptive
    let next = sum(beta, state, adding: Float(isDampened ? weight * (1 - momentum.coefficient) : weight))
    state = next
    return momentum.form == .nesterov ? sum(beta, next, adding: Float(weight)) : next
  }
}
