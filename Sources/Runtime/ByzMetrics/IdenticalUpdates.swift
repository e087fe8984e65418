import ByzNumerics
import ByzProtocol

/// Measures on a server's samples how often a worker sends the same vector as another one. Zeros do not count.
package struct IdenticalUpdates {
  private var samples: [NodeID: Int] = [:]
  private var matches: [NodeID: Int] = [:]

  package init() {}

  /// - Parameter workers: the senders of the sample's inputs, ascending.
  package mutating func add(_ sample: AggregationSample, from workers: [NodeID]) {
    guard sample.inputs.count == workers.count else { return }
    let sent = zip(workers, sample.inputs).filter { !$1.isZero }
    for (worker, vector) in sent {
      samples[worker, default: 0] += 1
      if sent.contains(where: { $0 != worker && $1 == vector }) { matches[worker, default: 0] += 1 }
    }
  }

  /// The workers that did so in most of their samples; nil if there are none.
  package var workers: [String]? {
    let found = matches.filter { 2 * $0.value > samples[$0.key, default: 0] }
    return found.isEmpty ? nil : found.keys.sorted().map(\.description)
  }
}
