/// Finds a subset of n - f of n points with the smallest spread, given the squared distances.
///
/// The spread of a set is the largest eigenvalue of its scatter matrix, the sum of (x - mean)(x - mean)' over its
/// points. The matrix of inner products of the centred points has the same largest eigenvalue. Adding points never
/// reduces the scatter matrix in the Loewner order, so a lower bound for the first indices of a set holds for all sets
/// that begin with them. Two bounds are cheap:
///
/// - half the largest squared distance, which is the spread of two points;
/// - for m points, the trace divided by the number of nonzero eigenvalues, at most m - 1. The trace is the sum of the
///   squared distances between all pairs, divided by m.
struct SpreadSearch {
  private let distances: DistanceMatrix
  private let size: Int
  private var best: (spread: Double, subset: [Int]) = (.infinity, [])

  /// A better subset has a spread below this. The margin is far above the rounding errors of eigenvalues and bounds.
  private var threshold: Double { best.spread * (1 - 1e-12) }

  /// The first subset in lexicographic order that has the smallest spread. A later one replaces it only if its spread
  /// is smaller by more than 1e-12 of the value.
  static func subset(of distances: DistanceMatrix, excluding f: Int) -> [Int] {
    precondition(f >= 0 && f < distances.count, "cannot exclude \(f) of \(distances.count) points")
    var search = SpreadSearch(distances: distances, size: distances.count - f)
    search.extend([], largest: 0, sum: 0)
    return search.best.subset
  }

  /// Tries all sets that begin with `subset`, whose largest squared distance is `largest` and whose squared distances
  /// add up to `sum`.
  private mutating func extend(_ subset: [Int], largest: Double, sum: Double) {
    if subset.count == size { return consider(subset) }
    let next = subset.last.map { $0 + 1 } ?? 0
    for index in next...distances.count - (size - subset.count) {
      var widest = largest
      var total = sum
      for other in subset {
        widest = max(widest, distances[index, other])
        total += distances[index, other]
      }
      let count = subset.count + 1
      let trace = total / Double(count)
      if max(widest / 2, trace / Double(max(count - 1, 1))) >= threshold { continue }
      extend(subset + [index], largest: widest, sum: total)
    }
  }

  private mutating func consider(_ subset: [Int]) {
    let weights = Array(repeating: 1 / Double(size), count: size)
    let products = SymmetricMatrix(centring: distances, of: subset, weights: weights)
    // Most sets need no eigenvalues: the largest is at least the sum of their squares, divided by their sum.
    let bound = products.sumOfSquares / products.trace
    if bound.isFinite && bound >= threshold { return }
    let spread = Eigensystem.largestValue(of: products)
    if spread < threshold || best.subset.isEmpty { best = (spread, subset) }
  }
}
