import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzText
import ByzTopology
import Foundation
import Testing

@testable import ByzNode

/// Several gradients per step, compared with the same calculation in f64.
@Suite struct LocalStepsTests {
  /// g = A x + b(step), with a statistic that counts the gradients, behind x.
  private struct Line: GradientSource {
    func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
      GradientSample(
        gradient: Vector([2 * parameters[0] + Float(step), parameters[1] - Float(draw), parameters[2] + 1]),
        loss: Double(step))
    }
  }

  private func training(_ text: String) throws -> TrainingParameters {
    try Examples.read(
      """
      model: {analytic: quadratic}
      training: {\(text)}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """
    ).training
  }

  @Test(arguments: [nil, 0.25]) func theMeanOfAllGradients(localRate: Double?) throws {
    let training = try training(
      "steps: 9, local_steps: 4, learning_rate: {initial: 0.1, decay_steps: 8}, weight_decay: 0.5, gradient_clip: 20, "
        + "local_learning_rate: \(localRate.map { "\($0)" } ?? "null")")
    let sample = try LocalSteps(source: Line(), training: training, statistics: 1)
      .gradient(at: Vector([1, -2, 7]), step: 2, draw: 3)
    // After eight gradients, the learning rate is halved.
    let rate = localRate ?? 0.05
    var x = [1.0, -2.0]
    var sum = [0.0, 0.0]
    for step in 8..<12 {
      var gradient = [2 * x[0] + Double(step) + 0.5 * x[0], x[1] - 3 + 0.5 * x[1]]
      let norm = (gradient[0] * gradient[0] + gradient[1] * gradient[1]).squareRoot()
      gradient = gradient.map { $0 * min(1, 20 / norm) }
      for index in 0..<2 {
        sum[index] += gradient[index] / 4
        x[index] -= rate * gradient[index]
      }
    }
    #expect(abs(Double(sample.gradient[0]) - sum[0]) < 1e-5 && abs(Double(sample.gradient[1]) - sum[1]) < 1e-5)
    #expect(sample.gradient[2] == 11 && sample.loss == 9.5)
  }

  /// A source with some gradients that are not finite.
  private struct Patchy: GradientSource {
    let lost: Set<Int>

    func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
      let sample = Line().gradient(at: parameters, step: step, draw: draw, poison: poison, work: work)
      return lost.contains(step) ? GradientSample(gradient: Vector([.nan, 1, 1]), loss: .nan) : sample
    }
  }

  /// The worker skips gradients that are not finite.
  @Test func oneBadExampleDoesNotSpoilTheOthers() throws {
    let training = try training("steps: 9, local_steps: 4, learning_rate: 0.5, gradient_clip: null, weight_decay: 0")
    func sample(_ lost: Set<Int>) throws -> GradientSample {
      try LocalSteps(source: Patchy(lost: lost), training: training, statistics: 1)
        .gradient(at: Vector([0, 8, 7]), step: 0, draw: 0)
    }
    // The second coordinate is halved by each gradient.
    #expect(try sample([]).gradient[1] == (8 + 4 + 2 + 1) / 4)
    for lost in [1, 3] {
      let sample = try sample([lost])
      #expect(sample.gradient[1] == (8 + 4 + 2) / 4 && sample.gradient[2] == 10 && sample.loss.isNaN)
    }
    #expect(try !sample([0, 1, 2, 3]).gradient.isFinite)
  }

  /// Servers use the sum of all gradients, without applying decay and clipping again.
  @Test func serversGoFurther() throws {
    let training = try training(
      "steps: 9, local_steps: 4, learning_rate: {initial: 0.1, decay_steps: 8}, weight_decay: 0.5, gradient_clip: 1, "
        + "momentum: {at: none}"
    )
    #expect(training.rate(at: 0) == 0.4 && training.rate(at: 2) == 0.2)
    var estimator = MomentumEstimator(
      GradientPlan(training, on: AnalyticProblem.quadratic(dimension: 2, noise: 0)).machineTraining)
    #expect(estimator.update(gradient: Vector([30, 40]), at: Vector([1, 1])) == Vector([30, 40]))
  }

  /// Servers apply the updates of the program's optimizer at their own rate, which cools down over the last 4 steps.
  @Test func customOptimizers() throws {
    func topology(_ training: String) throws -> Topology {
      try Examples.read(
        """
        model: {python: own.py, loss: l, optimizer: own, tensors: {w: [2, 3]}, statistics: {m: [4]}}
        training: {steps: 9, local_steps: 4, server_learning_rate: 0.1\(training)}
        servers: {count: 5, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        """)
    }
    let topology = try topology("")
    let configuration = topology.protocolConfiguration
    #expect(configuration.training.rate(at: 5) == 0.1)
    #expect(configuration.training.rate(at: 7) == 0.05)
    #expect(configuration.training.gradientClip == nil)
    let run = WorkloadRun(of: .worker(0), in: topology)
    #expect(run.localSteps == 4 && run.steps == 9)
    #expect(configuration.dimension == 10 && configuration.statistics == 4)
    #expect(try topology.described() == topology && topology.yaml.contains("optimizer: own"))
    #expect(try Topology(yaml: topology.yaml, file: "/a/b.yaml") == topology)
    // No program is started, since it does not exist.
    let error = #expect(throws: TopologyError.self) { try self.filtered(topology) }
    #expect(error?.description.contains("with its own optimizer does not use") == true)
  }

  /// Other models compute one gradient per call: 3 in each of 5 steps, with a checkpoint after every second step.
  @Test func gradientsAreAskedForOneByOne() throws {
    let topology = try Examples.read(
      """
      model: {analytic: quadratic}
      training: {steps: 5, local_steps: 3}
      checkpoint: {every: 2}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """)
    let run = WorkloadRun(of: .worker(0), in: topology, keepingIn: "/state")
    #expect(run.localSteps == 1 && run.steps == 15 && run.state?.every == 6)
  }

  /// It is permitted, so that one `--set` can disable local steps.
  @Test(arguments: [
    ("local_steps: 2, local_learning_rate: 0.1, warmup_steps: 3", ""),
    ("warmup_steps: 3", ""),
    ("local_learning_rate: 0.1", "training.local_learning_rate"),
  ]) func ratesWithoutAnEffectAreNamed(training: String, names: String) throws {
    let topology = try Examples.read(
      """
      model: {analytic: quadratic}
      training: {\(training)}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """)
    let warnings = topology.warnings.filter { $0.contains(" no effect: ") }
    #expect(
      names.isEmpty ? warnings.isEmpty : warnings.count == 1 && warnings[0].hasPrefix("\(names) ha"), "\(warnings)")
  }

  private func filtered(_ topology: Topology) throws {
    _ = try Topology(yaml: topology.yaml, file: "/a/b.yaml", overriding: ["protocol=synchronous"]).described()
  }
}

extension Topology {
  fileprivate func described() throws -> Topology { try described(by: model.described(seed: seed)) }
}
