import ByzNumerics

/// How the sites of a Flower app choose their *target*: the number of examples within which each repeats its training
/// in a round.
///
/// A worker reports its size with each gradient. A server sends its target before each model, and a worker follows the
/// median of the servers' targets. No step waits for either message, so each site trains once in its first round.
///
/// A size gives no weight. A small claim only hides the liar's own size, and `maxFactor` limits a large one.
package struct EqualWork: Sendable {
  /// The largest target, as a multiple of the (f + 1)-th largest size, which is at most an honest site's.
  package static let maxFactor = 4

  /// The last number from each peer: a worker's size, or a server's target.
  private var numbers: [NodeID: Int] = [:]

  mutating func take(_ examples: Int, from peer: NodeID) { numbers[peer] = examples }

  /// A server's message to the workers that have reported: the largest size, within the limit.
  func proposal(tolerating f: Int, excluding convicted: some Collection<NodeID>) -> [Action] {
    let workers = numbers.keys.filter { !convicted.contains($0) }.sorted()
    let sizes = workers.compactMap { numbers[$0] }.sorted(by: >)
    guard sizes.count > f else { return [] }
    return [.send(.examples(min(sizes[0], Self.maxFactor * sizes[f])), to: workers)]
  }

  /// A worker's target; nil before 2f + 1 servers have sent theirs. It then lies between honest ones.
  func target(tolerating f: Int) -> Int? { numbers.count > 2 * f ? Array(numbers.values).upperMedian : nil }
}
