import ByzNumerics

/// A layer of units with biases that another layer follows: linear, convolutional or a normalisation. Attacks on it
/// assume that a ReLU or a similar function comes after it.
///
/// It is recognised by shapes: a tensor with a row for each unit, and then one with an element for each.
struct HiddenLayer: Equatable, Sendable {
  let units: Int
  /// The number of weights of a unit.
  let inputs: Int
  /// The index of the first weight in the vector. The biases follow the weights.
  let start: Int
  /// The index of the next layer's first weight, which connects unit 0 to that layer's output 0.
  let outgoing: Int

  private var biases: Int { start + units * inputs }

  /// The hidden layers of a model with these trained `tensors`, in order.
  static func all(in tensors: [ParameterShape]) -> [HiddenLayer] {
    let starts = tensors.reduce(into: [0]) { starts, tensor in starts.append(starts[starts.count - 1] + tensor.count) }
    return tensors.indices.dropLast(2).compactMap { index in
      let weight = tensors[index]
      let bias = tensors[index + 1]
      let next = tensors[index + 2]
      // A normalisation after the layer, whose weight has one axis, would cancel a change of the biases.
      guard let units = weight.shape.first, bias.shape == [units], next.shape.count > 1 else { return nil }
      return HiddenLayer(units: units, inputs: weight.count / units, start: starts[index], outgoing: starts[index + 2])
    }
  }

  /// The direction that keeps unit 0 barely inactive, and uses the remaining length to grow its outgoing weight. Honest
  /// workers do not correct that weight, since its gradient is zero while the unit is inactive.
  ///
  /// - Parameter reach: how far the attackers can move the model in one step.
  func preparingUnit(of model: Vector, reach: Double) -> Vector {
    let scale = Float(1 / max(reach, 1e-12))
    let weights = (0..<inputs).map { scale * model[start + $0] }
    // Slightly below zero, so that noise does not switch the unit on.
    let bias = scale * (model[biases] + 0.03)
    let spent = weights.reduce(bias * bias) { $0 + $1 * $1 }
    return direction(count: model.count) { result in
      write(weights, bias: bias, of: 0, to: result)
      result[outgoing] = -max(0, 1 - spent).squareRoot()
    }
  }

  /// The direction that switches unit 0 on.
  func activatingUnit(knowing observed: StepObservation, _ moments: Moments) -> Vector {
    let input = meanInput(in: observed.samples, moments).values
    return direction(count: moments.mean.count) { write(input.map(-), bias: -1, of: 0, to: $0) }
  }

  /// `direction`, changed so that it lowers the weights of dark inputs, such as the background of images. That raises
  /// the input of all units alike, for all examples.
  ///
  /// - Parameter share: an input is dark if its mean is negative, and below this share of the lowest mean.
  func loweringDarkWeights(in direction: Vector, below share: Float, of input: MeanInput) -> Vector {
    let limit = share * input.products.reduce(0, min)
    let dark = input.products.indices.filter { input.products[$0] < limit }
    return Vector(uninitialized: direction.count) { result in
      direction.withUnsafeBufferPointer { _ = result.initialize(fromContentsOf: $0) }
      for unit in 0..<units {
        for index in dark { result[start + unit * inputs + index] = 1 }
      }
    }
  }

  /// `direction`, changed so that it raises the input of all units along the layer's mean `input`.
  func raisingUnits(in direction: Vector, along input: MeanInput) -> Vector {
    let weights = input.values.map(-)
    return Vector(uninitialized: direction.count) { result in
      direction.withUnsafeBufferPointer { _ = result.initialize(fromContentsOf: $0) }
      for unit in 0..<units { write(weights, bias: -1, of: unit, to: result) }
    }
  }

  /// Estimates the layer's mean input from the honest momentums of one step.
  func meanInput(in samples: [Vector], _ moments: Moments) -> MeanInput {
    var products = [Float](repeating: 0, count: inputs)
    var squares = Float(0)
    products.withUnsafeMutableBufferPointer { products in
      for sample in samples {
        sample.withUnsafeBufferPointer { sample in
          for unit in 0..<units {
            // Subtracting the mean removes the weight decay, which does not depend on the inputs.
            let bias = sample[biases + unit] - (samples.count > 1 ? moments.mean[biases + unit] : 0)
            let row = UnsafeBufferPointer(rebasing: sample[(start + unit * inputs)...].prefix(inputs))
            for index in 0..<inputs { products[index] += bias * row[index] }
            squares += bias * bias
          }
        }
      }
    }
    return MeanInput(products: products, squares: squares)
  }

  private func write(_ weights: [Float], bias: Float, of unit: Int, to result: UnsafeMutableBufferPointer<Float>) {
    _ = result[(start + unit * inputs)...].update(fromContentsOf: weights)
    result[biases + unit] = bias
  }

  private func direction(count: Int, writing body: (UnsafeMutableBufferPointer<Float>) -> Void) -> Vector {
    Vector(uninitialized: count) { result in
      result.initialize(repeating: 0)
      body(result)
    }
  }
}

/// An estimate of a layer's mean input that needs no data. The gradient of a unit's weights is the gradient of its bias
/// times the input. So the slope of a linear regression of weight gradients on bias gradients estimates the input.
struct MeanInput: Sendable {
  /// For each input, the sum of the products of the two gradients; empty before the first step.
  var products: [Float] = []
  /// The sum of the squared gradients of the biases.
  var squares: Float = 0

  var values: [Float] { squares > 0 ? products.map { $0 / squares } : products }

  mutating func add(_ step: MeanInput) {
    products = products.isEmpty ? step.products : zip(products, step.products).map(+)
    squares += step.squares
  }
}
