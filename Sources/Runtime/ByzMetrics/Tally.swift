import ByzProtocol

/// What became of the peers' vectors in some steps of a node.
///
/// Counts are stored at the index of the peer's id, so that those in a file stay valid when a member leaves.
package struct Tally: Equatable, Sendable {
  /// The number of steps.
  package var steps = 0
  /// By peer: the number of steps in which its vector arrived in time.
  package var arrived: [Int] = []
  /// By worker: the sum of its momentum's weights in the rule, each from 0 to 1. Empty for a worker's steps.
  package var used: [Double] = []
  /// By worker: the number of steps in which it had lost its standing. As long as `used`.
  package var demoted: [Int] = []
  /// The number of steps with `InputReport.few`.
  package var fewInputs = 0

  package init(steps: Int = 0, arrived: [Int] = [], used: [Double] = [], demoted: [Int]? = nil, fewInputs: Int = 0) {
    self.steps = steps
    self.arrived = arrived
    self.used = used
    self.demoted = demoted ?? used.map { _ in 0 }
    self.fewInputs = fewInputs
  }
}

extension Tally {
  /// No steps of a node with `role`.
  package init(of role: Role, in quorums: Quorums) {
    arrived = Array(repeating: 0, count: (role == .server ? quorums.workers : quorums.servers).indexLimit)
    demoted = role == .server ? arrived : []
    used = demoted.map { _ in 0 }
  }

  /// Counts the step in `event`, if it has one. Skips unknown and repeated peers, since the event may be untrusted.
  package mutating func count(_ event: MetricsEvent) {
    func count(_ peers: [NodeID], _ role: Role, in counts: inout [Int]) {
      let before = counts
      for peer in peers where peer.role == role && before.indices.contains(peer.index) {
        counts[peer.index] = before[peer.index] + 1
      }
    }
    switch event {
    case .updated(_, let workers, let selected, _, _, let hasFewInputs) where !used.isEmpty:
      if hasFewInputs { fewInputs += 1 }
      count(workers + selected.workers + selected.demoted, .worker, in: &arrived)
      count(selected.demoted, .worker, in: &demoted)
      let before = used
      for (worker, weight) in zip(selected.workers, selected.weights)
      where worker.role == .worker && before.indices.contains(worker.index) {
        used[worker.index] = Selection.rounded(before[worker.index] + weight)
      }
    case .estimated(_, _, let servers, _, _) where used.isEmpty: count(servers, .server, in: &arrived)
    default: return
    }
    steps += 1
  }

  /// Adds the counts of `other`. It has more or fewer peers if the members have changed.
  package mutating func add(_ other: Tally) {
    func add(_ more: [Int], to counts: inout [Int]) {
      for index in 0..<min(counts.count, more.count) { counts[index] += more[index] }
    }
    steps += other.steps
    fewInputs += other.fewInputs
    add(other.arrived, to: &arrived)
    add(other.demoted, to: &demoted)
    for index in 0..<min(used.count, other.used.count) {
      used[index] = Selection.rounded(used[index] + other.used[index])
    }
  }

  /// Whether a node can have these counts after `step` steps.
  package func isPossible(at step: Int) -> Bool {
    steps >= 0 && steps <= step && used.count <= arrived.count && arrived.allSatisfy { $0 >= 0 && $0 <= steps }
      && demoted.count == used.count && zip(demoted, arrived).allSatisfy { $0 >= 0 && $0 <= $1 }
      && zip(used, arrived).allSatisfy { $0 >= 0 && $0 <= Double($1) } && 0...steps ~= fewInputs
  }
}
