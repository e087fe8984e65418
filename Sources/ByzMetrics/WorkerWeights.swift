import ByzNumerics
import ByzProtocol

/// Compares the workers' momentums with the aggregate and with each other, over a server's samples.
package struct WorkerComparison {
  private struct Account {
    var samples = 0
    /// The sum of the projected differences from the aggregate.
    var difference = [Double](repeating: 0, count: projections * Vector.projectionCount)
    /// The sum of the aggregate's norms.
    var norm = 0.0
    /// The sum of its lasting weights; nil if the rule has none.
    var weight: Double?
    /// By earlier worker: the number of samples in which both sent the same vector.
    var matches: [NodeID: Int] = [:]
  }

  /// Projections take the place of a vector for each worker. The standard error of a norm is an eighth with four.
  private static let projections = 4
  /// Bounds the counts of a large group to a few for each member.
  private static let maxMatches = 4

  private let seed: UInt64
  private var accounts: [NodeID: Account] = [:]

  package init(seed: UInt64) { self.seed = seed }

  /// - Parameter workers: the senders of the sample's inputs, ascending.
  package mutating func add(_ sample: AggregationSample, from workers: [NodeID]) {
    let centre = projection(of: sample.aggregate)
    let inputs = sample.inputs
    for (index, worker) in workers.enumerated() {
      var account = accounts[worker] ?? Account()
      account.samples += 1
      account.norm += sample.aggregate.norm
      if sample.weights.count == workers.count { account.weight = (account.weight ?? 0) + sample.weights[index] }
      for (lane, value) in projection(of: inputs[index]).enumerated() {
        account.difference[lane] += value - centre[lane]
      }
      let norm = inputs[index].norm
      var matches = 0
      // Workers that have nothing to learn agree on zeros.
      for other in 0..<index where norm > 0 && matches < Self.maxMatches {
        guard inputs[other].norm == norm, inputs[other] == inputs[index] else { continue }
        account.matches[workers[other], default: 0] += 1
        matches += 1
      }
      accounts[worker] = account
    }
  }

  /// By worker: the norm of its mean difference from the aggregate, divided by the aggregate's mean norm.
  package var deviations: [String: Double] {
    byName { account in
      let squares = account.difference.reduce(0) { $0 + $1 * $1 } / Double(Self.projections)
      let deviation = squares.squareRoot() / account.norm
      return Plausible.isMetric(deviation) ? deviation : nil
    }
  }

  /// By worker: the mean of its lasting weights, from 0 to 1. Empty if the rule has none.
  package var weights: [String: Double] {
    byName { account in account.weight.map { $0 / Double(account.samples) }.flatMap { 0...1 ~= $0 ? $0 : nil } }
  }

  /// By worker: the first worker that sent the same vector in most of its samples.
  package var sameAs: [String: String] {
    byName { account in account.matches.filter { 2 * $0.value > account.samples }.keys.min()?.description }
  }

  private func byName<Value>(_ value: (Account) -> Value?) -> [String: Value] {
    accounts.reduce(into: [:]) { $0["\($1.key)"] = value($1.value) }
  }

  private func projection(of vector: Vector) -> [Double] {
    let vector = vector.decoded
    // A projection uses consecutive seeds, one for 64 elements.
    return (0..<Self.projections).flatMap { vector.projection(seed: seed &+ UInt64($0) << 48) }.map { Double($0) }
  }
}
