import ByzNumerics

/// What a node needs in order to continue from a step after a restart.
package struct Checkpoint: Sendable {
  /// t: the step to continue from.
  package let step: Int
  /// The model theta_t. A worker has only the final one.
  package let model: Vector?
  /// The node's momentum m after step t - 1; nil for zeros.
  package let momentum: Vector?
  /// A server's second moment v after step t - 1, if its optimizer is Adam or Yogi; nil for zeros.
  package let secondMoment: Vector?
  /// `RuleMemory.saved` of a server, such as its aggregate of step t - 1.
  package let aggregate: Vector?
  /// A server's `RuleMemory.records` without vectors, such as the workers' standing.
  package let ruleRecords: [Int: Vector]

  package init(
    step: Int, model: Vector? = nil, momentum: Vector? = nil, secondMoment: Vector? = nil, aggregate: Vector? = nil,
    ruleRecords: [Int: Vector] = [:]
  ) {
    self.step = step
    self.model = model
    self.momentum = momentum
    self.secondMoment = secondMoment
    self.aggregate = aggregate
    self.ruleRecords = ruleRecords
  }
}

extension Checkpoint {
  /// How many of its periodic checkpoints a node keeps, and how many of its newest ones.
  package static let kept = 4

  /// How many checkpoints a node keeps at most, besides those that `DiskListings` shares with single servers.
  package static let maxCount = 5 * kept + 1

  /// The steps whose checkpoints are kept: the newest ones, and the newest that all nodes save, so that stopped servers
  /// have one in common.
  ///
  /// - Parameters:
  ///   - steps: the steps of the existing checkpoints.
  ///   - every: the interval, in steps, at which all nodes save one; 0 for never.
  ///   - current: the step that the node has just saved. Later checkpoints are of an earlier generation. They are kept
  ///     separately, so that they evict no new ones, and the run can still return to them.
  ///   - common: the newest step that a quorum of servers is known to have saved, which may be 0; nil for a worker.
  ///     That checkpoint stays, and so do the next few: other servers may already know that a quorum has one of those.
  package static func kept(
    of steps: some Collection<Int>, savedEvery every: Int, at current: Int = .max, common: Int? = nil
  ) -> Set<Int> {
    let groups = [steps.filter { $0 <= current }.sorted(), steps.filter { $0 > current }.sorted()]
    let newest = groups.flatMap { $0.suffix(kept) + $0.filter { every > 0 && $0 % every == 0 }.suffix(kept) }
    return Set(newest + steps.filter { $0 >= common ?? .max }.sorted().prefix(1 + kept))
  }

  /// The checkpoint to delete next on a full disk; nil if only those are left that a node never gives up: that of
  /// `common`, those in `shared`, the newest one, and the newest periodic one.
  ///
  /// - Parameter steps: in ascending order. The other parameters are those of `kept`.
  package static func expendable(of steps: [Int], savedEvery every: Int, common: Int?, shared: Set<Int>) -> Int? {
    let needed = [steps.first { $0 >= common ?? .max }, steps.last, steps.last { every > 0 && $0 % every == 0 }]
    return steps.first { !needed.contains($0) && !shared.contains($0) }
  }
}

extension [Checkpoint] {
  /// These checkpoints, with `newer` ones in place of those of the same steps; ordered by step.
  package func updated(with newer: [Checkpoint]) -> [Checkpoint] {
    (filter { old in !newer.contains { $0.step == old.step } } + newer).sorted { $0.step < $1.step }
  }

  /// The checkpoint whose step is nearest to `step`; of two, the earlier one.
  func nearest(to step: Int) -> Checkpoint? {
    self.min { (abs($0.step - step), $0.step) < (abs($1.step - step), $1.step) }
  }
}
