import CKernels

/// The format of a vector whose large tensors have 8, 4 or 2 bits for each element.
///
/// Such a tensor is stored as blocks of 128 integers with a common scale, whose bytes `byz_quantize` defines. Its last
/// block is padded, so that no block spans two tensors, which may differ much in scale. All other elements stay floats,
/// also any that follow the tensors.
///
/// With evenly spaced levels, one large element would round the others of its block to zero, in every step. So 8 bits
/// store the fourth root: an element a thousand times smaller than the largest is still right within a tenth, and none
/// becomes zero. With fewer bits, the block is rotated first, by random signs and a Hadamard transform (Suresh et al.,
/// "Distributed Mean Estimation with Limited Communication", ICML 2017).
///
/// Rounding is stateless. Error feedback and stochastic rounding would send small coordinates in bursts, which robust
/// rules remove as outliers, and which slow Adam down.
package struct Quantization: Equatable, Sendable {
  /// Consecutive elements that are stored alike.
  fileprivate struct Segment: Equatable {
    let elements: Range<Int>
    /// Where its bytes begin.
    let offset: Int
    let isRounded: Bool

    /// Where the float at `index` is stored.
    func offset(ofFloat index: Int) -> Int { offset + 4 * (index - elements.lowerBound) }
  }

  fileprivate let bits: Int32
  /// The training step, which seeds the random signs of the rotation.
  package var step: Int
  /// In order, and without gaps. The last one has floats, and no end.
  fileprivate let segments: [Segment]

  package static let blockLength = Int(byz_quantized_block)

  /// - Parameters:
  ///   - bits: 8, 4 or 2.
  ///   - step: the training step.
  ///   - tensors: the elements of each tensor to round, in ascending order.
  package init(bits: Int, step: Int, rounding tensors: [Range<Int>]) {
    precondition([8, 4, 2].contains(bits), "there is no format with \(bits) bits")
    self.bits = Int32(bits)
    self.step = step
    var segments: [Segment] = []
    var start = 0
    var offset = 0
    for tensor in tensors {
      segments.append(Segment(elements: start..<tensor.lowerBound, offset: offset, isRounded: false))
      offset += 4 * (tensor.lowerBound - start)
      segments.append(Segment(elements: tensor, offset: offset, isRounded: true))
      offset += (tensor.count + Self.blockLength - 1) / Self.blockLength * byz_block_bytes(Int32(bits))
      start = tensor.upperBound
    }
    self.segments = segments + [Segment(elements: start..<Int.max, offset: offset, isRounded: false)]
  }

  /// The minimum length of a vector in this format: the end of its last rounded tensor.
  var minCount: Int { segments[segments.count - 1].elements.lowerBound }

  /// The size in bytes of a vector with `count` elements, which include all rounded ones.
  package func byteCount(elements count: Int) -> Int { segments[segments.count - 1].offset(ofFloat: count) }

  /// The elements of each block.
  package var blocks: [Range<Int>] {
    segments.filter(\.isRounded).map(\.elements).flatMap { tensor in
      stride(from: tensor.lowerBound, to: tensor.upperBound, by: Self.blockLength).map {
        $0..<min($0 + Self.blockLength, tensor.upperBound)
      }
    }
  }

  /// Calls `body` for each segment that overlaps `range`, with the elements that both have.
  fileprivate func forEachSegment(in range: Range<Int>, _ body: (Segment, Range<Int>) -> Void) {
    // Rules decode short ranges, and a model can have hundreds of tensors. So find the first by bisection.
    var first = 0
    var last = segments.count - 1
    while first < last {
      let middle = (first + last) / 2
      if segments[middle].elements.upperBound > range.lowerBound { last = middle } else { first = middle + 1 }
    }
    for segment in segments[first...] {
      guard segment.elements.lowerBound < range.upperBound else { break }
      body(segment, range.clamped(to: segment.elements))
    }
  }
}

extension Vector {
  /// This vector in `format`, or as floats if that is nil. A block becomes NaNs if an element of it is not finite, or
  /// too large for a scale of 2^100.
  ///
  /// - Precondition: the vector has all elements that `format` rounds.
  package func quantized(as format: Quantization?) -> Vector {
    guard let format else { return decoded }
    if format == quantization { return self }
    precondition(count >= format.minCount, "\(count) elements are too few for a format of \(format.minCount)")
    let (memory, owner) = Self.allocate(format.byteCount(elements: count))
    let step = UInt64(truncatingIfNeeded: format.step)
    decoded.withUnsafeBufferPointer { elements in
      format.forEachSegment(in: 0..<count) { segment, range in
        guard let source = elements.baseAddress?.advanced(by: range.lowerBound) else { return }
        if segment.isRounded {
          byz_quantize(byz_best_instructions(), format.bits, step, source, range.count, memory + segment.offset)
        } else {
          (memory + segment.offset).copyMemory(from: source, byteCount: 4 * range.count)
        }
      }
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
    guard let format = quantization else {
      return UnsafeMutableRawPointer(target).copyMemory(from: base + 4 * range.lowerBound, byteCount: 4 * range.count)
    }
    let step = UInt64(truncatingIfNeeded: format.step)
    format.forEachSegment(in: range) { segment, part in
      let target = target + (part.lowerBound - range.lowerBound)
      if segment.isRounded {
        let start = part.lowerBound - segment.elements.lowerBound
        byz_dequantize(byz_best_instructions(), format.bits, step, base + segment.offset, start, part.count, target)
      } else {
        UnsafeMutableRawPointer(target)
          .copyMemory(from: base + segment.offset(ofFloat: part.lowerBound), byteCount: 4 * part.count)
      }
    }
  }

  /// `isFinite` of a quantized vector, without decoding its blocks.
  func isFinite(as format: Quantization) -> Bool {
    var isFinite = true
    format.forEachSegment(in: 0..<count) { segment, range in
      guard isFinite else { return }
      guard segment.isRounded else { return isFinite = decoding(range).isFinite }
      isFinite = stride(from: 0, to: range.count, by: Quantization.blockLength).allSatisfy { start in
        let block = start / Quantization.blockLength
        return byz_block_scale(base + segment.offset + block * byz_block_bytes(format.bits)).isFinite
      }
    }
    return isFinite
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
