import ByzProtocol

/// What became of the peers' vectors in some steps of a node.
public struct Tally: Equatable, Sendable {
  /// The number of steps.
  public var steps = 0
  /// By peer: the number of steps in which its vector arrived in time.
  public var arrived: [Int] = []
  /// By worker: the number of steps in which the rule used its momentum. Empty for a worker's steps.
  public var used: [Int] = []
}

extension Tally {
  /// No steps of a node with `role`.
  init(of role: Role, in quorums: Quorums) {
    arrived = Array(repeating: 0, count: (role == .server ? quorums.workers : quorums.servers).count)
    used = role == .server ? arrived : []
  }

  /// Counts the step in `event`, if it has one. Skips unknown and repeated peers, since the event may be untrusted.
  mutating func count(_ event: MetricsLine.Event) {
    func count(_ peers: [NodeID], _ role: Role, in counts: inout [Int]) {
      let before = counts
      for peer in peers where peer.role == role && before.indices ~= peer.index {
        counts[peer.index] = before[peer.index] + 1
      }
    }
    switch event {
    case .updated(_, let workers, let selected, _, _) where !used.isEmpty:
      count(workers + selected, .worker, in: &arrived)
      count(selected, .worker, in: &used)
    case .estimated(_, _, let servers, _, _) where used.isEmpty: count(servers, .server, in: &arrived)
    default: return
    }
    steps += 1
  }

  /// Adds the counts of `other`. It has more or fewer peers if the members have changed.
  mutating func add(_ other: Tally) {
    steps += other.steps
    for index in 0..<min(arrived.count, other.arrived.count) { arrived[index] += other.arrived[index] }
    for index in 0..<min(used.count, other.used.count) { used[index] += other.used[index] }
  }

  /// Whether a node can have these counts after `step` steps.
  func isPossible(at step: Int) -> Bool {
    steps >= 0 && steps <= step && (arrived + used).allSatisfy { 0...steps ~= $0 }
      && zip(used, arrived).allSatisfy { $0 <= $1 }
  }
}
