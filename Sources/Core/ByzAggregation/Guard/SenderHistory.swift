import ByzNumerics
import CKernels

/// What ``GuardedMinimumDiameterAveraging`` remembers of one sender.
package struct SenderHistory: Sendable {
  /// e_i, the lasting deviation. It is finite.
  package var deviation: Vector
  /// The total weight of the steps in the running mean q_i, and then q_i with two bfloat16 in each element.
  package var squares: Vector

  /// The weight of a step in q_i, relative to the sender's next step. It gives a half-life of 34 steps.
  private static let retention: Float = 0.98

  /// The number of elements of `squares` for inputs of `length` elements.
  package static func squaresCount(for length: Int) -> Int { 1 + (length + 1) / 2 }

  /// The offset in `squares`, in bytes, of the number for `coordinate`.
  static func offset(of coordinate: Int) -> Int { MemoryLayout<Float>.size + 2 * coordinate }

  package init(deviation: Vector, squares: Vector) {
    precondition(squares.count == Self.squaresCount(for: deviation.count), "the squares must fit the deviation")
    self.deviation = deviation
    self.squares = squares
  }

  /// The history of a sender that has sent nothing yet.
  init(emptyOf length: Int) {
    deviation = Vector(repeating: 0, count: length)
    squares = Vector(repeating: 0, count: Self.squaresCount(for: length))
  }

  package var vectors: [Vector] { [deviation, squares] }

  /// The total weight of the steps in q_i after one more.
  var nextTotal: Float { Self.retention * squares[0] + 1 }

  /// Q_i, the sum of q_i.
  package var usualSquare: Double {
    squares.elements.dropFirst().reduce(0) { sum, pair in
      sum + Double(Float(bitPattern: pair.bitPattern << 16)) + Double(Float(bitPattern: pair.bitPattern & 0xFFFF_0000))
    }
  }

  /// The distance from the next clamped result with which Q_i becomes `square`; 0 if it stays above that.
  package func distance(raisingUsualSquareTo square: Double) -> Double {
    max(0, square + (square - usualSquare) * Double(nextTotal - 1)).squareRoot()
  }

  /// Vectors to which a step can write the next history: those of `history` that nothing else refers to, or new ones.
  static func storage(reusing history: inout SenderHistory?, length: Int) -> SenderHistory {
    func deviation() -> Vector { Vector(uninitialized: length) { _ in } }
    // With an odd length, no step writes the second half of the last element.
    func squares() -> Vector { Vector(uninitialized: squaresCount(for: length)) { $0[$0.count - 1] = 0 } }
    guard var storage = history.take() else { return SenderHistory(deviation: deviation(), squares: squares()) }
    let isDeviationShared = !isKnownUniquelyReferenced(&storage.deviation)
    let areSquaresShared = !isKnownUniquelyReferenced(&storage.squares)
    history = storage
    if isDeviationShared { storage.deviation = deviation() }
    if areSquaresShared { storage.squares = squares() }
    return storage
  }

  /// Adds `factor` (`end` - `start`) to the deviation, which stays finite.
  ///
  /// - Precondition: all vectors are finite and equally long, and `factor` is not negative.
  mutating func add(_ factor: Double, timesMoveFrom start: Vector, to end: Vector) {
    let weight = min(Float(factor), .greatestFiniteMagnitude)
    deviation = coordinatewise([end, deviation, start], threads: 1) { rows, length, result in
      let update = byz_deviation_update(row: rows[0], deviation: rows[1], aggregate: rows[2], weight: weight, decay: 1)
      byz_update_deviation(byz_best_instructions(), update, length, result)
    }
  }
}
