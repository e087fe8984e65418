import ByzAggregation

/// The workers whose momentums a rule has used in one step, and how much each has counted.
package struct Selection: Hashable, Sendable {
  /// Ascending.
  package let workers: [NodeID]
  /// For each of `workers`: its weight from 0 to 1, in whole hundredths.
  package let weights: [Double]
  /// The workers that have lost their standing, whether or not they were used.
  package let demoted: [NodeID]

  /// Below this `Aggregate.standings`, a worker has lost its standing.
  private static let minStanding = 0.5

  /// - Parameter weights: all are 1 unless this has a number from 0 to 1 for each worker.
  package init(_ workers: [NodeID], weights: [Double] = [], demoted: [NodeID] = []) {
    let areValid = weights.count == workers.count && weights.allSatisfy { 0...1 ~= $0 }
    self.workers = workers
    self.weights = areValid ? weights.map(Self.rounded) : workers.map { _ in 1 }
    self.demoted = demoted
  }

  /// A weight or a sum of weights in whole hundredths, so that rounding errors do not add up over a run.
  package static func rounded(_ weight: Double) -> Double { (100 * weight).rounded() / 100 }

  init(in aggregate: Aggregate, of contributors: [NodeID]) {
    self.init(
      aggregate.selected.map { contributors[$0] }, weights: aggregate.weights,
      demoted: zip(contributors, aggregate.standings).filter { $1 < Self.minStanding }.map(\.0))
  }
}

extension Selection: ExpressibleByArrayLiteral {
  package init(arrayLiteral workers: NodeID...) { self.init(workers) }
}
