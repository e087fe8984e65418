/// Formulas that are applied to the elements of several vectors at each index, in one pass and without vectors for
/// intermediate results.
///
/// These functions are inlined, so that the compiler sees the formula in the loop and vectorizes it.
extension Vector {
  /// The vector with the elements `formula(a[i], b[i])`.
  ///
  /// - Precondition: the vectors are equally long.
  @inlinable @inline(__always)
  package static func elementwise(_ a: Vector, _ b: Vector, _ formula: (Float, Float) -> Float) -> Vector {
    let pass = ElementwisePass(over: [a, b])
    let left = pass.input(0)
    let right = pass.input(1)
    let output = pass.output
    for index in 0..<a.count { output[index] = formula(left[index], right[index]) }
    return pass.finish()
  }

  /// The vector with the elements `formula(a[i], b[i], c[i])`.
  ///
  /// - Precondition: the vectors are equally long.
  @inlinable @inline(__always)
  package static func elementwise(
    _ a: Vector, _ b: Vector, _ c: Vector, _ formula: (Float, Float, Float) -> Float
  ) -> Vector {
    let pass = ElementwisePass(over: [a, b, c])
    let left = pass.input(0)
    let middle = pass.input(1)
    let right = pass.input(2)
    let output = pass.output
    for index in 0..<a.count { output[index] = formula(left[index], middle[index], right[index]) }
    return pass.finish()
  }
}

/// The memory of one pass over vectors. Its pointers are valid until `finish()`.
@usableFromInline package struct ElementwisePass {
  private let inputs: [Vector]
  private let result: Vector

  @usableFromInline package init(over vectors: [Vector]) {
    let count = vectors[0].count
    for vector in vectors { precondition(vector.count == count, "\(count) elements do not fit to \(vector.count)") }
    inputs = vectors.map(\.decoded)
    result = Vector(uninitialized: count) { _ in }
  }

  @usableFromInline package func input(_ index: Int) -> UnsafePointer<Float> {
    inputs[index].base.assumingMemoryBound(to: Float.self)
  }

  @usableFromInline package var output: UnsafeMutablePointer<Float> {
    UnsafeMutableRawPointer(mutating: result.base).assumingMemoryBound(to: Float.self)
  }

  @usableFromInline package func finish() -> Vector { withExtendedLifetime(inputs) { result } }
}
