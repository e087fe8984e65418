/// The *squared* Euclidean distances between n vectors, in f64.
///
/// Rules that only compare distances use the squares directly, because roots could turn different values into ties.
///
/// - Shape: n rows of n numbers; symmetric, with zeros on the diagonal. Row i belongs to input i.
/// - Memory: 8 n^2 bytes.
package struct DistanceMatrix: Sendable {
  /// The number of points, n.
  package let count: Int
  /// In row-major order.
  let values: [Double]

  /// The squared distance between two points, in any order.
  package subscript(first: Int, second: Int) -> Double { values[first * count + second] }

  /// The distinct squared distances between different points, ascending.
  var distinct: [Double] { Set((0..<count).flatMap { values[$0 * count..<$0 * count + $0] }).sorted() }

  /// All other points by their distance from `point`, then by index.
  func others(nearestTo point: Int) -> [Int] {
    (0..<count).filter { $0 != point }.sorted { (self[point, $0], $0) < (self[point, $1], $1) }
  }
}

extension DistanceMatrix {
  /// The matrix of `count` >= 1 points, with `distance(i, j)` for i < j.
  package init(count: Int, distance: (Int, Int) -> Double = { _, _ in 0 }) {
    self.init(count: count, values: SymmetricMatrix(count: count) { $0 == $1 ? 0 : distance($0, $1) }.values)
  }
}
