import ByzProtocol

/// Which of a long series of steps, gathers or evaluations a node's permanent files keep: the first 4,096, and 2,048
/// more with each doubling.
///
/// | numbers         | kept         |
/// | --------------- | ------------ |
/// | below 4,096     | all          |
/// | 4,096 to 8,191  | every second |
/// | 8,192 to 16,383 | every fourth |
///
/// Thus these files are never rewritten, and at any time they have at least 2,048 evenly spaced points of the whole
/// run.
package enum Thinning {
  private static let bits = 12

  private static func doublings(upTo number: Int) -> Int { max(0, Int.bitWidth - number.leadingZeroBitCount - bits) }

  /// The distance between the kept numbers around `number`.
  package static func stride(at number: Int) -> Int { 1 << doublings(upTo: number) }

  package static func keeps(_ number: Int) -> Bool { number.isMultiple(of: stride(at: number)) }

  /// How many of the numbers from 1 to `number` are kept: 40,678 of a billion.
  package static func count(upTo number: Int) -> Int {
    doublings(upTo: number) << (bits - 1) + number / stride(at: number)
  }
}

extension TrainingParameters {
  /// Whether a node's permanent files keep the evaluation of `step`.
  package func keepsEvaluation(of step: Int) -> Bool { step == steps || Thinning.keeps(step / evaluateEvery) }
}
