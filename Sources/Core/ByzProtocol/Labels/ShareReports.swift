import ByzNumerics

/// A server's collection of the workers' `ClassShares`, and the reference that it makes of them.
///
/// A report is not signed, so a Byzantine worker can give each server another one. That gains it nothing: each honest
/// reference is near the honest reports, and workers take a median of the references.
struct ShareReports: Sendable {
  private let configuration: ProtocolConfiguration
  private var reports: [NodeID: ClassShares] = [:]
  private var hasChanged = false
  /// The workers that have reported since they last got the reference.
  private var unanswered: Set<NodeID> = []
  /// The reference, and for each class whether at most f_w workers can have it.
  private var current: (shares: [Double], isScarce: [Bool])?
  /// The earliest step for the next reference, and the wait that follows that one. Each reference tells workers that
  /// vary their reports something about the others', so the wait doubles each time.
  private var nextUpdate = (step: 0, wait: 0)

  /// The number of iterations in `reference(of:tolerating:)`.
  private static let rounds = 10

  init(_ configuration: ProtocolConfiguration) { self.configuration = configuration }

  mutating func take(_ shares: ClassShares, from worker: NodeID) {
    if reports.updateValue(shares, forKey: worker) != shares { hasChanged = true }
    unanswered.insert(worker)
  }

  /// The messages that precede the model of `step`.
  ///
  /// The first reference waits for all reports, or for the end of an interval. From a reference with and one without a
  /// site, other workers could estimate that site's shares.
  mutating func answers(at step: Int, excluding convicted: Set<NodeID>) -> [Action] {
    if reports.isEmpty { return [] }
    let workers = configuration.quorums.workerIDs
    let isFirstAndComplete = current == nil && reports.count == workers.count
    if hasChanged, step >= nextUpdate.step, isFirstAndComplete || step.isMultiple(of: configuration.sharesInterval) {
      update(from: workers.filter { !convicted.contains($0) }.compactMap { reports[$0]?.values })
      if current != nil { nextUpdate = (step + nextUpdate.wait, 2 * nextUpdate.wait + configuration.sharesInterval) }
    }
    guard let current else { return [] }
    defer { unanswered = [] }
    return unanswered.sorted().compactMap { worker in
      // A site is told only of the classes that it claims to have.
      let own = reports[worker]?.values ?? []
      let isScarce = current.isScarce.enumerated().map { $1 && $0 < own.count && own[$0] > 0 }
      return ClassShares(proportionalTo: current.shares, isScarce: isScarce).map {
        .send(.classShares($0), to: [worker])
      }
    }
  }

  private mutating func update(from reports: [[Float]]) {
    hasChanged = false
    let workers = configuration.quorums.workers
    // Honest workers have the same number of classes, and any 2 f_w + 1 reports have an honest majority.
    let classes = reports.map(\.count).upperMedian
    let fitting = reports.filter { $0.count == classes }.map { $0.map(Double.init) }
    guard fitting.count > 2 * workers.byzantine else { return }
    let isScarce = fitting[0].indices.map { label in
      workers.count - fitting.count { $0[label] == 0 } <= workers.byzantine
    }
    current = (Self.reference(of: fitting, tolerating: workers.byzantine), isScarce)
    unanswered = Set(configuration.quorums.workerIDs)
  }

  /// The mean of `reports` in which none counts as further away than the (f + 1)-th furthest.
  ///
  /// It starts from the median of each class, which is itself too low for a class that few sites have.
  static func reference(of reports: [[Double]], tolerating f: Int) -> [Double] {
    var center = reports[0].indices.map { label in reports.map { $0[label] }.upperMedian ?? 0 }
    for _ in 0..<rounds {
      let offsets = reports.map { zip($0, center).map(-) }
      let lengths = offsets.map { $0.reduce(0) { $0 + $1 * $1 }.squareRoot() }
      let limit = lengths.sorted(by: >)[f]
      for (offset, length) in zip(offsets, lengths) {
        let weight = (length <= limit ? 1 : limit / length) / Double(reports.count)
        for label in center.indices { center[label] += weight * offset[label] }
      }
    }
    // Rounding can leave a tiny negative share.
    return center.map { max(0, $0) }
  }
}
