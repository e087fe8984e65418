import ByzNumerics
import CKernels

/// The work on coordinates in one aggregation of ``GuardedMinimumDiameterAveraging``, whose symbols it uses.
///
/// It takes two passes, because the allowance of a tensor depends on all of its coordinates:
///
/// 1. `measure` computes b, the q_i, and the *excess*: the argument of Allow, within the limit of each coordinate.
/// 2. `finish` adds the allowed share of the excess to b, and updates the e_i.
struct GuardedStep: Sendable {
  /// How far a tensor may leave the clamp, as a share of the (f + 1)-th largest usual distance.
  static let allowance = 0.3
  /// The share of y - b' that leaves the clamp, within the allowance. With all of it, short runs gain up to a point
  /// without attack, and lose four under `lock-out`.
  private static let leak = 0.3

  private let inputs: [Vector]
  /// Empty if no sender has a history, and none gets one.
  private let histories: [SenderHistory]
  /// The total weight of the steps in each q_i, with this one.
  private let totals: [Float]
  private let f: Int
  /// The p_i and r^2.
  private let present: DistanceMatrix.GuardFit
  private let standings: [Double]
  /// The factors in y: of the x_i, and then of the e_i.
  private let factors: [Double]
  private let decay: Float
  private let network: SelectionNetwork
  private let pieces: TensorPieces

  init(
    inputs: [Vector], histories: [SenderHistory], f: Int, present: DistanceMatrix.GuardFit, standings: [Double],
    factors: [Double], decay: Float, context: AggregationContext
  ) {
    self.inputs = inputs
    self.histories = histories
    totals = histories.isEmpty ? inputs.map { _ in 1 } : histories.map(\.nextTotal)
    self.f = f
    self.present = present
    self.standings = standings
    self.factors = factors
    self.decay = decay
    network = SelectionNetwork(for: .middle, dropping: f, of: inputs.count)
    let length = commonLength(of: inputs + histories.map(\.deviation))
    pieces = TensorPieces(length: length, tensorSizes: context.tensorSizes, threads: context.threads)
  }

  /// Where a step writes. Threads write to disjoint pieces.
  private struct Outputs: @unchecked Sendable {
    /// First b, and then a.
    let result: UnsafeMutablePointer<Float>
    /// First y, and then the excess.
    let excess: UnsafeMutablePointer<Float>
    /// The vectors of the next histories; empty if these are not needed.
    let deviations, squares: [UnsafeMutablePointer<Float>]
  }

  /// Returns a and the u_i.
  ///
  /// - Parameter updated: gets the next histories, and may be the present ones. Empty if they are not needed.
  func result(writing updated: [SenderHistory]) -> (vector: Vector, weights: [Float]) {
    let result = Vector(uninitialized: inputs[0].count) { _ in }
    let excess = Vector(uninitialized: result.count) { _ in }
    var inputWeights: [Float] = []
    Vector.overwrite([result, excess] + updated.map(\.deviation) + updated.map(\.squares)) { vectors in
      let outputs = Outputs(
        result: vectors[0], excess: vectors[1], deviations: Array(vectors[2..<2 + updated.count]),
        squares: vectors.suffix(updated.count))
      for (squares, total) in zip(outputs.squares, totals) { squares[0] = total }
      let sums = pieces.sumsByTensor(count: inputs.count + 1) { measure($0, writing: outputs, sums: $1) }
      let allowed = sums.map { allowedShare(ofExcess: $0[inputs.count], squares: $0.prefix(inputs.count)) }
      let weights = self.weights(ofSquares: inputs.indices.map { sender in sums.reduce(0) { $0 + $1[sender] } })
      pieces.forEach { finish($0.range, allowing: allowed[$0.tensor], weights: weights, writing: outputs) }
      inputWeights = weights
    }
    return (result, inputWeights)
  }

  /// The share of a tensor's excess that fits into its allowance.
  ///
  /// - Parameters:
  ///   - excess: the squared norm of the excess.
  ///   - squares: the sum of each q_i over the tensor.
  private func allowedShare(ofExcess excess: Double, squares: some Sequence<Double>) -> Float {
    let limit = Self.allowance * squares.largest(after: f).squareRoot()
    let length = excess.squareRoot()
    return length <= limit ? 1 : Float(limit / length)
  }

  /// The u_i for these Q_i, which may be infinite.
  private func weights(ofSquares squares: [Double]) -> [Float] {
    let limit = squares.largest(after: f)
    let calm = present.squaredRadius < limit ? 1 - present.squaredRadius / limit : 0
    return squares.enumerated().map { sender, square in
      Float(standings[sender] * (square <= limit ? 1 : limit / square) * max(present.weights[sender], calm))
    }
  }

