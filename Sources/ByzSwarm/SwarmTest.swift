import ByzProtocol
import ByzRecord
import ByzSimulation
import ByzSystem
import Foundation

package enum SwarmTest {
  struct Summary: Encodable {
    struct Finding: Encodable {
      let seed: UInt64
      let invariants: [String]
      let violations: [String]
      let topology: String
    }

    let outcome: Outcome
    let kind: Swarm.Kind
    let firstSeed: UInt64
    let scenarios: Int
    let withPromptWorkers: Int
    let steps: Int
    let wallSeconds: Double
    let stepsPerSecond: Double
    let findings: [Finding]
    let knownStalls: [UInt64]

    /// - Parameter length: the steps of each scenario, if they were not drawn.
    func text(length: Int?) -> String {
      var lines = findings.flatMap { finding in
        [
          "seed \(finding.seed): \(kind.command(seed: finding.seed, steps: length))", "violations:",
        ] + finding.violations.prefix(5).map { "  \($0)" } + [
          "to replay it:", "", "byzsgd simulate --trace /dev/stdin <<'END'", finding.topology + "END", "",
        ]
      }
      lines.append(
        String(
          format: "%@: %d scenarios from seed %llu, %d steps in %.1f s (%.0f scenarios of 100 steps per minute)",
          outcome.rawValue, scenarios, firstSeed, steps, wallSeconds, stepsPerSecond / 100 * 60))
      if withPromptWorkers > 0 { lines.append("\(withPromptWorkers) were timely, and had prompt workers") }
      if !knownStalls.isEmpty {
        lines.append(
          "\(knownStalls.count) with the known stall (possible if q_ps < 3 f_ps + 1): seeds "
            + knownStalls.map { "\($0)" }.joined(separator: ", "))
      }
      return lines.joined(separator: "\n") + "\n"
    }
  }

  /// Runs scenarios until one fails, prints the result, and returns the exit status.
  ///
  /// - Parameters:
  ///   - seed: the seed of the first of `count` scenarios.
  ///   - steps: the number of steps of each scenario; drawn if nil.
  ///   - keepsGoing: whether to run all scenarios, and to list those that fail without reducing them.
  package static func run(
    _ kind: Swarm.Kind, count: Int, seed: UInt64, steps: Int?, keepsGoing: Bool, display: Display, printingJSON: Bool
  ) throws -> Int32 {
    let interruption = Interruption()
    defer { interruption.cancel() }
    let started = MonotonicTime.now
    // Safe: `Swarm.test` calls its observer from one thread at a time.
    nonisolated(unsafe) let display = display
    nonisolated(unsafe) var lastShown = started
    let seeds = seed..<seed + UInt64(count)
    let tally = Swarm.test(kind, seeds: seeds, steps: steps, stopAfter: keepsGoing ? .max : 1) { tally in
      let now = MonotonicTime.now
      if now.milliseconds - lastShown.milliseconds >= Display.refreshMilliseconds {
        lastShown = now
        let rate = Double(tally.scenarios) / (Double(now.milliseconds - started.milliseconds) / 1000)
        display.show(
          progress: String(
            format: "scenario %d/%d  %.0f/min  %.0f s left", tally.scenarios, count, 60 * rate,
            Double(count - tally.scenarios) / rate))
      }
      return !interruption.isRaised
    }
    let seconds = Double(MonotonicTime.now.milliseconds - started.milliseconds) / 1000
    display.finish()
    // For a single scenario, a known stall is shown, too.
    var shown = tally.findings + (count == 1 ? tally.knownStalls : [])
    if !keepsGoing, let first = shown.first {
      display.show("seed \(first.seed) violates an invariant; reducing the scenario")
      shown = [Swarm.shrink(first) { !interruption.isRaised }]
    }
    let findings = shown.map { finding in
      Summary.Finding(
        seed: finding.seed, invariants: finding.violations.map(\.invariant.rawValue),
        violations: finding.violations.map(\.description), topology: finding.topology.yaml)
    }
    let outcome: Outcome =
      !tally.findings.isEmpty ? .failed : interruption.isRaised || tally.scenarios < count ? .interrupted : .completed
    let summary = Summary(
      outcome: outcome, kind: kind, firstSeed: seed, scenarios: tally.scenarios,
      withPromptWorkers: tally.withPromptWorkers, steps: tally.steps, wallSeconds: seconds,
      stepsPerSecond: Double(tally.steps) / max(seconds, 0.001), findings: findings,
      knownStalls: tally.knownStalls.map(\.seed))
    let text = printingJSON ? try JSON.text(of: summary) : Data(summary.text(length: steps).utf8)
    try StandardOutput.write(text)
    return outcome.exitStatus
  }
}
