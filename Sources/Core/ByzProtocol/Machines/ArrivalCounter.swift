import ByzNumerics

/// A server's record of when each worker's momentums arrived, and of how much they counted.
struct ArrivalCounter {
  private struct Worker {
    var counts = MomentumCounts()
    var counted = -1
    /// Whether the momentum of the current step arrived after the quorum was complete.
    var isInGrace = false
    /// When the server sent the worker the last few models whose momentums have not arrived.
    var models: [(step: Int, sentAt: Duration)] = []
    var needed = RecentTimes()
    var lastArrival = Duration.zero
    /// The last step in which the server extended the grace period for this worker.
    var extendedIn = -1
    /// The first step in which that may happen again.
    var nextExtension = Int.min
  }

  private static let maxModels = 4
  /// A worker gets at most two extensions in a row, and on average at most one in this many steps.
  private static let extensionPeriod = 8

  private let workers: Group
  /// Indexed by the worker's position in `workers`.
  private var byWorker: [Worker]
  private var quorumTimes = RecentTimes()
  /// When the last momentum of the current step's quorum arrived.
  private var completed = Duration.zero
  private var steps = 0
  /// The latest consecutive steps that the server aggregated.
  private var aggregated = 0..<0
  private var began = Duration.zero

  init(workers: Group) {
    self.workers = workers
    byWorker = Array(repeating: Worker(), count: workers.count)
  }

  private func position(of worker: NodeID) -> Int? { workers.position(of: worker.index) }

  mutating func begin(_ step: Int, at time: Duration) {
    began = time
    completed = time
    if step != aggregated.upperBound { aggregated = step..<step }
    for worker in byWorker.indices { byWorker[worker].isInGrace = false }
  }

  mutating func modelSent(of step: Int, to worker: NodeID, at time: Duration) {
    guard let position = position(of: worker) else { return }
    guard !byWorker[position].models.contains(where: { $0.step == step }) else { return }
    if byWorker[position].models.count == Self.maxModels { byWorker[position].models.removeFirst() }
    byWorker[position].models.append((step, time))
  }

  /// - Parameter isQuorumComplete: whether other workers' momentums completed the quorum before.
  mutating func receive(_ step: Int, from worker: NodeID, at time: Duration, isQuorumComplete: Bool) {
    guard let position = position(of: worker) else { return }
    if let model = byWorker[position].models.firstIndex(where: { $0.step == step }) {
      // A late worker begins only when it has finished its previous momentum.
      let start = max(byWorker[position].models.remove(at: model).sentAt, byWorker[position].lastArrival)
      byWorker[position].needed.record(time - start)
      byWorker[position].lastArrival = time
    }
    if isQuorumComplete {
      byWorker[position].isInGrace = true
    } else if step == aggregated.upperBound {
      completed = time
    }
    guard aggregated ~= step, step > byWorker[position].counted else { return }
    byWorker[position].counted = step
    byWorker[position].counts.late += 1
  }

  mutating func aggregate(_ step: Int, _ contributors: [NodeID], selected: Selection, at time: Duration) {
    // In the first step, processes start one after the other.
    if steps > 0 { quorumTimes.record(completed - began) }
    steps += 1
    aggregated = aggregated.lowerBound..<step + 1
    for position in Set(contributors).compactMap(position(of:)) {
      byWorker[position].counted = step
      if byWorker[position].isInGrace {
        byWorker[position].counts.grace += 1
      } else {
        byWorker[position].counts.early += 1
      }
    }
    for (worker, weight) in zip(selected.workers, selected.weights) {
      guard let position = position(of: worker) else { continue }
      byWorker[position].counts.used = Selection.rounded(byWorker[position].counts.used + weight)
    }
  }

  /// The extended deadline for a *straggler*: the time at which its model was sent, plus `allowed`. Nil if `worker`
  /// does not qualify.
  ///
  /// A straggler is fast enough, but has begun `step` late, as after a restart. It would begin the next step late, too,
  /// and so on. One longer step brings it back. For example, the others need 120 s, and the straggler 145 s of the 150
  /// s that are allowed. If it begins 60 s late, the step ends after 205 s, and all begin the next one together.
  ///
  /// A Byzantine worker could pose as a straggler to double a step's time, so `extensionPeriod` limits extensions.
  func extendedDeadline(of worker: NodeID, in step: Int, allowing allowed: Duration) -> Duration? {
    guard let record = position(of: worker).map({ byWorker[$0] }) else { return nil }
    let hasSentSinceExtension = record.counted >= record.extendedIn
    guard step >= record.nextExtension, hasSentSinceExtension, let needed = record.needed.shortest, needed <= allowed
    else { return nil }
    return record.models.first { $0.step == step }.map { min($0.sentAt, began + allowed) + allowed }
  }

  mutating func recordExtension(of worker: NodeID, in step: Int) {
    guard let position = position(of: worker) else { return }
    byWorker[position].extendedIn = step
    byWorker[position].nextExtension = max(step, byWorker[position].nextExtension + Self.extensionPeriod)
  }

  /// How long a quorum usually takes; zero if unknown.
  var quorumTime: Duration { quorumTimes.median ?? .zero }

  /// Whether the momentum of `worker` was part of the quorum that was aggregated last. Valid until the next event.
  func wasEarly(_ worker: NodeID) -> Bool {
    position(of: worker).map { byWorker[$0].counted == aggregated.last && !byWorker[$0].isInGrace } ?? false
  }

  /// Nil before the first aggregation.
  var counts: [NodeID: MomentumCounts]? {
    guard steps > 0 else { return nil }
    let usual = byWorker.map(\.counts.used).upperMedian ?? 0
    let times = byWorker.compactMap(\.needed.median).sorted()
    let usualTime = times.isEmpty ? .zero : times[(times.count - 1) / 2]
    let entries = zip(workers.indices, byWorker).map { index, record in
      var counts = record.counts
      counts.steps = steps
      counts.medianUsed = usual
      counts.neededMicroseconds = record.needed.median?.wholeMicroseconds ?? 0
      counts.medianNeededMicroseconds = usualTime.wholeMicroseconds
      return (NodeID.worker(index), counts)
    }
    return Dictionary(uniqueKeysWithValues: entries)
  }
}
