import ByzNumerics
import ByzProtocol

/// The quadratic problem: loss |theta - theta*|^2 / 2.
enum Quadratic {
  /// theta*.
  static func minimum(dimension: Int, seed: UInt64) -> Vector {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.solution])
    return Vector(uninitialized: dimension) { for index in $0.indices { $0[index] = generator.normal() } }
  }

  static func loss(at parameters: Vector, minimum: Vector) -> Double {
    let distance = parameters.distance(to: minimum)
    return distance * distance / 2
  }
}

/// A worker's gradients: the difference from the minimum, plus noise that depends on (step, draw).
struct QuadraticGradientSource: GradientSource, Sendable {
  let minimum: Vector
  let noise: Double
  let seed: UInt64
  let worker: Int
  let batch: Int

  /// Flipped labels replace the minimum by its negative.
  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
    let minimum = poison == .flippedLabels ? minimum.scaled(by: -1) : minimum
    // Also checks that the number of parameters is that of the problem.
    let loss = Quadratic.loss(at: parameters, minimum: minimum)
    let scale = Float(noise / Double(work?.batch ?? batch).squareRoot())
    if scale == 0 { return GradientSample(gradient: parameters.adding(-1, times: minimum), loss: loss) }
    var generator = SeededGenerator(
      seed: seed, path: [RandomPurpose.gradientNoise, UInt64(worker), UInt64(step), UInt64(draw)])
    let gradient = Vector(uninitialized: minimum.count) { gradient in
      parameters.withUnsafeBufferPointer { parameters in
        minimum.withUnsafeBufferPointer { minimum in
          for index in gradient.indices {
            gradient[index] = parameters[index] - minimum[index] + scale * generator.normal()
          }
        }
      }
    }
    return GradientSample(gradient: gradient, loss: loss)
  }
}

struct QuadraticEvaluator: Evaluator, Sendable {
  let minimum: Vector

  func evaluate(_ parameters: Vector) -> Evaluation {
    Evaluation(loss: Quadratic.loss(at: parameters, minimum: minimum))
  }
}
