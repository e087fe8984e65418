import ByzAggregation

/// The peers that have said that they left the run, each with the first step in which it takes no part.
///
/// A worker leaves when its own training loop ends early. A server leaves when too many workers have, and the remaining
/// nodes follow the servers. Nodes need no agreement for this, since none skips a step.
///
/// A Byzantine peer may say so to some nodes only, or continue afterwards. That gains it little over silence:
///
/// 1. A node only stops waiting for the peer. The rule's f stays as it is, because an honest worker may have left.
/// 2. A node stops only if more peers of a role have left than may be Byzantine, so that an honest one is among them.
struct Departures {
  private let quorums: Quorums
  private(set) var steps: [NodeID: Int]
  /// Those that left in an earlier generation or process, and have not said so again.
  private var inherited: Set<NodeID>
  /// The workers that have sent nothing since a new generation began. They may have left while this node was down, or
  /// at a later step than the run has gone back to. No quorum needs them, but no node stops because of them.
  private(set) var unheard: Set<NodeID>

  init(_ quorums: Quorums, inheriting state: CrossGenerationState.Durable = CrossGenerationState.Durable()) {
    self.quorums = quorums
    steps = state.departures
    inherited = Set(state.departures.keys)
    unheard = state.generations.entered > 0 ? Set(quorums.workerIDs) : []
  }

  mutating func note(_ peer: NodeID, leftAt step: Int) {
    steps[peer] = step
    inherited.remove(peer)
  }

  /// Records a message from `peer`. A request shows that an `inherited` departure no longer holds: a peer that is still
  /// running when a new generation begins takes part again.
  mutating func hear(_ message: Message, from peer: NodeID) {
    if !message.isFarewell { unheard.remove(peer) }
    if case .request = message, inherited.remove(peer) != nil { forget(peer) }
  }

  /// Forgets that `peer` has left, because it has sent a vector of `step` or, with nil, may have been restarted. A peer
  /// that is still leaving says so again.
  mutating func forget(_ peer: NodeID, seenAt step: Int? = nil) {
    if let left = steps[peer], step ?? left >= left { steps[peer] = nil }
  }

  /// The peers of `role` that take no part in `step`; by default all that have left.
  func of(_ role: Role, at step: Int = .max) -> [NodeID: Int] {
    steps.filter { $0.key.role == role && $0.value <= step }
  }

  /// Whether no quorum of `role` is left for `step`, and an honest node is among those that left.
  func areTooMany(of role: Role, at step: Int = .max) -> Bool {
    let group = role == .server ? quorums.servers : quorums.workers
    return of(role, at: step).count >= group.departuresToStop
  }
}

extension Group {
  /// The number of departures from this group at which the other nodes stop: max(f, n - q) + 1.
  package var departuresToStop: Int { max(byzantine, count - quorum) + 1 }
}

extension Quorums {
  /// How many momentums a server waits for if workers can leave.
  ///
  /// A trusted server can have a quorum above n_w - f_w, and then stops waiting for up to f_w workers. The quorum `all`
  /// never falls, or attackers could leave out a delayed worker by causing a generation. No server continues with fewer
  /// than 2 f_w + 1 momentums, not even in a synchronous run: a missing worker may have left and not be Byzantine, and
  /// a restarted server cannot know.
  ///
  /// - Parameter left: how many workers have left.
  package func momentumQuorum(left: Int) -> Int {
    if workers.awaitsAll { return workers.count }
    let remaining = workers.count - min(left, workers.byzantine)
    return max(2 * workers.byzantine + 1, min(workers.quorum, remaining))
  }

  /// How many workers may leave, or be silent after others have left, while the run continues.
  package var spareWorkers: Int { workers.count - momentumQuorum(left: workers.count) }

  /// How many workers must enter a new generation: those that a step needs, and at most n_w - f_w.
  var workersForGeneration: Int { workers.count - max(spareWorkers, workers.byzantine) }

  /// Why `rule` cannot aggregate the momentums that remain after workers have left; nil if it can.
  package func violationAfterLeaving(under rule: some AggregationRule) -> String? {
    (workers.count - spareWorkers...workers.count).lazy.compactMap { count in
      rule.violation(inputs: count, tolerating: tolerance(of: count)).map { "with \(count) momentums, \($0)" }
    }.first
  }
}
