import ByzModels
import ByzNumerics
import ByzSystem

extension TrainableModel {
  /// Compares the gradient with finite differences of the loss, and throws if they disagree.
  ///
  /// A wrong gradient often still lowers the loss, so call this in a test of your model. It checks up to 32 evenly
  /// spaced elements of each tensor, and the one with the largest derivative. It needs a few examples, and two to four
  /// gradients for each element. Errors below a thousandth of the loss can stay hidden in its rounding.
  ///
  /// - Parameters:
  ///   - examples: The batch, with at least one example.
  ///   - parameters: Where to check; by default, at the initial parameters of seed 1. Avoid zeros, which hide many
  ///     errors.
  ///   - tolerance: The largest difference, as a share of the derivative.
  /// - Throws: ``TrainingError``, which names the first wrong element and both values, or an error of the model.
  public func checkGradient(on examples: [Example], at parameters: [Float]? = nil, tolerance: Double = 0.02)
    throws(TrainingError)
  {
    do {
      try SwiftModel.validate(self)
      let parameters = try parameters ?? initialParameters(seed: 1)
      let count = tensors.dimension
      try require(!examples.isEmpty, "there are no examples")
      try require(parameters.count == count, "there are \(parameters.count) parameters, but the tensors have \(count)")
      let batch = Batch(examples: examples)
      let stated = try gradient(at: parameters, for: batch)
      try require(stated.values.count == count, "the gradient has \(stated.values.count) values, and not \(count)")
      for (tensor, range) in tensors.withRanges {
        let largest = range.max { abs(stated.values[$0]) < abs(stated.values[$1]) }
        let spaced = stride(from: range.lowerBound, to: range.upperBound, by: (range.count + 31) / 32)
        for index in Set(spaced + [largest].compactMap(\.self)).sorted() {
          let value = Double(stated.values[index])
          guard let found = try slope(of: index, at: parameters, for: batch, unless: value, within: tolerance) else {
            continue
          }
          throw Failure(
            description:
              "the derivative by element \(index - range.lowerBound) of '\(tensor.name)' is \(Float(value)), but "
              + "the loss has the slope \(Float(found)) there")
        }
      }
    } catch {
      throw TrainingError(description: "model '\(name)': \(error.inWords)")
    }
  }

  /// The central difference of the loss along one parameter; nil if it is near `expected`.
  private func slope(
    of index: Int, at parameters: [Float], for batch: Batch<Example>, unless expected: Double, within tolerance: Double
  )
    throws -> Double?
  {
    var slope: Double?
    // The long step has less rounding, and the short one is less likely to cross a kink, such as that of a ReLU.
    for share: Float in [1e-2, 1e-3] {
      let points = [1, -1].map { parameters[index] + $0 * share * max(1, abs(parameters[index])) }
      let losses = try points.map { point in
        var moved = parameters
        moved[index] = point
        return try gradient(at: moved, for: batch).loss
      }
      let width = Double(points[0] - points[1])
      let found = (losses[0] - losses[1]) / width
      let rounding = 4 * Double(Float.ulpOfOne) * abs(losses[0]) / width
      if found.isFinite, abs(found - expected) <= tolerance * abs(found) + rounding { return nil }
      slope = found
    }
    return slope
  }
}
