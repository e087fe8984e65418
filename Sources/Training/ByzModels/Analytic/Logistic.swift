import ByzNumerics
import ByzProtocol

/// Labelled examples of a logistic problem. Each depends only on its index and the seed.
struct LogisticExamples: Sendable {
  enum Split: UInt64 { case training, test }

  /// One of so many labels is flipped.
  static let labelsPerFlipped = 20

  let dimension: Int
  /// Row-major: a row of `dimension` inputs for each example.
  let inputs: [Float]
  /// 1 or -1.
  let labels: [Double]

  var count: Int { labels.count }
}

extension LogisticExamples {
  init(_ split: Split, at indices: some Collection<Int>, dimension: Int, seed: UInt64) {
    var solution = SeededGenerator(seed: seed, path: [RandomPurpose.solution])
    let weights = (0..<dimension).map { _ in Double(solution.normal()) }
    var inputs: [Float] = []
    inputs.reserveCapacity(indices.count * dimension)
    let labels = indices.map { index in
      var generator = SeededGenerator(seed: seed, path: [RandomPurpose.example, split.rawValue, UInt64(index)])
      var product = 0.0
      for weight in weights {
        inputs.append(generator.normal())
        product += weight * Double(inputs[inputs.count - 1])
      }
      let isFlipped = generator.index(below: Self.labelsPerFlipped) == 0
      return (product < 0) != isFlipped ? -1.0 : 1.0
    }
    self.init(dimension: dimension, inputs: inputs, labels: labels)
  }

  var flipped: LogisticExamples { LogisticExamples(dimension: dimension, inputs: inputs, labels: labels.map { -$0 }) }

  /// The label of example `index` times the product of its inputs and `parameters`. Positive for a correct
  /// classification.
  func margin(of index: Int, at parameters: Vector) -> Double {
    precondition(
      parameters.count == dimension, "the problem has \(dimension) parameters, not \(parameters.count)")
    return parameters.withUnsafeBufferPointer { parameters in
      inputs.withUnsafeBufferPointer { inputs in
        var product = 0.0
        for element in 0..<dimension {
          product += Double(parameters[element]) * Double(inputs[index * dimension + element])
        }
        return labels[index] * product
      }
    }
  }

  /// The gradient of the mean of log(1 + exp(-margin)) over the examples at `indices`, and that mean.
  func gradient(at parameters: Vector, on indices: [Int]) -> GradientSample {
    var sums = [Double](repeating: 0, count: dimension)
    var loss = 0.0
    for index in indices {
      let margin = margin(of: index, at: parameters)
      loss += ElementaryFunctions.softplus(-margin)
      // The derivative of the loss with respect to the product; 0 for an infinite exponential.
      let slope = -labels[index] / (1 + ElementaryFunctions.exp(margin))
      for element in 0..<dimension { sums[element] += slope * Double(inputs[index * dimension + element]) }
    }
    let count = Double(indices.count)
    return GradientSample(gradient: Vector(sums.lazy.map { Float($0 / count) }), loss: loss / count)
  }
}

struct LogisticGradientSource: GradientSource, Sendable {
  let share: LogisticExamples
  let sampler: BatchSampler

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
    let examples = poison == .flippedLabels ? share.flipped : share
    return examples.gradient(
      at: parameters, on: sampler.indices(below: share.count, step: step, draw: draw, work: work))
  }
}

struct LogisticEvaluator: Evaluator, Sendable {
  let examples: LogisticExamples

  func evaluate(_ parameters: Vector) -> Evaluation {
    let margins = (0..<examples.count).map { examples.margin(of: $0, at: parameters) }
    let loss = margins.reduce(0) { $0 + ElementaryFunctions.softplus(-$1) }
    return Evaluation(
      accuracy: Double(margins.count { $0 > 0 }) / Double(examples.count), loss: loss / Double(examples.count))
  }
}
