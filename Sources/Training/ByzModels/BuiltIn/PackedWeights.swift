import ByzNumerics
import CKernels
import Synchronization

/// A cache of transposed weights, which oneDNN multiplies faster. In a simulated run with one server, all workers
/// compute at the same parameters.
enum PackedWeights {
  private struct Entry: Sendable {
    let parameters: Vector
    var weights: [Layer: Vector] = [:]
  }

  private static let newest = Mutex<Entry?>(nil)

  /// The weight of `layer` in column-major order.
  static func weight(of layer: Layer, in parameters: Vector) -> Vector {
    let cached = newest.withLock { $0?.parameters === parameters ? $0?.weights[layer] : nil }
    if let cached { return cached }
    // Without the lock, so that threads with different parameters do not wait for each other.
    let weight = Vector(uninitialized: layer.inputs * layer.outputs) { result in
      parameters.withUnsafeBufferPointer { elements in
        let weight = elements.baseAddress.map { $0 + layer.offset }
        byz_transpose(weight, layer.outputs, layer.inputs, result.baseAddress)
      }
    }
    newest.withLock { newest in
      if newest?.parameters !== parameters { newest = Entry(parameters: parameters) }
      newest?.weights[layer] = weight
    }
    return weight
  }
}
