import ByzNumerics

/// A classifier: linear layers with a ReLU after each but the last, and softmax with cross-entropy as the loss.
///
/// It has shapes and no parameters, so one object serves all parameters. It uses one thread, since the nodes of a host
/// share its cores.
struct Perceptron: Sendable {
  let dimension: Int
  let classes: Int
  private let layers: [Layer]

  /// A model with these numbers of inputs, hidden units of each layer, and classes. At least two widths, each at least
  /// 1.
  init(layerWidths: [Int]) {
    var offset = 0
    layers = zip(layerWidths, layerWidths.dropFirst()).map { inputs, outputs in
      defer { offset += (inputs + 1) * outputs }
      return Layer(offset: offset, inputs: inputs, outputs: outputs)
    }
    dimension = offset
    classes = layerWidths[layerWidths.count - 1]
  }

  init(_ architecture: Architecture) { self.init(layerWidths: architecture.layerWidths) }

  /// The gradient of the mean loss over `batch`, with this loss.
  ///
  /// Equal arguments give equal bits with the same processor and version of oneDNN.
  ///
  /// - Parameters:
  ///   - parameters: d floats. For each layer: the weight, with a row for each output, then the bias.
  ///   - batch: at least one example, with the model's number of inputs and valid labels.
  func gradient(at parameters: Vector, on batch: ImageBatch) -> GradientSample {
    var loss = 0.0
    let gradient = Vector(uninitialized: dimension) { gradient in
      withValues(at: parameters, on: batch) { parameters, values, scratch in
        // The gradient with respect to the outputs of each layer, from the last to the first.
        var slopes = values[layers.count]
        loss = replaceByGradient(slopes, of: batch)
        for (index, layer) in layers.enumerated().reversed() {
          let inputs = values[index]
          layer.weight(in: gradient.baseAddress!).setProduct(slopes.transposed, inputs)
          slopes.sumRows(into: layer.bias(in: gradient.baseAddress!))
          guard index > 0 else { break }
          let before = Matrix(scratch, rows: batch.count, columns: layer.inputs)
          before.setProduct(slopes, layer.weight(in: parameters))
          // The gradient overwrites the inputs, which are no longer needed. It is 0 where the ReLU returned 0.
          for index in 0..<inputs.count {
            let input = inputs.elements[index]
            inputs.elements[index] = input > 0 ? before.elements[index] : input
          }
          slopes = inputs
        }
      }
    }
    return GradientSample(gradient: gradient, loss: loss)
  }

  /// The class of each example according to the model, nil if its outputs are NaN, and the sum of the losses.
  func score(_ parameters: Vector, on batch: ImageBatch) -> (predictions: [Int?], lossSum: Double) {
    withValues(at: parameters, on: batch) { _, values, _ in
      var predictions = [Int?]()
      var lossSum = 0.0
      for (row, label) in batch.labels.enumerated() {
        let outputs = values[layers.count].row(row)
        let softmax = Softmax(outputs)
        lossSum += softmax.loss(of: outputs[label])
        // Of several largest outputs, the first one counts.
        predictions.append(outputs.firstIndex(of: softmax.largest))
      }
      return (predictions, lossSum)
    }
  }

  /// The outputs for each example.
  func logits(at parameters: Vector, on batch: ImageBatch) -> [[Float]] {
    withValues(at: parameters, on: batch) { _, values, _ in
      batch.labels.indices.map { Array(values[layers.count].row($0)) }
    }
  }

  /// The loss of each example.
  func losses(at parameters: Vector, on batch: ImageBatch) -> [Double] {
    withValues(at: parameters, on: batch) { _, values, _ in
      batch.labels.enumerated().map { row, label in
        let outputs = values[layers.count].row(row)
        return Softmax(outputs).loss(of: outputs[label])
      }
    }
  }

  /// Calls `body` with the parameters, the inputs of each layer followed by the last outputs, and scratch memory for
  /// the widest layer.
  private func withValues<Result>(
    at parameters: Vector, on batch: ImageBatch,
    _ body: (UnsafeMutablePointer<Float>, [Matrix], UnsafeMutablePointer<Float>) -> Result
  ) -> Result {
    precondition(
      parameters.count == dimension && batch.width == layers[0].inputs && batch.count > 0
        && batch.labels.allSatisfy { 0..<classes ~= $0 },
      "the model does not accept \(parameters.count) parameters and \(batch.count) examples of \(batch.width) inputs")
    let widths = layers.map(\.outputs)
    let size = batch.count * (widths.reduce(0, +) + widths.max()!)
    return parameters.withUnsafeBufferPointer { elements in
      batch.inputs.withUnsafeBufferPointer { inputs in
        withUnsafeTemporaryAllocation(of: Float.self, capacity: size) { memory in
          let elements = UnsafeMutablePointer(mutating: elements.baseAddress!)
          var values = [
            Matrix(UnsafeMutablePointer(mutating: inputs.baseAddress!), rows: batch.count, columns: batch.width)
          ]
          var free = memory.baseAddress!
          for (index, layer) in layers.enumerated() {
            let outputs = Matrix(free, rows: batch.count, columns: layer.outputs)
            if batch.count < Self.minPackedRows {
              outputs.setProduct(values[index], layer.weight(in: elements).transposed)
            } else {
              PackedWeights.weight(of: layer, in: parameters).withUnsafeBufferPointer { weight in
                let weight = UnsafeMutablePointer(mutating: weight.baseAddress!)
                outputs.setProduct(values[index], Matrix(weight, rows: layer.inputs, columns: layer.outputs))
              }
            }
            outputs.add(layer.bias(in: elements), rectifying: index + 1 < layers.count)
            values.append(outputs)
            free += outputs.count
          }
          return body(elements, values, free)
        }
      }
    }
  }

  /// From this number of rows on, oneDNN with AVX-512 takes longer to reorder a transposed right factor than to
  /// multiply. Other processors show no difference.
  private static let minPackedRows = 16

  /// Smaller derivatives of the loss become 0. They do not change any parameter, but their products are subnormal
  /// numbers, which processors handle a hundred times slower. A confident model has many of them.
  private static let minSlope: Float = 1e-30

  /// Replaces `outputs` by the gradient of the mean loss, (softmax - [label]) / count, and returns this loss.
  private func replaceByGradient(_ outputs: Matrix, of batch: ImageBatch) -> Double {
    let count = Double(batch.count)
    var loss = 0.0
    for (index, label) in batch.labels.enumerated() {
      let row = outputs.row(index)
      if batch.objective == .crossEntropy {
        for (output, offset) in batch.scoreOffsets.enumerated() { row[output] += offset }
      }
      var softmax = Softmax(row)
      loss += softmax.loss(of: row[label])
      var sign = 1.0
      if case .margin(let negated) = batch.objective {
        if index >= batch.count - negated { sign = -1 }
        row[label] = -.greatestFiniteMagnitude
        softmax = Softmax(row)
      }
      for output in row.indices {
        let slope = Float(sign * (softmax.probability(of: row[output]) - (output == label ? 1 : 0)) / count)
        row[output] = abs(slope) < Self.minSlope ? 0 : slope
      }
    }
    return loss / count
  }
}

/// The position of a layer's weight and bias in the parameters and in a gradient.
struct Layer: Hashable, Sendable {
  let offset, inputs, outputs: Int

  func weight(in vector: UnsafeMutablePointer<Float>) -> Matrix {
    Matrix(vector + offset, rows: outputs, columns: inputs)
  }

  func bias(in vector: UnsafeMutablePointer<Float>) -> UnsafeMutablePointer<Float> {
    vector + offset + outputs * inputs
  }
}
