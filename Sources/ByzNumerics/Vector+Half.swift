import CKernels

/// Half precision is bfloat16: the upper 16 bits of a `Float`, with its range but 8 bits of precision.
extension Vector {
  /// Rounds each element to half precision, to nearest, ties to even: by at most 0.4 percent. Finite elements stay
  /// finite.
  ///
  /// - Parameter exact: how many of the last elements stay as they are.
  public func roundedToHalf(keeping exact: Int = 0) -> Vector {
    if halves > 0, halves == count - exact { return self }
    if let file = VectorStore.current?.makeFile(byteCount: 2 * (count + exact)) {
      writeHalf(to: file.bytes, keeping: exact)
      return Vector(halfIn: file, keeping: exact)
    }
    return Vector(uninitialized: count) { result in
      withUnsafeBufferPointer { source in
        guard let from = source.baseAddress, let to = result.baseAddress else { return }
        byz_round_to_half(byz_best_instructions(), from, count - exact, to)
        (to + count - exact).update(from: from + count - exact, count: exact)
      }
    }
  }

  /// Whether rounding would change none of the elements before the last `exact` ones.
  public func isRoundedToHalf(keeping exact: Int = 0) -> Bool {
    if halves >= count - exact { return true }
    return withUnsafeBufferPointer { $0.dropLast(exact).reduce(into: UInt32(0)) { $0 |= $1.bitPattern & 0xFFFF } } == 0
  }

  /// Writes the rounded elements in two bytes each, then the last `exact` ones unchanged in four, all little-endian.
  ///
  /// - Parameter bytes: 2 d + 2 `exact` of them, aligned for 16 bits.
  package func writeHalf(to bytes: UnsafeMutableRawBufferPointer, keeping exact: Int = 0) {
    let halves = count - exact
    precondition(bytes.count == 2 * halves + 4 * exact, "\(count) elements do not take \(bytes.count) bytes")
    guard let target = bytes.baseAddress, count > 0 else { return }
    withUnsafeBufferPointer { source in
      guard let elements = source.baseAddress else { return }
      byz_write_half(byz_best_instructions(), elements, halves, target.bindMemory(to: UInt16.self, capacity: halves))
      (target + 2 * halves).copyMemory(from: elements + halves, byteCount: 4 * exact)
    }
  }

  /// Reads the output of `writeHalf`, at any address.
  ///
  /// - Precondition: there are at least four bytes for each of the last `exact` elements.
  package convenience init(half bytes: UnsafeRawBufferPointer, keeping exact: Int = 0) {
    let halves = (bytes.count - 4 * exact) / 2
    self.init(uninitialized: halves + exact) { result in
      guard let source = bytes.baseAddress, let target = result.baseAddress else { return }
      byz_read_half(byz_best_instructions(), source, halves, target)
      UnsafeMutableRawPointer(target + halves).copyMemory(from: source + 2 * halves, byteCount: 4 * exact)
    }
  }

  /// The output of `writeHalf` in a file, which is decoded piece by piece whenever it is read.
  package convenience init(halfIn file: VectorFile, keeping exact: Int = 0) {
    guard let base = file.bytes.baseAddress else { preconditionFailure("a file has a vector") }
    let halves = (file.bytes.count - 4 * exact) / 2
    self.init(borrowing: base, count: halves + exact, halves: halves, owner: file)
  }

  /// This vector, or if it is stored in half precision, a copy in full precision.
  package var decoded: Vector { halves == 0 ? self : decoding(0..<count) }

  func decoding(_ range: Range<Int>) -> Vector {
    Vector(uninitialized: range.count) { if let target = $0.baseAddress { decode(range, to: target) } }
  }

  fileprivate func decode(_ range: Range<Int>, to target: UnsafeMutablePointer<Float>) {
    let short = range.clamped(to: 0..<halves)
    let long = range.clamped(to: halves..<count)
    byz_read_half(byz_best_instructions(), base + 2 * short.lowerBound, short.count, target)
    UnsafeMutableRawPointer(target + short.count)
      .copyMemory(from: base + 4 * long.lowerBound - 2 * halves, byteCount: 4 * long.count)
  }
}

/// Calls `body` with a pointer to the elements in `range` of each vector. The pointers are not nil.
///
/// Vectors in half precision are decoded for the call, so `range` should fit into a cache.
///
/// - Parameter range: nil for all elements.
package func withElements<Result>(
  of vectors: [Vector], in range: Range<Int>? = nil, _ body: ([UnsafePointer<Float>?]) -> Result
) -> Result {
  var decoded: [UnsafeMutablePointer<Float>] = []
  defer { for memory in decoded { memory.deallocate() } }
  let rows = vectors.map { vector -> UnsafePointer<Float>? in
    let range = range ?? 0..<vector.count
    guard vector.halves > 0 else { return vector.base.assumingMemoryBound(to: Float.self) + range.lowerBound }
    let memory = UnsafeMutablePointer<Float>.allocate(capacity: range.count)
    decoded.append(memory)
    vector.decode(range, to: memory)
    return UnsafePointer(memory)
  }
  return withExtendedLifetime(vectors) { body(rows) }
}
