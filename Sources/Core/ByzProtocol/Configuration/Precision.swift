import ByzNumerics
import ByzSchema

/// The format of momentums and of increments, the changes of a server's model in one step. Models are never rounded.
package enum Precision: String, CaseIterable, Sendable {
  case float32, int8, int4, int2

  /// The bits of an element, without the scale of its block.
  package var bits: Int {
    switch self {
    case .float32: 32
    case .int8: 8
    case .int4: 4
    case .int2: 2
    }
  }

  /// How many quantized vectors are about as large as a model.
  package var vectorsPerModel: Int { 32 / bits }

  /// Smaller tensors stay floats. They save few bytes, and often mix scales, as the coefficients of a regression do.
  package static let minRoundedElements = 1024

  /// The format of vectors that begin with `tensors`, in step 0; nil for floats.
  func quantization(of tensors: [ParameterShape]) -> Quantization? {
    guard self != .float32 else { return nil }
    var rounded: [Range<Int>] = []
    var start = 0
    for tensor in tensors {
      if tensor.count >= Self.minRoundedElements { rounded.append(start..<start + tensor.count) }
      start += tensor.count
    }
    return Quantization(bits: bits, step: 0, rounding: rounded)
  }
}

extension ProtocolConfiguration {
  /// Whether momentums are quantized, and models travel as increments.
  package var isQuantized: Bool { training.precision != .float32 }

  /// The format of the increment of `step`; nil for floats. Statistics stay floats, since rounding
  /// would undo the small changes of running means and counters.
  package func quantization(at step: Int) -> Quantization? {
    var format = firstQuantization
    format?.step = step
    return format
  }

  /// The format in which a vector of `kind` travels; nil for floats. A momentum's weight stays a float, too.
  package func quantization(of kind: VectorKind, at step: Int) -> Quantization? {
    kind == .momentum ? quantization(at: step) : nil
  }

  /// The vector in which a `momentum` of d elements travels.
  package func encoding(_ momentum: Vector, weight: Float, at step: Int) -> Vector {
    let whole = isWeighted ? momentum.joined(with: Vector([weight])) : momentum
    return whole.quantized(as: quantization(of: .momentum, at: step))
  }

  /// The weight in a result of `encoding`.
  package func weight(in momentum: Vector) -> Float { isWeighted ? momentum.suffix(1)[0] : 1 }

  /// The size of a momentum, in bytes.
  package var momentumBytes: Int { incrementBytes + (isWeighted ? 4 : 0) }

  /// The size of an increment, or in a run without them that of a model.
  package var incrementBytes: Int { quantization(at: 0)?.byteCount(elements: dimension) ?? 4 * dimension }

  /// The maximum number of increments that are together smaller than a large model. A worker that needs more gets the
  /// model.
  package var maxIncrementsInReply: Int { training.precision.vectorsPerModel - 1 }

  /// How many increments a node keeps of one server: enough for the longest reply for each of the last R steps.
  package var retainedIncrements: Int { isQuantized ? maxIncrementsInReply + settings.retainedSteps - 1 : 0 }

  /// The request of a worker that has the model of `step`, and sends no momentum that would ask for the next.
  package func requestForModel(after step: Int) -> Message {
    isQuantized ? .incrementRequest(step: step + 1, base: step) : .request(.model, step: step + 1)
  }

  /// Applies `increment` to `model`: adds its trained parameters, and replaces the statistics. Servers and workers both
  /// call this, so their results are bit-identical.
  package func applying(_ increment: Vector, to model: Vector) -> Vector {
    Vector(uninitialized: dimension) { result in
      guard let target = result.baseAddress else { return }
      increment.decode(trained.count..<dimension, to: target + trained.count)
      withElements(of: [model]) { rows in
        guard let model = rows[0] else { return }
        // A piece stays in the CPU cache between its decoding and the sum.
        let length = 4096
        for start in stride(from: 0, to: trained.count, by: length) {
          let piece = start..<min(start + length, trained.count)
          increment.decode(piece, to: target + start)
          // Adding 0 would turn -0 into 0, and so change the bits of a tensor that no worker trains.
          for index in piece {
            let old = model[index]
            let change = target[index]
            target[index] = change == 0 ? old : change + old
          }
        }
      }
    }
  }
}

extension FieldDeclaration<TrainingParameters> {
  static var precision: Self {
    Self(
      "precision", \.precision, .choice(), scope: .shared, hasFixedDefault: false,
      "The number format of momentums, and of the changes by which servers update their models. `int8` sends about a "
        + "quarter of the bytes of `float32`, `int4` an eighth, and `int2` a fifteenth. These three need the protocol "
        + "`agreed`, and round no tensor with fewer than \(Precision.minRoundedElements) numbers. Default: `int8`, but "
        + "`float32` with another protocol, with the rule `fedavg`, for a Flower app with `average`, or if the model "
        + "has only such small tensors.")
  }
}
