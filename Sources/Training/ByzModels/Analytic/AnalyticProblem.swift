import ByzNumerics

/// A problem with a formula for its gradients, without data files. Equal arguments give equal bits on every platform.
package enum AnalyticProblem: Workload {
  /// The loss |theta - theta*|^2 / 2. The elements of theta* are random and approximately normal, of variance 1.
  ///
  /// A stochastic gradient is theta - theta* + `noise` * z / sqrt(batch), with z like theta*. So `noise` is the
  /// standard deviation of each element of one example's gradient.
  case quadratic(dimension: Int, noise: Double)

  /// Binary logistic regression without a bias. The workers share `examples` training examples.
  ///
  /// Inputs are approximately normal. A label, 1 or -1, is the sign of the input's product with random parameters. 5 %
  /// of the labels are flipped, which limits the accuracy.
  case logistic(dimension: Int, examples: Int)

  /// One tensor.
  package var tensors: [ParameterShape] {
    switch self {
    case .quadratic(let d, _): [ParameterShape("theta", [d], fanIn: d)]
    case .logistic(let d, _): [ParameterShape("linear1.weight", [1, d], fanIn: d)]
    }
  }

  /// The source of gradients. A logistic problem must have at least as many examples as the run has workers.
  package func gradientSource(of worker: Int, in run: WorkloadRun) -> any GradientSource {
    switch self {
    case .quadratic(_, let noise):
      QuadraticGradientSource(
        minimum: Quadratic.minimum(dimension: dimension, seed: run.seed), noise: noise, seed: run.seed, worker: worker,
        batch: run.batch)
    case .logistic(_, let examples):
      LogisticGradientSource(
        share: LogisticExamples(
          .training, at: DataPartition.independent(of: examples, among: run.workers, seed: run.seed)[worker],
          dimension: dimension, seed: run.seed),
        sampler: BatchSampler(seed: run.seed, worker: worker, batchSize: run.batch))
    }
  }

  /// The size of a logistic problem's test set.
  package static let testExamples = 1_000

  /// The evaluator: `testExamples` examples that no worker has, or the quadratic's formula, without accuracy.
  package func evaluator(in run: WorkloadRun) -> any Evaluator {
    switch self {
    case .quadratic: QuadraticEvaluator(minimum: Quadratic.minimum(dimension: dimension, seed: run.seed))
    case .logistic:
      LogisticEvaluator(
        examples: LogisticExamples(.test, at: 0..<Self.testExamples, dimension: dimension, seed: run.seed))
    }
  }
}
