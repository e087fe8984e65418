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

// These methods run for each line of a long file. They use `while`, since `for` is slow in a module that is not optimised.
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
      var place = 0
      while place < peers.count {
        let peer = peers[place]
        if peer.role == role, peer.index >= 0, peer.index < before.count { counts[peer.index] = before[peer.index] + 1 }
        place += 1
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
    func add(_ more: [Int], to counts: inout [Int]) {
      var index = min(counts.count, more.count)
      while index > 0 {
        index -= 1
        counts[index] += more[index]
      }
    }
    steps += other.steps
    add(other.arrived, to: &arrived)
    add(other.used, to: &used)
  }

  /// Whether a node can have these counts after `step` steps.
  func isPossible(at step: Int) -> Bool {
    guard steps >= 0, steps <= step, used.count <= arrived.count else { return false }
    var index = 0
    while index < arrived.count {
      let used = index < used.count ? used[index] : 0
      guard used >= 0, used <= arrived[index], arrived[index] <= steps else { return false }
      index += 1
    }
    return true
  }
}
