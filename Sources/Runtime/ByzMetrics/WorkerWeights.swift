import ByzProtocol

/// How much a server's rule lets each worker count in the long run (`RuleState.senderWeights`), over its samples.
package struct WorkerWeights {
  private var totals: [String: (samples: Int, sum: Double)] = [:]

  package init() {}

  /// - Parameter workers: the senders of the sample's inputs, ascending.
  package mutating func add(_ sample: AggregationSample, from workers: [NodeID]) {
    guard sample.weights.count == workers.count else { return }
    for (worker, weight) in zip(workers, sample.weights) {
      let (samples, sum) = totals["\(worker)"] ?? (0, 0)
      totals["\(worker)"] = (samples + 1, sum + weight)
    }
  }

  /// By worker: its mean weight, from 0 to 1. Empty if the rule has no weights.
  package var means: [String: Double] {
    totals.mapValues { $0.sum / Double($0.samples) }.filter { 0...1 ~= $0.value }
  }
}
