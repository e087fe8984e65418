import ByzHistory
import ByzProtocol
import ByzRunStore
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

    struct ExcusedStalls: Encodable {
      let reason: String
      let seeds: [UInt64]
    }

    let outcome: Outcome
    let kind: Swarm.Kind
    /// Nil if the number of servers was drawn.
    var servers: Int?
    let firstSeed: UInt64
    let scenarios: Int
    let withPromptWorkers: Int
    let steps: Int
    let wallSeconds: Double
    let stepsPerSecond: Double
    let findings: [Finding]
    let excusedStalls: [ExcusedStalls]

    /// - Parameter length: the steps of each scenario, if they were not drawn.
    func text(length: Int?) -> String {
      var lines = findings.flatMap { finding in
        [
          "seed \(finding.seed): \(kind.command(seed: finding.seed, steps: length, servers: servers))", "violations:",
        ] + finding.violations.prefix(5).map { "  \($0)" } + [
          "to replay it:", "", "byzsgd simulate --trace /dev/stdin <<'END'", finding.topology + "END", "",
        ]
      }
      lines.append(
        String(
          format: "%@: %d scenarios from seed %llu, %d steps in %.1f s (%.0f scenarios of 100 steps per minute)",
          outcome.rawValue, scenarios, firstSeed, steps, wallSeconds, stepsPerSecond / 100 * 60))
      if withPromptWorkers > 0 { lines.append("\(withPromptWorkers) were timely, and had prompt workers") }
      lines.append("excused stalls: \(excusedStalls.map(\.seeds.count).reduce(0, +))")
      for stalls in excusedStalls {
        let seeds = stalls.seeds.prefix(5).map { "\($0)" }.joined(separator: ", ")
        lines.append(
          "  \(stalls.seeds.count): \(stalls.reason) (seeds \(seeds)\(stalls.seeds.count > 5 ? ", ..." : ""))")
      }
      return lines.joined(separator: "\n") + "\n"
    }
  }

  /// Runs scenarios until one fails, prints the result, and returns the exit status.
  ///
  /// - Parameters:
  ///   - seed: the seed of the first of `count` scenarios.
  ///   - steps: the number of steps of each scenario; drawn if nil.
  ///   - servers: n_ps of each scenario; drawn if nil.
  ///   - keepsGoing: whether to run all scenarios, and to list those that fail without reducing them.
  package static func run(
    _ kind: Swarm.Kind, count: Int, seed: UInt64, steps: Int?, servers: Int?, keepsGoing: Bool, display: Display,
    printingJSON: Bool
  ) throws -> Int32 {
    let interruption = Interruption()
    defer { interruption.cancel() }
    let started = MonotonicTime.now
    // Safe: `Swarm.test` calls its observer from one thread at a time.
    nonisolated(unsafe) let display = display
    nonisolated(unsafe) var lastShown = started
    let seeds = seed..<seed + UInt64(count)
    let tally = Swarm.test(kind, seeds: seeds, steps: steps, servers: servers, stopAfter: keepsGoing ? .max : 1) {
      tally in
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
    var shown = tally.findings
    if !keepsGoing, let first = shown.first {
      display.show("seed \(first.seed) violates an invariant; reducing the scenario")
      shown = [Swarm.shrink(first) { !interruption.isRaised }]
    }
    var findings = shown.map { finding in
      Summary.Finding(
        seed: finding.seed, invariants: finding.violations.map(\.invariant.rawValue),
        violations: finding.violations.map(\.description), topology: finding.topology.yaml)
    }
    // A single scenario is also shown if its stall is excused.
    if count == 1, shown.isEmpty, let excuse = tally.excusedStalls.keys.first {
      let topology = Swarm.scenario(of: kind, seed: seed, steps: steps, servers: servers)
      findings = [
        Summary.Finding(seed: seed, invariants: [], violations: ["none: \(excuse.rawValue)"], topology: topology.yaml)
      ]
    }
    let excusedStalls = StallExcuse.allCases.compactMap { excuse in
      tally.excusedStalls[excuse].map { Summary.ExcusedStalls(reason: excuse.rawValue, seeds: $0) }
    }
    let outcome: Outcome =
      !tally.findings.isEmpty ? .failed : interruption.isRaised || tally.scenarios < count ? .interrupted : .completed
    let summary = Summary(
      outcome: outcome, kind: kind, servers: servers, firstSeed: seed, scenarios: tally.scenarios,
      withPromptWorkers: tally.withPromptWorkers, steps: tally.steps, wallSeconds: seconds,
      stepsPerSecond: Double(tally.steps) / max(seconds, 0.001), findings: findings,
      excusedStalls: excusedStalls)
    let text = printingJSON ? try JSON.text(of: summary) : Data(summary.text(length: steps).utf8)
    try StandardOutput.write(text)
    return outcome.exitStatus
  }
}
