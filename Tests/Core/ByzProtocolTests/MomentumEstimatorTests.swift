import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// Compares each form of momentum with its recursion in Double, on random gradients.
@Suite struct MomentumEstimatorTests {
  private func training(_ momentum: Momentum?, clip: Double? = nil, decay: Double = 0) -> TrainingParameters {
    TrainingParameters(
      steps: 10, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: momentum, gradientClip: clip,
      weightDecay: decay)
  }

  private func written(_ form: Momentum.Form, _ beta: Double, _ gradients: [[Double]]) -> [[Double]] {
    var m = gradients[0].map { _ in 0.0 }
    return gradients.map { g in
      switch form {
      case .dampened, .adam, .yogi:
        m = zip(m, g).map { beta * $0 + (1 - beta) * $1 }
        return m
      case .classical:
        m = zip(m, g).map { beta * $0 + $1 }
        return m
      case .nesterov:
        m = zip(m, g).map { beta * $0 + $1 }
        return zip(m, g).map { $1 + beta * $0 }
      }
    }
  }

  private func drawnGradients() -> [[Float]] {
    var generator = SeededGenerator(seed: 3)
    return (0..<50).map { _ in (0..<3).map { _ in generator.normal() } }
  }

  @Test(arguments: Momentum.Form.allCases.filter { !$0.isAdaptive }, [0, 0.5, 0.9])
  func workersFollowTheRecursion(form: Momentum.Form, beta: Double) {
    let gradients = drawnGradients()
    let expected = written(form, beta, gradients.map { $0.map(Double.init) })
    var estimator = MomentumEstimator(training(Momentum(coefficient: beta, form: form)))
    for (gradient, expected) in zip(gradients, expected) {
      let result = estimator.update(gradient: Vector(gradient), at: Vector([0, 0, 0]))
      for index in 0..<3 { #expect(abs(Double(result[index]) - expected[index]) < 1e-5, "\(form), beta = \(beta)") }
    }
  }

  /// The sum of 0 and -0 is 0, and servers that sign vectors compare bits.
  @Test(arguments: Momentum.Form.allCases.filter { !$0.isAdaptive })
  func zerosThatComeFirstCount(form: Momentum.Form) {
    var estimator = MomentumEstimator(training(Momentum(coefficient: 0.5, form: form), clip: 2))
    let zeros = Vector([0, 0])
    for _ in 0..<3 { #expect(estimator.update(gradient: zeros, at: zeros) == zeros) }
    #expect(estimator.state == zeros)
    #expect(estimator.update(gradient: Vector([-0.0, 1]), at: zeros)[0].sign == .plus)
  }

  @Test func statisticsAreSentAsTheyAre() {
    let training = training(Momentum(coefficient: 0.9, form: .classical), clip: 1, decay: 0.1)
    var alone = MomentumEstimator(training)
    var estimator = MomentumEstimator(training, statistics: 2)
    for gradient in drawnGradients() {
      let momentum = alone.update(gradient: Vector(gradient), at: Vector([1, 2, 3]))
      let sent = estimator.update(gradient: Vector(gradient + [100, -7]), at: Vector([1, 2, 3, 50, 60]))
      #expect(sent == Vector(momentum.elements + [100, -7]))
    }
  }

  @Test func workersSendPlainGradientsWithoutMomentumOrWithTheServers() {
    for momentum in [nil, Momentum(coefficient: 0.9, form: .dampened, at: .server)] {
      var estimator = MomentumEstimator(training(momentum))
      for gradient in drawnGradients() {
        #expect(estimator.update(gradient: Vector(gradient), at: Vector([0, 0, 0])) == Vector(gradient))
      }
    }
  }

  /// A server with a single worker uses that worker's vector as the aggregate.
  @Test(arguments: Momentum.Form.allCases.filter { !$0.isAdaptive }, [0, 0.9])
  func serversFollowTheRecursion(form: Momentum.Form, beta: Double) throws {
    let gradients = Array(drawnGradients().prefix(9))
    let expected = written(form, beta, gradients.map { $0.map(Double.init) })
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (1, 0)),
      training: training(Momentum(coefficient: beta, form: form, at: .server)), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 3)
    var server = ServerMachine(0, configuration, model: Vector([0, 0, 0]))
    _ = server.handle(.start, at: .zero)
    var model = [0.0, 0.0, 0.0]
    for (step, gradient) in gradients.enumerated() {
      _ = server.handle(.received(.vector(.momentum, step: step, Vector(gradient)), from: .worker(0)), at: .zero)
      model = zip(model, expected[step]).map { $0 - $1 }
      #expect(server.step == step + 1)
      for index in 0..<3 {
        #expect(abs(Double(server.model[index]) - model[index]) < 1e-4, "\(form), beta = \(beta), step \(step)")
      }
    }
  }

  /// A stopped server writes its last checkpoints again, over those saved before.
  @Test func serversKeepTheMomentumOfEachCheckpoint() {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (1, 0)),
      training: training(Momentum(coefficient: 0.9, form: .dampened, at: .server)),
      settings: ProtocolSettings(checkpointEvery: 1), rule: MinimumDiameterAveraging(), dimension: 1)
    var server = ServerMachine(0, configuration, model: Vector([0]))
    _ = server.handle(.start, at: .zero)
    var saved: [Int: Vector] = [:]
    for step in 0..<4 {
      let momentum = Message.vector(.momentum, step: step, Vector([1]))
      for case .save(let checkpoint) in server.handle(.received(momentum, from: .worker(0)), at: .zero) {
        saved[checkpoint.step] = checkpoint.momentum
      }
    }
    #expect(server.checkpoints.map(\.step).sorted() == [2, 3, 4])
    for checkpoint in server.checkpoints {
      #expect(checkpoint.momentum != nil && checkpoint.momentum == saved[checkpoint.step])
    }
  }

  /// The server takes the median of each statistic. Learning rate and rule apply only to the other parameters.
  @Test func serversTakeTheMedianOfStatistics() {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (3, 1)), training: training(nil), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 2, statistics: 1)
    var server = ServerMachine(0, configuration, model: Vector([0, 5]))
    _ = server.handle(.start, at: .zero)
    for (worker, statistic) in [Float(10), 1e30, 20].enumerated() {
      _ = server.handle(
        .received(.vector(.momentum, step: 0, Vector([2, statistic])), from: .worker(worker)), at: .zero)
    }
    #expect(server.step == 1 && server.model == Vector([-2, 20]))
  }

  @Test func serversThatTrustAllWorkersAverageStatistics() {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (3, 0)), training: training(nil), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 2, statistics: 1)
    var server = ServerMachine(0, configuration, model: Vector([0, 5]))
    _ = server.handle(.start, at: .zero)
    for (worker, statistic) in [Float(0), 0, 30].enumerated() {
      _ = server.handle(
        .received(.vector(.momentum, step: 0, Vector([2, statistic])), from: .worker(worker)), at: .zero)
    }
    #expect(server.model == Vector([-2, 10]))
  }

  @Test func decaysThenClips() {
    var estimator = MomentumEstimator(training(nil, clip: 1, decay: 0.5))
    // (0 + 0.5 * 6, 0 + 0.5 * 8) = (3, 4) has norm 5.
    let result = estimator.update(gradient: Vector([0, 0]), at: Vector([6, 8]))
    #expect(abs(result[0] - 0.6) < 1e-6 && abs(result[1] - 0.8) < 1e-6)
    // Short gradients are not changed.
    #expect(estimator.update(gradient: Vector([0.25, 0]), at: Vector([0, 0])).elements == [0.25, 0])
  }
}
