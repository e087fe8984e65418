import Testing

@testable import ByzSwarm

@Suite struct SwarmSummaryTests {
  @Test func excusedStallsAreCountedByReason() {
    let stalls = [
      SwarmTest.Summary.ExcusedStalls(reason: "workers left", seeds: [1, 2, 3, 4, 5, 6]),
      SwarmTest.Summary.ExcusedStalls(reason: "late", seeds: [9]),
    ]
    let summary = SwarmTest.Summary(
      outcome: .completed, kind: .agreed, firstSeed: 1, scenarios: 9, withPromptWorkers: 0, steps: 90, wallSeconds: 1,
      stepsPerSecond: 90, findings: [], excusedStalls: stalls)
    let expected = "excused stalls: 7\n  6: workers left (seeds 1, 2, 3, 4, 5, ...)\n  1: late (seeds 9)\n"
    #expect(summary.text(length: nil).hasSuffix(expected))
  }

  @Test func aFindingComesWithTheCommandsThatRepeatIt() {
    let finding = SwarmTest.Summary.Finding(seed: 7, invariants: [], violations: ["stalled"], topology: "seed: 7\n")
    let summary = SwarmTest.Summary(
      outcome: .failed, kind: .hostile, firstSeed: 5, scenarios: 3, withPromptWorkers: 0, steps: 120, wallSeconds: 1,
      stepsPerSecond: 120, findings: [finding], excusedStalls: [])
    let text = summary.text(length: 40)
    #expect(text.hasPrefix("seed 7: byzsgd-bench swarm 1 --kind hostile --seed 7 --steps 40\n"), "\(text)")
    #expect(text.contains("byzsgd simulate --trace /dev/stdin <<'END'\nseed: 7\nEND\n"), "\(text)")
  }
}
