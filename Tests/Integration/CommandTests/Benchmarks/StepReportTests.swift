import ByzTopology
import TestSupport
import Testing

@testable import ByzRunStore
@testable import byzsgd_bench

@Suite(.slow) struct StepReportTests {
  private func time(_ machine: Double, _ network: Double) -> CPUTime {
    var time = CPUTime()
    time.machine = machine
    time.network = network
    return time
  }

  private func run(seconds: Double, bytes: Int, cpu: [String: CPUTime]) -> RunSummary {
    RunSummary(
      name: "x", outcome: .completed, reasons: [], warnings: [], steps: 11, seconds: seconds,
      stepsPerSecond: 10 / seconds,
      secondsToFirstStep: seconds / 2, servers: [], workers: [], lost: [], messagesSent: [:],
      bytesSent: ["model": bytes, "momentum": bytes], messagesDropped: [:], memory: [:],
      cpuSecondsPerStep: cpu, seed: 1, topologyDigest: "", version: "")
  }

  @Test func arithmetic() throws {
    let topology = try Topology(
      yaml: "{model: {analytic: quadratic}, servers: {count: 5, byzantine: 1}, workers: {count: 7, byzantine: 2}}",
      file: "x.yaml")
    let runs = [1.0, 3, 2].map { seconds in
      run(
        seconds: seconds, bytes: 5_500,
        cpu: ["all": time(9, seconds), "server": time(1, seconds), "worker": time(0.5, 0)])
    }
    let undefended = [
      run(seconds: 0.5, bytes: 0, cpu: ["server": time(0.5, 0.25), "worker": time(0, 1)])
    ]
    let report = StepReport(
      topology, local: .init(defended: runs, undefended: undefended),
      tcp: .init(defended: undefended, undefended: runs))
    // Ten steps in 1, 2 and 3 seconds; 11,000 bytes in eleven steps.
    #expect(report.step.median == 0.2 && report.bytes == 1000)
    #expect(report.cpu["server"]?.network == 2 && report.cpu["all"]?.total == 11)
    // The costliest nodes: a server of 1 + 2 seconds, and without defence a worker of one.
    #expect(report.onOneMachine.undefendedStep.median == 0.05 && report.onOneMachine.ratio == 3)
    #expect(report.acrossMachines.step.median == 0.05 && report.acrossMachines.undefendedLargest == 3)
    #expect(report.secondsToFirstStep.median == 1)
    for line in ["x without faults", "200.000", "5.0 steps/s", "1000.000"] {
      #expect(report.text.contains(line), "\(line):\n\(report.text)")
    }
  }
}
