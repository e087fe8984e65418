import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzTopology
import Testing

@testable import ByzNode

/// Warnings in a worker's log that its momentums hardly count.
@Suite struct InfluenceWatchTests {
  private let topology: Topology
  private var watch: InfluenceWatch

  init() throws {
    let text = """
      model: {analytic: quadratic}
      training: {steps: 2000, batch: 100}
      servers: {count: 1}
      workers: {count: 4}
      """
    topology = try Topology(yaml: text, file: "t.yaml")
    watch = InfluenceWatch(of: .worker(2), in: topology)
  }

  private static func counts(_ steps: Int, inTime: Int, used: Int, usual: Int) -> MomentumCounts {
    var counts = MomentumCounts()
    counts.steps = steps
    counts.early = inTime
    counts.late = steps - inTime
    counts.used = Double(used)
    counts.medianUsed = Double(usual)
    counts.neededMicroseconds = 240_000
    counts.medianNeededMicroseconds = 10_000
    return counts
  }

  /// The warnings after each tenth step, with the steps.
  private mutating func warnings(upTo steps: Int, _ counts: (Int) -> MomentumCounts) -> [(step: Int, text: String)] {
    stride(from: 10, through: steps, by: 10).compactMap { step in
      watch.warning(after: counts(step)).map { (step, $0) }
    }
  }

  @Test mutating func aSlowWorkerIsToldMoreAndMoreSeldom() {
    let found = warnings(upTo: 2_000) { Self.counts($0, inTime: $0 / 50, used: $0 / 100, usual: $0 / 2) }
    #expect(found.map(\.step) == [50, 110, 310, 710, 1510])
    #expect(
      found[1].text
        == "over the last 100 steps, worker-2 arrived in time in 2 % of the steps: it needs 0.2 s for a step, and the "
        + "median worker 10 ms; quorum.grace_share: 26 or work: 0.04 for it, if its program can do less, would fit; "
        + Finding.reference)
    #expect(
      watch.conclusion
        == "in 2000 counted steps, the work of worker-2 was in time in 2 %, and had a mean weight of 0.01 (the "
        + "median worker's: 0.50)")
  }

  @Test mutating func aWorkerWithLongRoundsIsToldOnceAfterTheThird() {
    let told = (1...10).filter { step in
      var counts = Self.counts(step, inTime: step, used: step, usual: step)
      counts.neededMicroseconds = 9_000_000
      counts.medianNeededMicroseconds = 3_000_000
      return watch.warning(after: counts)?.hasPrefix("worker-2 holds up the run: it needs 9.0 s") == true
    }
    #expect(told == [3])
  }

  @Test mutating func oneWhoseDataDifferIsToldToo() {
    let found = warnings(upTo: 110) { Self.counts($0, inTime: $0, used: 0, usual: $0 / 2) }
    let expected =
      "over the last 100 steps, worker-2 counted little: weight 0.00 (the median worker: weight 0.50); "
      + Finding.reference
    #expect(found.map(\.text) == [expected])
  }

  /// If late momentums explain why the rule used few, there is no warning about the data.
  @Test mutating func lateMomentumsCauseNoWarningAboutData() {
    #expect(
      warnings(upTo: 2_000) { Self.counts($0, inTime: $0 * 11 / 20, used: $0 * 7 / 20, usual: $0 * 71 / 100) }.isEmpty)
  }

  @Test mutating func nothingIsSaidWhereNothingIsWrong() {
    #expect(watch.conclusion == nil)
    #expect(warnings(upTo: 2_000) { Self.counts($0, inTime: $0 * 9 / 10, used: $0 / 4, usual: $0 / 2) }.isEmpty)
    // A rule that uses one momentum of many in a step.
    watch = InfluenceWatch(of: .worker(2), in: topology)
    #expect(warnings(upTo: 2_000) { Self.counts($0, inTime: $0, used: $0 / 30, usual: $0 / 20) }.isEmpty)
  }

  /// When most servers restart, their counts start from zero.
  @Test mutating func restartedCountsCauseNoWarning() {
    _ = warnings(upTo: 500) { Self.counts($0, inTime: $0, used: $0, usual: $0) }
    #expect(warnings(upTo: 500) { Self.counts($0, inTime: $0, used: $0, usual: $0) }.isEmpty)
  }
}
