import ByzNumerics

/// The distribution of random elements. Each kind has cases that the others lack.
enum Elements: CaseIterable {
  /// Integers from -2 to 2, both zeros among them: many exact ties.
  case grid
  /// Zeros of both signs, and sometimes another number.
  case zeros
  /// Approximately normal numbers.
  case normal
  /// Up to the largest finite magnitude.
  case huge
  /// A few of the smallest denormals.
  case denormal
  /// Normal numbers plus a large offset.
  case offset
  /// Any of the above, element by element.
  case mixed
}

extension SeededGenerator {
  mutating func element(_ kind: Elements) -> Float {
    switch kind {
    case .grid: sign(Float(index(below: 3)))
    case .zeros: index(below: 8) == 0 ? normal() : sign(0)
    case .normal: normal()
    case .huge: sign(index(below: 4) == 0 ? .greatestFiniteMagnitude : 3e38 * uniform())
    case .denormal: sign(Float(index(below: 5)) * .leastNonzeroMagnitude)
    case .offset: 1e6 + normal()
    case .mixed: element(Elements.allCases[index(below: Elements.allCases.count - 1)])
    }
  }

  /// The value with a random sign.
  mutating func sign(_ value: Float) -> Float { index(below: 2) == 0 ? value : -value }

  mutating func vectors(_ count: Int, length: Int, _ kind: Elements) -> [Vector] {
    (0..<count).map { _ in Vector((0..<length).map { _ in element(kind) }) }
  }

  /// Replaces some vectors by copies of others, as colluding nodes do.
  mutating func duplicateSome(of vectors: inout [Vector]) {
    for target in vectors.indices where index(below: 3) == 0 {
      vectors[target] = vectors[index(below: vectors.count)]
    }
  }

  /// Up to 40 vectors, one of which occurs up to 40 more times, in random order.
  mutating func oneVectorManyTimes(length: Int) -> [Vector] {
    let others = vectors(1 + index(below: 40), length: length, .mixed)
    let all = others + Array(repeating: others[0], count: index(below: 40))
    return permutation(of: all.count).map { all[$0] }
  }
}

/// The mean as documented: f64 sums in index order, one division, one rounding.
func naiveMean(of vectors: [Vector]) -> Vector {
  Vector(
    (0..<vectors[0].count).map { coordinate in
      var sum = Double(vectors[0][coordinate])
      for vector in vectors.dropFirst() { sum += Double(vector[coordinate]) }
      return Float(sum / Double(vectors.count))
    })
}
