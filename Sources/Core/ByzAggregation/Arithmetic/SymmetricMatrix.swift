/// A symmetric matrix with at least one row, in row-major order.
struct SymmetricMatrix {
  let count: Int
  private(set) var values: [Double]

  /// The matrix with `element(row, column)` for row <= column, mirrored.
  init(count: Int, element: (Int, Int) -> Double) {
    precondition(count > 0, "a matrix needs a row")
    self.count = count
    values = Array(repeating: 0, count: count * count)
    for row in 0..<count {
      for column in row..<count {
        let value = element(row, column)
        values[row * count + column] = value
        values[column * count + row] = value
      }
    }
  }

  subscript(row: Int, column: Int) -> Double { values[row * count + column] }

  /// The sum of the eigenvalues.
  var trace: Double { (0..<count).reduce(0) { $0 + self[$1, $1] } }
  /// The sum of the squares of all elements, and of all eigenvalues.
  var sumOfSquares: Double { values.reduce(0) { $0 + $1 * $1 } }
}

extension SymmetricMatrix {
  /// The inner products of centred points, given their squared `distances`. The centre is their mean with these
  /// `weights`, of sum 1.
  ///
  /// With D for the squared distances, p for the weights, r = D p and t = p' D p, the products are -(D_ij - r_i - r_j +
  /// t) / 2. Their error is of the order of the largest squared distance times 2^-53.
  init(centring distances: DistanceMatrix, of points: [Int], weights: [Double]) {
    let toMean = points.map { first in zip(points, weights).reduce(0.0) { $0 + $1.1 * distances[first, $1.0] } }
    let middle = zip(weights, toMean).reduce(0.0) { $0 + $1.0 * $1.1 }
    self.init(count: points.count) { first, second in
      let products = toMean[first] + toMean[second] - middle
      return (products - distances[points[first], points[second]]) / 2
    }
  }
}
