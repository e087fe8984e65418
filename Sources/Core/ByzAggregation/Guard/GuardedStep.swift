import ByzNumerics
import CKernels

/// The work on coordinates in one aggregation of ``GuardedMinimumDiameterAveraging``, whose symbols it uses.
///
/// It takes two passes, because the allowance of a tensor depends on all of its coordinates:
///
/// 1. `measure` computes b, the q_i, and the *excess* y - b within the limit of each coordinate.
/// 2. `finish` adds the allowed share of the excess to b, and updates the e_i.
struct GuardedStep: Sendable {
  /// How far a tensor may leave the clamp, as a share of the (f + 1)-th largest usual distance. With 0.2 or 0.3, models
  /// gain little without attack, and lose much under attack.
  static let allowance = 0.1

  private let inputs: [Vector]
  private let histories: [SenderHistory]
  /// The total weight of the steps in each q_i, with this one.
  private let totals: [Float]
  private let f: Int
  /// The p_i and r^2.
  private let present: DistanceMatrix.GuardFit
  /// The v_i divided by their sum.
  private let shares: [Float]
  private let weight, decay: Float
  private let network: SelectionNetwork
  private let pieces: TensorPieces

  init(
    inputs: [Vector], histories: [SenderHistory], f: Int, present: DistanceMatrix.GuardFit, shares: [Float],
    weight: Float, decay: Float, context: AggregationContext
  ) {
    self.inputs = inputs
    self.histories = histories
    totals = histories.map(\.nextTotal)
    self.f = f
    self.present = present
    self.shares = shares
    self.weight = weight
    self.decay = decay
    network = SelectionNetwork(for: .middle, dropping: f, of: inputs.count)
    pieces = TensorPieces(length: commonLength(of: inputs), tensorSizes: context.tensorSizes, threads: context.threads)
  }

  /// Where a step writes. Threads write to disjoint pieces.
  private struct Outputs: @unchecked Sendable {
    /// First b, and then a.
    let result: UnsafeMutablePointer<Float>
    /// First the result of MDA, and then the excess.
    let excess: UnsafeMutablePointer<Float>
    /// The vectors of the next histories; empty if these are not needed.
    let deviations, squares: [UnsafeMutablePointer<Float>]
  }

  /// Returns a and the u_i.
  ///
  /// - Parameters:
  ///   - selected: the inputs that MDA has selected.
  ///   - updated: gets the next histories, and may be the present ones. Empty if they are not needed.
  func result(averaging selected: [Int], writing updated: [SenderHistory]) -> (vector: Vector, weights: [Float]) {
    let center = mean(of: selected.map { inputs[$0] }, threads: pieces.threads)
    let result = Vector(uninitialized: center.count) { _ in }
    var inputWeights: [Float] = []
    Vector.overwrite([result, center] + updated.map(\.deviation) + updated.map(\.squares)) { vectors in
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

  /// The (f + 1)-th largest of the senders' `values`. An honest sender has at least that value.
  private func robustMaximum(of values: some Sequence<Double>) -> Double { values.sorted(by: >)[f] }

  /// The share of a tensor's excess that fits into its allowance.
  ///
  /// - Parameters:
  ///   - excess: the squared norm of the excess.
  ///   - squares: the sum of each q_i over the tensor.
  private func allowedShare(ofExcess excess: Double, squares: some Sequence<Double>) -> Float {
    let limit = Self.allowance * robustMaximum(of: squares).squareRoot()
    let length = excess.squareRoot()
    return length <= limit ? 1 : Float(limit / length)
  }

  /// The u_i for these Q_i, which may be infinite.
  private func weights(ofSquares squares: [Double]) -> [Float] {
    let limit = robustMaximum(of: squares)
    let calm = present.squaredRadius < limit ? 1 - present.squaredRadius / limit : 0
    return zip(squares, present.weights).map { Float(($0 <= limit ? 1 : limit / $0) * max($1, calm)) }
  }

  /// - Parameter sums: gets the sum of each q_i over `range`, and then the squared norm of the excess there.
  private func measure(_ range: Range<Int>, writing outputs: Outputs, sums: UnsafeMutablePointer<Double>) {
    let count = inputs.count
    let clamped = outputs.result + range.lowerBound
    let excess = outputs.excess + range.lowerBound
    let offset = SenderHistory.offset(of: range.lowerBound)
    withUnsafeTemporaryAllocation(of: Float.self, capacity: count * range.count) { buffer in
      let squares = inputs.indices.map { buffer.baseAddress?.advanced(by: $0 * range.count) }
      withElements(of: inputs + histories.map(\.deviation), in: range) { rows in
        clamp(rows, length: range.count, to: clamped, excess: excess)
        for sender in inputs.indices {
          let update = byz_distance_update(
            row: rows[sender], center: clamped,
            previous: histories[sender].squares.storedBytes.baseAddress?
              .advanced(by: offset), share: 1 / totals[sender], squares: squares[sender],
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
  ///   - excess: has the result of MDA, and gets y - b.
  private func clamp(
    _ rows: [UnsafePointer<Float>?], length: Int, to clamped: UnsafeMutablePointer<Float>,
    excess: UnsafeMutablePointer<Float>
  ) {
    rows.withUnsafeBufferPointer { rows in
      shares.withUnsafeBufferPointer { shares in
        network.withNetwork { network, scratch in
          let arguments = byz_guard(
            rows: rows.baseAddress, deviations: rows.baseAddress?.advanced(by: shares.count), center: excess,
            shares: shares.baseAddress, count: shares.count, dropped: f, weight: weight, network: network)
          byz_guard_center(byz_best_instructions(), arguments, length, scratch, clamped, excess)
        }
      }
    }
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
