import ByzNumerics

/// The range of some vectors in every coordinate.
struct CoordinateRange {
  /// The latest vector. Most vectors to check are this same object.
  private var newest: Vector
  /// The smallest and the largest value of each coordinate.
  private var low: Vector
  private var high: Vector

  init(_ vector: Vector) {
    newest = vector
    low = vector
    high = vector
  }

  mutating func include(_ vector: Vector) {
    defer { newest = vector }
    // Honest servers often have equal models.
    guard vector != newest else { return }
    low = Vector.elementwise(low, vector) { min($0, $1) }
    high = Vector.elementwise(high, vector) { max($0, $1) }
  }

  func coordinate(outside vector: Vector) -> Int? {
    if vector == newest { return nil }
    return low.withUnsafeBufferPointer { low in
      high.withUnsafeBufferPointer { high in Self.coordinate(of: vector, below: low, orAbove: high) }
    }
  }

  private static func coordinate(
    of vector: Vector, below low: UnsafeBufferPointer<Float>, orAbove high: UnsafeBufferPointer<Float>
  ) -> Int? {
    vector.withUnsafeBufferPointer { elements in
      // Nearly always no coordinate is outside. The compiler vectorises this loop.
      var outside: UInt32 = 0
      for index in 0..<min(elements.count, low.count, high.count) {
        outside |= (elements[index] < low[index] ? 1 : 0) | (elements[index] > high[index] ? 1 : 0)
      }
      return outside == 0 ? nil : elements.indices.first { elements[$0] < low[$0] || elements[$0] > high[$0] }
    }
  }

  /// A coordinate in which this range is wider than `share` of `other`, by more than rounding explains.
  func coordinate(widerThan share: Float, of other: CoordinateRange) -> Int? {
    guard low !== high else { return nil }
    return (0..<low.count).first { index in
      let rounding = 8 * max(abs(other.low[index]), abs(other.high[index])).ulp
      return high[index] - low[index] > share * (other.high[index] - other.low[index]) + rounding
    }
  }

  func text(_ index: Int) -> String { low === high ? "\(low[index])" : "\(low[index]) to \(high[index])" }
}
