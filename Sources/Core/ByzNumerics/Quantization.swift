import CKernels

/// The format of a vector with 8 or 4 bits for each element: blocks of 128 integers with a common scale, followed by
/// the elements that stay floats. `byz_quantize` defines the bytes.
///
/// With 4 bits, one large element would round all others of its block to zero. So the block is rotated first, by random
/// signs and a Hadamard transform (Suresh et al., "Distributed Mean Estimation with Limited Communication", ICML 2017).
///
/// Rounding is to the nearest, and is stateless. Error feedback and stochastic rounding would send small coordinates
/// in bursts, which robust rules remove as outliers.
package struct Quantization: Hashable, Sendable {
  let bits: Int32
  /// The training step, which seeds the random signs of the rotation.
  let step: UInt64
  /// How many of the last elements stay floats.
  var exactCount: Int

  package static let blockLength = Int(byz_quantized_block)

  /// - Parameter bits: 8 or 4.
  package init(bits: Int, step: Int, exactCount: Int = 0) {
    precondition(bits == 8 || bits == 4, "there is no format with \(bits) bits")
    self.bits = Int32(bits)
    self.step = UInt64(truncatingIfNeeded: step)
    self.exactCount = exactCount
  }

  /// The size in bytes of a vector with `count` elements.
  package func byteCount(elements count: Int) -> Int { blockBytes(elements: count) + 4 * exactCount }

  fileprivate func blockBytes(elements count: Int) -> Int {
    (count - exactCount + Self.blockLength - 1) / Self.blockLength * byz_block_bytes(bits)
  }
}

extension Vector {
  /// This vector in `format`, or as floats if that is nil. A block becomes NaNs if an element of it is not finite, or
  /// too large for a scale of 2^100.
  ///
  /// - Precondition: the vector has at least the exact elements of `format`.
  package func quantized(as format: Quantization?) -> Vector {
    guard let format else { return decoded }
    if format == quantization { return self }
    let length = count - format.exactCount
    let (memory, owner) = Self.allocate(format.byteCount(elements: count))
    decoded.withUnsafeBufferPointer { elements in
      byz_quantize(byz_best_instructions(), format.bits, format.step, elements.baseAddress, length, memory)
      UnsafeMutableRawBufferPointer(start: memory + format.blockBytes(elements: count), count: 4 * format.exactCount)
        .copyMemory(from: UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: elements[length...])))
    }
    return Vector(at: memory, count: count, quantization: format, owner: owner)
  }

  /// This vector, or if it is quantized, a copy as floats.
  package var decoded: Vector { quantization == nil ? self : decoding(0..<count) }

  /// A copy of the elements in `range`, as floats.
  package func decoding(_ range: Range<Int>) -> Vector {
    Vector(uninitialized: range.count) { if let target = $0.baseAddress { decode(range, to: target) } }
  }

  /// Writes the elements in `range` to `target`.
  package func decode(_ range: Range<Int>, to target: UnsafeMutablePointer<Float>) {
    let length = count - (quantization?.exactCount ?? count)
    let rounded = range.clamped(to: 0..<length)
    let exact = range.clamped(to: length..<count)
    if let format = quantization {
      byz_dequantize(byz_best_instructions(), format.bits, format.step, base, rounded.lowerBound, rounded.count, target)
    }
    UnsafeMutableRawPointer(target + rounded.count)
      .copyMemory(from: base + storedBytes.count - 4 * (count - exact.lowerBound), byteCount: 4 * exact.count)
  }

  /// `isFinite` of a quantized vector, without decoding it.
  func isFinite(as format: Quantization) -> Bool {
    stride(from: 0, to: format.blockBytes(elements: count), by: byz_block_bytes(format.bits))
      .allSatisfy { byz_block_scale(base + $0).isFinite } && decoding(count - format.exactCount..<count).isFinite
  }
}

/// Calls `body` with a pointer to the elements in `range` of each vector. The pointers are not nil.
///
/// Quantized vectors are decoded for the call, so `range` should fit into a cache.
///
/// - Parameter range: nil for all elements.
package func withElements<Result>(
  of vectors: [Vector], in range: Range<Int>? = nil, _ body: ([UnsafePointer<Float>?]) -> Result
) -> Result {
  var decoded: [Vector] = []
  let rows = vectors.map { vector -> UnsafePointer<Float>? in
    let range = range ?? 0..<vector.count
    if vector.quantization == nil { return vector.base.assumingMemoryBound(to: Float.self) + range.lowerBound }
    let part = vector.decoding(range)
    decoded.append(part)
    return part.base.assumingMemoryBound(to: Float.self)
  }
  return withExtendedLifetime((vectors, decoded)) { body(rows) }
}
