import ByzNumerics
import CKernels

extension DistanceMatrix {
  /// The squared Euclidean distances between at least one vector, all of one length d.
  ///
  ///     D[i, j] = sum over c of (x_i[c] - x_j[c])^2
  ///
  /// - inputs: n finite vectors x_i of d elements each; the matrix has n rows and columns, in their order.
  /// - Rounding: all operations are f64, in the Gram form |x|^2 + |y|^2 - 2 <x, y>. That loses small differences
  ///   between vectors with a large common offset, so a result below 10^-6 of |x|^2 + |y|^2 is computed again from the
  ///   differences. The largest floats do not overflow: (2 * 3.4e38)^2 is 4.6e77.
  /// - Order of summation: depends on d alone. So a distance depends only on the two vectors, and D[i, j] has the same
  ///   bits as D[j, i].
  /// - Complexity: O(n^2 d) time in one pass: each block of a vector is read from memory once, and compared with the
  ///   others in the cache. Needs 1 kB of scratch memory for each vector and thread, and 8 n^2 bytes for every 16,384
  ///   coordinates.
  /// - Example: (0, 0), (3, 4) and (0, 1) give D[0, 1] = 25, D[0, 2] = 1 and D[1, 2] = 18.
  package init(squaredBetween inputs: [Vector], threads: Int = 1) {
    // Colluding attackers often send the same vector, which is compared once.
    var distinct: [Vector] = []
    let indices = inputs.map { input in
      if let index = distinct.firstIndex(of: input) { return index }
      distinct.append(input)
      return distinct.count - 1
    }
    let count = distinct.count
    let squares = Self.squares(between: distinct, fromFirst: count, threads: threads)
    let all = count == inputs.count ? squares : indices.flatMap { row in indices.map { squares[row * count + $0] } }
    self.init(count: inputs.count, values: all)
  }

  /// The squared distances in row-major order. Only those from the first `wanted` vectors to all are valid.
  static func squares(between vectors: [Vector], fromFirst wanted: Int, threads: Int) -> [Double] {
    let count = vectors.count
    let products = sums(of: .product, between: vectors, fromFirst: wanted, threads: threads)
    var squares = [Double](repeating: 0, count: count * count)
    var closePairs: [(row: Int, column: Int)] = []
    for row in 0..<count {
      for column in 0..<count where row != column && min(row, column) < wanted {
        let norms = products[row * count + row] + products[column * count + column]
        squares[row * count + column] = norms - 2 * products[row * count + column]
        if !(squares[row * count + column] >= minGramShare * norms) { closePairs.append((row, column)) }
      }
    }
    if closePairs.isEmpty { return squares }
    // One pass for all pairs, since f attackers can make f^2 of them.
    let close = Set(closePairs.map(\.row)).sorted()
    let direct = sums(of: .square, between: close.map { vectors[$0] }, fromFirst: close.count, threads: threads)
    var position = [Int](repeating: 0, count: count)
    for (index, row) in close.enumerated() { position[row] = index }
    for (row, column) in closePairs {
      squares[row * count + column] = direct[position[row] * close.count + position[column]]
    }
    return squares
  }

  /// Above this share of the squared norms, the Gram form keeps about nine digits of a squared distance.
  private static let minGramShare = 1e-6

  /// For pairs of vectors, the sum of `term` over all coordinates, as an n x n matrix in row-major order.
  private static func sums(of term: byz_pair_term, between vectors: [Vector], fromFirst wanted: Int, threads: Int)
    -> [Double]
  {
    let count = vectors.count
    return CoordinateChunks.sums(over: vectors, count: count * count, threads: threads) { rows, length, sums in
      let size = count * byz_distance_block * MemoryLayout<Double>.stride
      withUnsafeTemporaryAllocation(byteCount: size, alignment: 64) { scratch in
        let blocks = scratch.baseAddress?.assumingMemoryBound(to: Double.self)
        byz_pair_sums(byz_best_instructions(), term, rows, count, wanted, length, blocks, sums)
      }
    }
  }
}
