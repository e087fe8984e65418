import ByzNumerics
import ByzProtocol

/// One clock for the records of all hosts: that of the median server.
///
/// All nodes complete a step at about the same moment. So if a node's times of the same steps differ from the median
/// server's by far more than a step takes, its clock is wrong by that much.
struct RunClock {
  /// By how many seconds the clock of a node is ahead. Nodes whose clocks seem right are missing.
  private(set) var offsets: [NodeID: Double] = [:]
  /// The duration of a usual step in seconds; nil until nodes know it.
  let stepSeconds: Double?
  private let leaders: [NodeAccount]

  private static let minOffsetSeconds = 2.0
  /// A worker with a long step can be behind by so many.
  private static let minOffsetSteps = 2.0
  private static let samples = 8

  /// - Parameter leaders: those of `accounts` whose steps count as the run's.
  init(_ accounts: [NodeAccount], leaders: [NodeAccount]) {
    self.leaders = leaders
    stepSeconds = median(of: leaders.compactMap { $0.heartbeat?.stepSeconds })
    let reference = leaders.map(\.stepsSinceRollback)
    for account in accounts {
      let steps = account.stepsSinceRollback
      let samples = stride(from: 0, to: steps.count, by: max(1, steps.count / Self.samples)).map { steps[$0] }
      // A node makes up for the steps of a pause afterwards, and so all of them equally late.
      let pauses = account.periods.filter { $0.state == .paused }
      let differences = samples.compactMap { own -> Double? in
        guard let time = Self.time(of: own.step, in: reference) else { return nil }
        return pauses.contains { $0.start <= time && time < $0.limit } ? nil : own.time - time
      }
      guard let offset = median(of: differences), let stepSeconds else { continue }
      let noise = Self.minOffsetSteps * max(stepSeconds, account.heartbeat?.stepSeconds ?? 0)
      // A difference in only some steps is a delay.
      let isSteady = differences.count { abs($0 - offset) < abs(offset) / 2 } > max(2, differences.count * 2 / 3)
      if abs(offset) > max(Self.minOffsetSeconds, noise), isSteady { offsets[account.node] = offset }
    }
  }

  /// When the median leader has completed `step`; nil unless most of them say.
  private static func time(of step: Int, in leaders: [[(step: Int, time: Double)]]) -> Double? {
    let times = leaders.compactMap { leader in
      leader.last(ofPrefix: { $0.step <= step }).flatMap { $0.step == step ? $0.time : nil }
    }
    return 2 * times.count > leaders.count ? times.upperMedian : nil
  }

  /// The step that the median leader had completed at `time`.
  func step(at time: Double) -> Int {
    let steps = leaders.map { leader in
      let own = time + offsets[leader.node, default: 0]
      return leader.steps.last(ofPrefix: { $0.time <= own })?.step ?? 0
    }
    return steps.upperMedian ?? 0
  }
}

extension NodeAccount {
  /// The last of `steps`, among which none is repeated.
  fileprivate var stepsSinceRollback: [(step: Int, time: Double)] {
    var first = max(0, steps.count - 1)
    while first > 0, steps[first - 1].step < steps[first].step { first -= 1 }
    return Array(steps[first...])
  }
}

extension Array {
  /// The last element for which `isInPrefix` holds, by binary search. All such elements must precede the others.
  fileprivate func last(ofPrefix isInPrefix: (Element) -> Bool) -> Element? {
    var low = 0
    var high = count
    while low < high {
      let middle = (low + high) / 2
      if isInPrefix(self[middle]) { low = middle + 1 } else { high = middle }
    }
    return low > 0 ? self[low - 1] : nil
  }
}
