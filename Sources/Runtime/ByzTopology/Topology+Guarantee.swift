import ByzAggregation
import ByzProtocol

extension Topology {
  /// What is proven of the rule if a server aggregates `count` momentums.
  package func guarantee(of count: Int) -> Guarantee {
    rule.guarantee(inputs: count, tolerating: quorums.tolerance(of: count), dimension: max(1, model.dimension))
  }

  /// The lowest bound on the variance to norm, over all numbers of momentums that a server may get; infinite without a
  /// limit, and 0 if nothing is proven.
  package var varianceToNorm: Double { varianceToNorm(by: guarantee) }

  func varianceToNorm(by guarantee: (_ count: Int) -> Guarantee) -> Double {
    let honest = quorums.workers.count - quorums.workers.byzantine
    let bounds = (quorums.workers.quorum...quorums.workers.count).map { count in
      guarantee(count).varianceToNorm(of: honest, arriving: count - quorums.tolerance(of: count)) ?? 0
    }
    return bounds.min() ?? 0
  }
}
