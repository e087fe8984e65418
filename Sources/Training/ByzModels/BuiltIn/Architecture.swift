import ByzNumerics

/// A predefined model: linear layers with a ReLU after each but the last, and softmax with cross-entropy as the loss.
///
/// The flat vector of d parameters contains each layer's weight, then its bias.
package enum Architecture: String, CaseIterable, Sendable {
  /// Logistic regression: 784-10, d = 7,850.
  case logistic
  /// A perceptron with a hidden layer: 784-100-10, d = 79,510.
  case mlp

  /// The numbers of inputs, hidden units and classes.
  package var layerWidths: [Int] {
    switch self {
    case .logistic: [784, 10]
    case .mlp: [784, 100, 10]
    }
  }

  /// The parameter tensors, in the order of the flat vector.
  package var parameters: [ParameterShape] {
    zip(layerWidths, layerWidths.dropFirst()).enumerated().flatMap { index, widths in
      let (inputs, outputs) = widths
      return [
        ParameterShape("linear\(index + 1).weight", [outputs, inputs], fanIn: inputs),
        ParameterShape("linear\(index + 1).bias", [outputs], fanIn: inputs),
      ]
    }
  }
}

extension [ParameterShape] {
  /// The total number of elements.
  package var dimension: Int { reduce(0) { $0 + $1.count } }

  /// Describes the tensor with the largest relative difference between two models; nil if they are equal up to
  /// rounding.
  package func difference(between left: Vector, and right: Vector) -> String? {
    var start = 0
    let differences = map { tensor in
      let range = start..<start + tensor.count
      start = range.upperBound
      let left = left.part(range)
      let right = right.part(range)
      return (tensor.name, left.distance(to: right) / Swift.max(left.norm, right.norm, .leastNormalMagnitude))
    }
    guard let (name, share) = differences.max(by: { $0.1 < $1.1 }), share > 1e-3 else { return nil }
    return "\(name) differs by \((100 * share).rounded()) %"
  }

  /// Draws each element uniformly from ±1 / sqrt(fan-in) of its tensor, weights and biases alike, as in PyTorch's
  /// `nn.Linear`.
  ///
  /// Equal seeds give equal bits on every platform, unlike PyTorch's own initialisation.
  package func initialParameters(seed: UInt64) -> Vector {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.initialParameters])
    return Vector(uninitialized: dimension) { elements in
      var index = 0
      for parameter in self {
        let bound = 1 / Float(parameter.fanIn).squareRoot()
        for _ in 0..<parameter.count {
          // 2u - 1 is exact, so only the product is rounded.
          elements[index] = (2 * generator.uniform() - 1) * bound
          index += 1
        }
      }
    }
  }
}
