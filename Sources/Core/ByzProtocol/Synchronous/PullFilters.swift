import ByzNumerics

/// A worker's Lipschitz and outliers filters, and its previous step, with which they compare a pulled model. They
/// ignore the model's statistics.
struct PullFilters {
  private struct PreviousStep {
    let step: Int
    let parameters: Vector
    let gradient: Vector
    let momentum: Vector
    let learningRate: Double
    /// eta |m|, computed when it is needed.
    var length: Double?
  }

  private let configuration: ProtocolConfiguration
  private var lipschitz: LipschitzFilter
  private var outliers: OutliersFilter
  private var previous: PreviousStep?

  init(_ configuration: ProtocolConfiguration) {
    self.configuration = configuration
    let servers = configuration.quorums.servers
    lipschitz = LipschitzFilter(servers: servers.count, byzantine: servers.byzantine)
    outliers = OutliersFilter(configuration)
  }

  /// Whether the worker can check a single server's model of `step`, and needs no quorum. A single server's model must
  /// not set the filters' reference.
  func canJudge(_ step: Int) -> Bool { previous(before: step) != nil && !configuration.isReference(step) }

  private func previous(before step: Int) -> PreviousStep? { previous.flatMap { $0.step == step - 1 ? $0 : nil } }

  private func trained(_ vector: Vector) -> Vector { vector.part(configuration.trained) }

  // MARK: Recording

  mutating func setReference(_ candidate: WorkerMachine.Candidate, gradient: Vector, momentum: Vector) {
    guard configuration.isSynchronous else { return }
    let step = candidate.step
    let gradient = trained(gradient)
    let momentum = trained(momentum)
    let rate = configuration.training.rate(at: step)
    // A worker that has skipped steps needs a new reference.
    if configuration.isReference(step) || outliers.reference == nil || previous?.step != step - 1 {
      outliers.reference = rate * gradient.norm
    }
    previous = PreviousStep(
      step: step, parameters: candidate.parameters, gradient: gradient, momentum: momentum, learningRate: rate)
  }

  /// Discards the previous step if its gradient was not finite. So the next model is a median, and the next gradient
  /// the filters' reference.
  mutating func forget() {
    previous = nil
  }

  /// Records the Lipschitz filter's coefficient k of a confirmed model.
  mutating func observe(_ candidate: WorkerMachine.Candidate, gradient: Vector) {
    lipschitz.note(coefficient(of: gradient, at: candidate.step))
  }

  /// Records k = infinity for a model that was rejected without a gradient.
  mutating func observe(_ reason: ModelRejection) {
    if case .lipschitz = reason { return }
    lipschitz.note(.infinity)
  }

  // MARK: Checking

  /// Applies the outliers filter.
  func rejection(ofModel model: Vector, at step: Int) -> ModelRejection? {
    // A single server never gathers, so the reference would stay that of step 0, where a learning rate that warms up is
    // far too small.
    guard configuration.quorums.servers.byzantine > 0, let previous = previous(before: step) else { return nil }
    let distance = trained(previous.parameters).norm(
      adding: Float(-previous.learningRate), times: previous.momentum, subtracting: trained(model))
    return outliers.rejection(distance: distance, at: step).map { .outliers(value: $0.value, bound: $0.bound) }
  }

  /// Applies the Lipschitz filter.
  mutating func rejection(ofGradient gradient: Vector, at step: Int) -> ModelRejection? {
    guard configuration.quorums.servers.byzantine > 0 else { return nil }
    // A non-finite gradient is due to the model or the data: another server's model, or the median, will show which.
    guard trained(gradient).isFinite else { return .lipschitz(value: .infinity, bound: lipschitz.bound) }
    return lipschitz.rejection(of: coefficient(of: gradient, at: step))
      .map { .lipschitz(value: $0.value, bound: $0.bound) }
  }

  private mutating func coefficient(of gradient: Vector, at step: Int) -> Double? {
    guard let previous = previous(before: step) else { return nil }
    let length = previous.length ?? previous.learningRate * previous.momentum.norm
    self.previous?.length = length
    return LipschitzFilter.coefficient(
      gradientChange: trained(gradient).distance(to: previous.gradient), modelChange: length)
  }
}
