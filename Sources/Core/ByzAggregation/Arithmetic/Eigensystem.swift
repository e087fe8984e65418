/// The eigenvalues of a symmetric matrix in descending order, and an eigenvector of length 1 for each.
///
/// Errors are of the order of the largest eigenvalue's magnitude times n 2^-53. The eigenvectors of a repeated or
/// nearly repeated eigenvalue are some basis of their space, the same for equal matrices. Takes about 10 n^3
/// operations, a few milliseconds for n = 128.
struct Eigensystem {
  let values: [Double]
  /// In the order of `values`.
  let vectors: [[Double]]

  init(_ matrix: SymmetricMatrix) {
    let scaled = matrix.scaled
    let count = matrix.count
    var reflections: [(vector: [Double], first: Int)] = []
    var tridiagonal = TridiagonalMatrix(scaled.matrix) { reflections.append(($0, $1)) }
    var rows = [Double](repeating: 0, count: count * count)
    for index in 0..<count { rows[index * count + index] = 1 }
    rows.withUnsafeMutableBufferPointer { rows in
      tridiagonal.diagonalise { index, cosine, sine in
        for upper in index * count..<(index + 1) * count {
          let left = rows[upper]
          let right = rows[upper + count]
          rows[upper] = cosine * left - sine * right
          rows[upper + count] = sine * left + cosine * right
        }
      }
    }
    let diagonal = tridiagonal.diagonal
    let order = diagonal.indices.sorted { (-diagonal[$0], $0) < (-diagonal[$1], $1) }
    values = order.map { diagonal[$0] * scaled.factor }
    vectors = order.map { Self.reflected(Array(rows[$0 * count..<($0 + 1) * count]), by: reflections) }
  }

  private static func reflected(_ vector: [Double], by reflections: [(vector: [Double], first: Int)]) -> [Double] {
    reflections.reversed().reduce(into: vector) { result, reflection in
      var overlap = 0.0
      for index in reflection.first..<result.count { overlap += reflection.vector[index] * result[index] }
      for index in reflection.first..<result.count { result[index] -= overlap * reflection.vector[index] }
    }
  }

  /// The largest eigenvalue, in 4/3 n^3 operations.
  static func largestValue(of matrix: SymmetricMatrix) -> Double {
    let scaled = matrix.scaled
    var tridiagonal = TridiagonalMatrix(scaled.matrix)
    tridiagonal.diagonalise()
    return (tridiagonal.diagonal.max() ?? 0) * scaled.factor
  }
}

extension SymmetricMatrix {
  /// The matrix divided by a power of two, and this power, by which eigenvalues must be multiplied. So squares of
  /// elements neither overflow nor vanish beside the others.
  fileprivate var scaled: (matrix: SymmetricMatrix, factor: Double) {
    let largest = values.reduce(0) { max($0, abs($1)) }
    let factor = largest > 0 ? Double(sign: .plus, exponent: largest.exponent, significand: 1) : 1
    return (SymmetricMatrix(count: count) { self[$0, $1] / factor }, factor)
  }
}