  /// - Parameter sums: gets the sum of each q_i over `range`, and then the squared norm of the excess there.
  private func measure(_ range: Range<Int>, writing outputs: Outputs, sums: UnsafeMutablePointer<Double>) {
    let count = inputs.count
    let clamped = outputs.result + range.lowerBound
    let excess = outputs.excess + range.lowerBound
    let offset = SenderHistory.offset(of: range.lowerBound)
    withUnsafeTemporaryAllocation(of: Float.self, capacity: (count + 1) * range.count) { buffer in
      let scratch = (0...count).map { buffer.baseAddress?.advanced(by: $0 * range.count) }
      let squares = scratch.prefix(count)
      withElements(of: inputs + histories.map(\.deviation), in: range) { rows in
        clamp(rows, length: range.count, to: clamped, excess: excess, scratch: scratch)
        for sender in inputs.indices {
          let update = byz_distance_update(
            row: rows[sender], center: clamped,
            previous: histories.isEmpty ? nil : histories[sender].squares.storedBytes.baseAddress?.advanced(by: offset),
            share: 1 / totals[sender], squares: squares[sender],
            next: outputs.squares.isEmpty ? nil : UnsafeMutableRawPointer(outputs.squares[sender]) + offset)
          sums[sender] = byz_update_distances(byz_best_instructions(), update, range.count)
        }
      }
      network.withNetwork { network, scratch in
        let rows = squares.map { UnsafePointer($0) }
        byz_limit_excess(byz_best_instructions(), network, rows, count, f, range.count, scratch, excess)
      }
    }
    let limited = byz_sum(first: excess, second: nil, subtracted: nil, factor: 0)
    sums[count] = byz_squared_norm(byz_best_instructions(), limited, range.count)
  }

  /// - Parameters:
  ///   - rows: the x_i, and then the e_i.
  ///   - clamped: gets b.
  ///   - excess: gets the excess before its limits. An element may be infinite.
  ///   - scratch: n + 1 further rows.
  private func clamp(
    _ rows: [UnsafePointer<Float>?], length: Int, to clamped: UnsafeMutablePointer<Float>,
    excess: UnsafeMutablePointer<Float>, scratch: [UnsafeMutablePointer<Float>?]
  ) {
    func combine(_ rows: [UnsafePointer<Float>?], _ factors: [Double], to result: UnsafeMutablePointer<Float>?) {
      byz_combine(byz_best_instructions(), rows, factors, rows.count, length, result)
    }
    let wanted = UnsafePointer(excess)
    func clampWanted(by rows: [UnsafePointer<Float>?], to result: UnsafeMutablePointer<Float>?) {
      network.withNetwork { network, values in
        byz_clamp(byz_best_instructions(), network, rows, inputs.count, f, length, values, wanted, result)
      }
    }
    combine(rows, factors, to: excess)
    clampWanted(by: rows, to: clamped)
    guard standings.contains(where: { $0 < 1 }) else {
      return combine([wanted, UnsafePointer(clamped)], [Self.leak, -Self.leak], to: excess)
    }
    var drawn = rows
    for (sender, standing) in standings.enumerated() where standing < 1 {
      combine([rows[sender], wanted], [standing, 1 - standing], to: scratch[sender])
      drawn[sender] = UnsafePointer(scratch[sender])
    }
    let drawnClamp = scratch[inputs.count]
    clampWanted(by: drawn, to: drawnClamp)
    combine([wanted, UnsafePointer(drawnClamp), UnsafePointer(clamped)], [Self.leak, 1 - Self.leak, -1], to: excess)
  }

  private func finish(_ range: Range<Int>, allowing share: Float, weights: [Float], writing outputs: Outputs) {
    let result = outputs.result + range.lowerBound
    let excess = outputs.excess + range.lowerBound
    for index in 0..<range.count { result[index] += share * excess[index] }
    if outputs.deviations.isEmpty { return }
    withElements(of: inputs + histories.map(\.deviation), in: range) { rows in
      for (sender, next) in outputs.deviations.enumerated() {
        let update = byz_deviation_update(
          row: rows[sender], deviation: rows[inputs.count + sender], aggregate: result, weight: weights[sender],
          decay: decay)
        byz_update_deviation(byz_best_instructions(), update, range.count, next + range.lowerBound)
      }
    }
  }
}
