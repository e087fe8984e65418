import ByzProtocol
import Testing

@testable import ByzTopology

/// The defaults that follow from the length of a run.
@Suite struct IntervalTests {
  /// The steps between checkpoints, evaluations, gathers and comparisons of memories.
  private func intervals(of topology: Topology) -> [Int] {
    [
      topology.settings.checkpointEvery, topology.training.evaluateEvery, topology.training.gatherEvery,
      topology.settings.memoryCheckEvery,
    ]
  }

  private func topology(_ assignments: String...) throws -> Topology {
    try Examples.read(
      "{model: {analytic: quadratic}, servers: {count: 5, byzantine: 1}, workers: {count: 4, byzantine: 1}}",
      set: assignments)
  }

  @Test(arguments: [
    (10, [1, 1, 1, 1]), (99, [1, 1, 1, 1]), (200, [4, 4, 4, 4]), (500, [10, 10, 10, 100]),
    (100_000, [100, 50, 10, 100]),
  ])
  func followTheSteps(steps: Int, expected: [Int]) throws {
    #expect(try intervals(of: topology("training.steps=\(steps)")) == expected)
  }

  @Test(arguments: [(999_999, 12, 1), (1_000_000, 12, 4), (1_000_000, 500, 10)])
  func aLargeBuiltInModelIsSavedInEveryFourthStepAtMost(dimension: Int, steps: Int, expected: Int) throws {
    #expect(
      try topology("model.dimension=\(dimension)", "training.steps=\(steps)").settings.checkpointEvery == expected)
  }

  @Test(arguments: [(10, 10), (200, 40), (500, 100), (999, 100), (2_000, 400), (100_000, 1_000)])
  func memoriesAreComparedStrictlyInEachFifthOfARun(steps: Int, expected: Int) throws {
    #expect(try topology("training.steps=\(steps)").protocolConfiguration.strictMemoryCheckEvery == expected)
  }

  @Test func aResumedRunGetsThoseOfItsNewLength() throws {
    let short = try topology("training.steps=10", "training.evaluate_every=5")
    let longer = try Examples.read(short.yaml, set: short.continuedFields + ["training.steps=600"])
    #expect(intervals(of: longer) == [12, 5, 10, 100])
  }

  /// Attackers could make the waits of servers that drift apart grow from step to step.
  @Test func serversThatDoNotVoteWaitLongOnlyIfTheyGatherInEveryStep() throws {
    #expect(try topology("servers.byzantine=0", "training.steps=50").settings.graceShare == 4)
    #expect(try topology("servers.byzantine=0").settings.graceShare == 0.25)
    #expect(try topology("servers.byzantine=0", "quorum.grace_share=4").warnings.contains { $0.contains("waits grow") })
  }

  @Test func statedOnesStay() throws {
    let stated = try topology(
      "training.steps=10", "checkpoint.every=100", "training.evaluate_every=50", "training.gather_every=10",
      "quorum.memory_check_every=100")
    #expect(intervals(of: stated) == [100, 50, 10, 100])
  }
}
