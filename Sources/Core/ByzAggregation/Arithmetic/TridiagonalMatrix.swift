/// Numbers that are negligible beside 1, and whose squares lose bits as denormals. Divisions by them would not give
/// exact rotations and reflections.
private let negligibleLength = 1e-140
private let negligibleSquare = 1e-280

/// A symmetric tridiagonal matrix, an intermediate form in the computation of eigenvalues.
///
/// Equal matrices have equal eigenvalues to the bit, because the operations and their order are the same.
struct TridiagonalMatrix {
  private(set) var diagonal: [Double]
  /// The elements beside the diagonal, one fewer.
  private(set) var offDiagonal: [Double]

  /// The matrix Q' A Q, where Q is a product of Householder reflections I - v v' (Golub and Van Loan, "Matrix
  /// Computations", section 8.3.1).
  ///
  /// Takes 4/3 n^3 operations. The largest magnitude in `matrix` should be about 1, unless it is 0.
  ///
  /// - Parameters:
  ///   - matrix: A.
  ///   - onReflection: gets v for each reflection in order, and the first index at which v can be nonzero.
  init(_ matrix: SymmetricMatrix, onReflection: ([Double], Int) -> Void = { _, _ in }) {
    let count = matrix.count
    var values = matrix.values
    offDiagonal = Array(repeating: 0, count: count - 1)
    var vector = Array(repeating: 0.0, count: count)
    var product = Array(repeating: 0.0, count: count)
    for row in 0..<max(count - 2, 0) {
      let first = row + 1
      for index in first..<count { vector[index] = values[row * count + index] }
      offDiagonal[row] = Self.makeReflection(&vector, from: first)
      if vector[first] == 0 { continue }
      Self.reflect(&values, count, vector, first, &product)
      onReflection(vector, first)
    }
    if count > 1 { offDiagonal[count - 2] = values[(count - 2) * count + count - 1] }
    diagonal = (0..<count).map { values[$0 * count + $0] }
  }

  /// Replaces x, the elements of `vector` from `first` on, by the v for which x - v (v' x) is zero except in its first
  /// element. Returns this element. If x has this form already, v is zero.
  private static func makeReflection(_ vector: inout [Double], from first: Int) -> Double {
    var square = 0.0
    for index in first + 1..<vector.count { square += vector[index] * vector[index] }
    let head = vector[first]
    guard square > negligibleSquare else {
      for index in first..<vector.count { vector[index] = 0 }
      return head
    }
    let norm = (head * head + square).squareRoot()
    // With this sign, the subtraction below does not cancel.
    let result = head < 0 ? norm : -norm
    vector[first] = head - result
    let factor = (2 / (vector[first] * vector[first] + square)).squareRoot()
    for index in first..<vector.count { vector[index] *= factor }
    return result
  }

  /// Reflects the rows and columns from `first` on: A - v w' - w v' with w = A v - v (v' A v) / 2.
  private static func reflect(
    _ values: inout [Double], _ count: Int, _ vector: [Double], _ first: Int, _ product: inout [Double]
  ) {
    values.withUnsafeMutableBufferPointer { values in
      vector.withUnsafeBufferPointer { vector in
        product.withUnsafeMutableBufferPointer { product in
          var overlap = 0.0
          for index in first..<count { product[index] = 0 }
          for row in first..<count {
            let factor = vector[row]
            let start = row * count
            for column in first..<count { product[column] += factor * values[start + column] }
          }
          for index in first..<count { overlap += vector[index] * product[index] }
          for index in first..<count { product[index] -= overlap / 2 * vector[index] }
          for row in first..<count {
            let left = vector[row]
            let right = product[row]
            let start = row * count
            for column in first..<count { values[start + column] -= left * product[column] + right * vector[column] }
          }
        }
      }
    }
  }

  /// The maximum sum of magnitudes in a row, an upper bound on the eigenvalues' magnitudes.
  private var norm: Double {
    var largest = 0.0
    for index in diagonal.indices {
      let left = index > 0 ? abs(offDiagonal[index - 1]) : 0
      largest = max(largest, abs(diagonal[index]) + left + (index < offDiagonal.count ? abs(offDiagonal[index]) : 0))
    }
    return largest
  }

  /// Makes the matrix diagonal up to rounding errors, by rotations of neighbouring rows and columns.
  ///
  /// Implicit QR steps with Wilkinson's shift (Golub and Van Loan, section 8.3.5), usually one or two for each
  /// eigenvalue and at most 50. O(n^2) time.
  ///
  /// - Parameter onRotation: gets the index of the first row, a cosine c and a sine s for each rotation in order. The
  ///   rows x and y become c x - s y and s x + c y.
  mutating func diagonalise(onRotation: (Int, Double, Double) -> Void = { _, _, _ in }) {
    let negligible = norm * Double.ulpOfOne / 2
    var last = offDiagonal.count
    var steps = 0
    while last > 0 {
      if abs(offDiagonal[last - 1]) <= negligible || steps == 50 {
        offDiagonal[last - 1] = 0
        last -= 1
        steps = 0
        continue
      }
      var first = last - 1
      while first > 0 && abs(offDiagonal[first - 1]) > negligible { first -= 1 }
      step(first, last, onRotation)
      steps += 1
    }
  }

  /// One implicit QR step on the rows and columns from `first` through `last`.
  private mutating func step(_ first: Int, _ last: Int, _ onRotation: (Int, Double, Double) -> Void) {
    let half = (diagonal[last - 1] - diagonal[last]) / 2
    let corner = offDiagonal[last - 1]
    let root = (half * half + corner * corner).squareRoot()
    // Wilkinson's shift: the eigenvalue of the last two rows and columns that is closer to the last element.
    let shift = diagonal[last] - corner * (corner / (half < 0 ? half - root : half + root))
    var head = diagonal[first] - shift
    var bulge = offDiagonal[first]
    for index in first..<last {
      let length = (head * head + bulge * bulge).squareRoot()
      let (cosine, sine) = length > negligibleLength ? (head / length, -bulge / length) : (1, 0)
      if index > first { offDiagonal[index - 1] = length }
      rotate(index, cosine, sine)
      onRotation(index, cosine, sine)
      guard index + 1 < last else { break }
      head = offDiagonal[index]
      bulge = -sine * offDiagonal[index + 1]
      offDiagonal[index + 1] *= cosine
    }
  }

  /// Rotates two neighbouring rows and columns in the 2 x 2 block that they share.
  private mutating func rotate(_ index: Int, _ cosine: Double, _ sine: Double) {
    let upper = diagonal[index]
    let lower = diagonal[index + 1]
    let between = offDiagonal[index]
    let mixed = 2 * cosine * sine * between
    diagonal[index] = cosine * cosine * upper - mixed + sine * sine * lower
    diagonal[index + 1] = sine * sine * upper + mixed + cosine * cosine * lower
    offDiagonal[index] = cosine * sine * (upper - lower) + (cosine * cosine - sine * sine) * between
  }
}
