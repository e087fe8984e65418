import ByzNumerics

/// The last tensor of a model that has several dimensions. Attacks assume that it has a row for each output, and that
/// only the outputs' biases follow it.
struct LastMatrix: Sendable {
  /// Its elements in the vector.
  let range: Range<Int>
  let rows: Int

  var columns: Int { range.count / rows }

  /// Nil if none of the trained `tensors` has several dimensions.
  init?(in tensors: [ParameterShape]) {
    guard let index = tensors.lastIndex(where: { $0.shape.count > 1 }) else { return nil }
    let start = tensors[..<index].reduce(0) { $0 + $1.count }
    range = start..<start + tensors[index].count
    rows = tensors[index].shape[0]
  }

  /// For each weight of `model`, 1 if it is above the mean of its column, and otherwise -1. A change that all outputs
  /// share has no effect on a softmax. The weights of a single output are compared with 0.
  func contrasts(in model: Vector) -> Vector {
    var weights = model.part(range).withUnsafeBufferPointer(Array.init)
    var means = [Float](repeating: 0, count: columns)
    for index in weights.indices where rows > 1 { means[index % columns] += weights[index] / Float(rows) }
    for index in weights.indices { weights[index] = weights[index] > means[index % columns] ? 1 : -1 }
    return Vector(weights)
  }

  /// `vector` with `value(output)` for the weights and the bias of each output.
  func replacingOutputs(in vector: Vector, with value: (Int) -> Float) -> Vector {
    let values = (range.lowerBound..<vector.count).map { index in
      value(range ~= index ? (index - range.lowerBound) / columns : index - range.upperBound)
    }
    return vector.replacing(from: range.lowerBound, with: Vector(values))
  }
}
