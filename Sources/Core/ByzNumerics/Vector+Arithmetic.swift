import CKernels

extension Vector {
  /// Whether no element is a NaN or an infinity. It takes O(d) time at first, and is then cached.
  public var isFinite: Bool {
    let known = finiteness.load(ordering: .relaxed)
    return known == 0 ? scan(by: .max) { _ in } : known == 1
  }

  /// Passes `storedBytes` to `body` in pieces, and returns `isFinite`. The check is cheap here, since `body` has just
  /// loaded the piece into the CPU cache.
  ///
  /// - Parameter length: the size of a piece in bytes. It must not divide an element.
  @discardableResult package func scan(by length: Int, _ body: (UnsafeRawBufferPointer) -> Void) -> Bool {
    var isFinite = quantization.map(isFinite(as:)) ?? true
    for start in stride(from: 0, to: storedBytes.count, by: length) {
      let piece = UnsafeRawBufferPointer(rebasing: storedBytes[start...].prefix(length))
      body(piece)
      guard isFinite, quantization == nil else { continue }
      let elements = piece.assumingMemoryBound(to: Float.self)
      isFinite = byz_is_finite(byz_best_instructions(), elements.baseAddress, elements.count)
    }
    finiteness.store(isFinite ? 1 : 2, ordering: .relaxed)
    return isFinite
  }

  /// The Euclidean norm. It takes O(d) time at first, and is then cached.
  ///
  /// The squares are summed in double precision, so the norm is finite whenever all elements are.
  public var norm: Double {
    let known = normBits.load(ordering: .relaxed)
    if known != Self.unknownNorm { return Double(bitPattern: known) }
    let norm = norm(adding: 0, times: nil)
    normBits.store(norm.bitPattern, ordering: .relaxed)
    finiteness.store(norm.isFinite ? 1 : 2, ordering: .relaxed)
    return norm
  }

  /// Whether all elements are zero. It stops at the first piece that has another element.
  package var isZero: Bool {
    let length = 1 << 14
    return stride(from: 0, to: count, by: length).allSatisfy { part($0..<min(count, $0 + length)).norm == 0 }
  }

  /// The Euclidean distance to `other`. The squares are summed in double precision.
  ///
  /// - Precondition: both vectors have the same length.
  public func distance(to other: Vector) -> Double { norm(adding: 0, times: nil, subtracting: other) }

  /// The norm of `self + factor * second - third`, without storing that vector. Vectors that are nil are left out.
  package func norm(adding factor: Float, times second: Vector?, subtracting third: Vector? = nil) -> Double {
    for other in [second, third].compactMap(\.self) {
      precondition(count == other.count, "a norm needs vectors of one length, not \(count) and \(other.count)")
    }
    let first = decoded
    let second = second?.decoded
    let third = third?.decoded
    return withExtendedLifetime((first, second, third)) {
      let sum = byz_sum(
        first: first.withUnsafeBufferPointer(\.baseAddress), second: second?.withUnsafeBufferPointer(\.baseAddress),
        subtracted: third?.withUnsafeBufferPointer(\.baseAddress), factor: factor)
      return byz_squared_norm(byz_best_instructions(), sum, count).squareRoot()
    }
  }

  /// The number of elements of a projection.
  package static let projectionCount = 8

  /// A random projection onto eight numbers: sums of the elements with random signs from `seed`.
  ///
  /// The squared distance between two projections is an unbiased estimate of that between their vectors. If these
  /// differ evenly in many elements, its standard deviation is about half of the true value (Alon, Matias and Szegedy,
  /// "The Space Complexity of Approximating the Frequency Moments", STOC 1996).
  package func projection(seed: UInt64) -> [Float] {
    var sums = [Double](repeating: 0, count: Self.projectionCount)
    decoded.withUnsafeBufferPointer { byz_project(byz_best_instructions(), $0.baseAddress, $0.count, seed, &sums) }
    return sums.map { Float($0) }
  }

  /// Returns a new vector with the elements `factor * self[i]`, computed in single precision.
  public func scaled(by factor: Float) -> Vector { scaled(by: factor, joinedWith: nil) }

  /// `scaled(by:)`, followed by the unchanged elements of `rest`.
  package func scaled(by factor: Float, joinedWith rest: Vector?) -> Vector {
    Vector(uninitialized: count + (rest?.count ?? 0)) { result in
      guard let target = result.baseAddress else { return }
      withElements(of: [self]) { rows in
        guard let elements = rows[0] else { return }
        for index in 0..<count { target[index] = factor * elements[index] }
      }
      if let rest { rest.decode(0..<rest.count, to: target + count) }
    }
  }

  /// Returns a new vector with the elements `self[i] + factor * other[i]`, computed in single precision.
  ///
  /// - Precondition: both vectors have the same length.
  public func adding(_ factor: Float, times other: Vector) -> Vector { scaled(by: 1, adding: factor, times: other) }

  /// `ownFactor * self + factor * other`.
  package func scaled(by ownFactor: Float, adding factor: Float, times other: Vector) -> Vector {
    Self.elementwise(self, other) { ownFactor * $0 + factor * $1 }
  }
}

extension Vector {
  /// The elements in `range`, in shared memory if possible. A part of a quantized vector is a decoded copy, unless it
  /// begins the vector and has all of its rounded elements.
  package func part(_ range: Range<Int>) -> Vector {
    precondition(range.lowerBound >= 0 && range.upperBound <= count, "\(range) is not a part of \(count) elements")
    guard range.count < count else { return self }
    guard let format = quantization else {
      return Vector(at: base + 4 * range.lowerBound, count: range.count, owner: self)
    }
    guard range.lowerBound == 0, range.count >= format.minCount else { return decoding(range) }
    return Vector(at: base, count: range.count, quantization: format, owner: self)
  }

  /// The `part(_:)` without the last `length` elements. It separates a model's trained parameters from the statistics
  /// that follow them.
  package func dropLast(_ length: Int) -> Vector { part(0..<count - length) }

  /// The `part(_:)` with the last `length` elements.
  package func suffix(_ length: Int) -> Vector { part(count - length..<count) }

  /// Evenly spaced parts that cover a sixteenth of a large vector, or all of a small one. Any 16 consecutive `number`s
  /// together cover all elements.
  package func sample(number: Int) -> [Vector] {
    let length = 4096
    let distance = 16 * length
    guard count > distance else { return [self] }
    return stride(from: number % 16 * length, to: count, by: distance).map { part($0..<min(count, $0 + length)) }
  }

  /// This vector, followed by the last `length` elements of `other`. If `length` is 0, nothing is copied.
  package func joined(withLast length: Int, of other: Vector) -> Vector {
    length == 0 ? self : joined(with: other.suffix(length))
  }

  /// The elements of both vectors, one after the other.
  package func joined(with other: Vector) -> Vector { Vector(joining: [self, other]) }

  /// The elements of all `parts`, one after the other.
  package convenience init(joining parts: [Vector]) {
    self.init(uninitialized: parts.reduce(0) { $0 + $1.count }) { result in
      guard var target = result.baseAddress else { return }
      for part in parts {
        part.decode(0..<part.count, to: target)
        target += part.count
      }
    }
  }
}
