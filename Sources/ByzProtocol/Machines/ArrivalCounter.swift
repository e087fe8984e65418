/// A server's record of when each worker's momentums arrived, and of how often the rule used them.
struct ArrivalCounter {
  private struct Worker {
    var counts = MomentumCounts()
    var counted = -1
    /// Whether the momentum of the current step arrived after the quorum was complete.
    var isInGrace = false
    /// When the server sent the worker the last few models whose momentums have not arrived.
    var models: [(step: Int, sentAt: Duration)] = []
    var needed = RecentTimes()
  }

  private static let maxModels = 4

  private var byWorker: [Worker]
  private var allowed = RecentTimes()
  private var quorumTimes = RecentTimes()
  /// When the last momentum of the current step's quorum arrived.
  private var completed = Duration.zero
  private var steps = 0
  /// The latest consecutive steps that the server aggregated.
  private var aggregated = 0..<0
  private var began = Duration.zero

  init(workers: Int) { byWorker = Array(repeating: Worker(), count: workers) }

  mutating func begin(_ step: Int, at time: Duration) {
    began = time
    completed = time
    if step != aggregated.upperBound { aggregated = step..<step }
    for worker in byWorker.indices { byWorker[worker].isInGrace = false }
  }

  mutating func modelSent(of step: Int, to worker: NodeID, at time: Duration) {
    guard !byWorker[worker.index].models.contains(where: { $0.step == step }) else { return }
    if byWorker[worker.index].models.count == Self.maxModels { byWorker[worker.index].models.removeFirst() }
    byWorker[worker.index].models.append((step, time))
  }

  /// - Parameter isQuorumComplete: whether other workers' momentums completed the quorum before.
  mutating func receive(_ step: Int, from worker: NodeID, at time: Duration, isQuorumComplete: Bool) {
    let index = worker.index
    if let model = byWorker[index].models.firstIndex(where: { $0.step == step }) {
      byWorker[index].needed.record(time - byWorker[index].models.remove(at: model).sentAt)
    }
    if isQuorumComplete { byWorker[index].isInGrace = true } else if step == aggregated.upperBound { completed = time }
    guard aggregated ~= step, step > byWorker[index].counted else { return }
    byWorker[index].counted = step
    byWorker[index].counts.late += 1
  }

  mutating func aggregate(_ step: Int, _ contributors: [NodeID], selected: [NodeID], at time: Duration) {
    // In the first step, processes start one after the other.
    if steps > 0 { quorumTimes.record(completed - began) }
    steps += 1
    aggregated = aggregated.lowerBound..<step + 1
    allowed.record(time - began)
    for worker in Set(contributors) {
      byWorker[worker.index].counted = step
      if byWorker[worker.index].isInGrace {
        byWorker[worker.index].counts.grace += 1
      } else {
        byWorker[worker.index].counts.early += 1
      }
    }
    for worker in Set(selected) { byWorker[worker.index].counts.used += 1 }
  }

  /// How long a quorum usually takes; zero if unknown.
  var quorumTime: Duration { quorumTimes.median ?? .zero }

  /// When the momentum of `worker` arrived in the step that was aggregated last. Valid until the next event.
  func arrival(of worker: NodeID) -> Arrival {
    let record = byWorker[worker.index]
    let timing: Arrival.Timing = record.counted != aggregated.last ? .late : record.isInGrace ? .grace : .early
    return Arrival(timing, quorumMicroseconds: quorumTime.wholeMicroseconds)
  }

  /// Nil before the first aggregation.
  var counts: [NodeID: MomentumCounts]? {
    guard steps > 0 else { return nil }
    let usual = byWorker.map(\.counts.used).upperMedian
    let workers = byWorker.enumerated().map { index, record in
      var counts = record.counts
      counts.steps = steps
      counts.medianUsed = usual
      counts.neededMicroseconds = record.needed.median?.wholeMicroseconds ?? 0
      counts.allowedMicroseconds = allowed.median?.wholeMicroseconds ?? 0
      return (NodeID.worker(index), counts)
    }
    return Dictionary(uniqueKeysWithValues: workers)
  }
}

extension Duration {
  fileprivate var wholeMicroseconds: Int { Int(self / .microseconds(1)) }
}
