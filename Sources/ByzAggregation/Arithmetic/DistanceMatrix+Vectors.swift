import ByzNumerics
import CKernels

extension DistanceMatrix {
  /// The squared Euclidean distances between at least one vector, all of one length d.
  ///
  ///     D[i, j] = sum over c of (x_i[c] - x_j[c])^2
  ///
  /// - inputs: n finite vectors x_i of d elements each; the matrix has n rows and columns, in their order.
  /// - Rounding: differences, squares and sums are f64. The Gram form |x|^2 + |y|^2 - 2 <x, y> would be cheaper, but
  ///   loses small differences between vectors with a large common offset. The largest floats do not overflow: (2 *
  ///   3.4e38)^2 is 4.6e77.
  /// - Order of summation: depends on d alone. So a distance depends only on the two vectors, and D[i, j] has the same
  ///   bits as D[j, i].
  /// - Complexity: O(n^2 d) time in one pass: each block of a vector is read from memory once, and compared with the
  ///   others in the cache. Needs 1 kB of scratch memory for each vector and thread, and 8 n^2 bytes for every 16,384
  ///   coordinates.
  /// - Example: (0, 0), (3, 4) and (0, 1) give D[0, 1] = 25, D[0, 2] = 1 and D[1, 2] = 18.
  public init(squaredBetween inputs: [Vector], threads: Int = 1) {
    // In a simulation, colluding attackers all send one object, which is compared once.
    var distinct: [Vector] = []
    let indices = inputs.map { input in
      if let index = distinct.firstIndex(where: { $0 === input }) { return index }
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
    return CoordinateChunks.sums(over: vectors, count: count * count, threads: threads) { rows, length, squares in
      let size = count * byz_distance_block * MemoryLayout<Double>.stride
      withUnsafeTemporaryAllocation(byteCount: size, alignment: 64) { room in
        let blocks = room.baseAddress?.assumingMemoryBound(to: Double.self)
        byz_squared_distances(byz_best_instructions(), rows, count, wanted, length, blocks, squares)
      }
    }
  }
}
