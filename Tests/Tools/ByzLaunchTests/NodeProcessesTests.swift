import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzLaunch

/// Which nodes a launcher restarts.
@Suite struct NodeProcessesTests {
  private let killed = ExitReason.signalled(SIGKILL)
  private let failed = ExitReason.exited(ExitStatus.failed)

  /// How often in a row a node is restarted, at most a hundred times, if each process lives for `life` milliseconds.
  private func restarts(afterMilliseconds life: Int, hasCompletedStep: Bool, then later: ExitReason? = nil) -> Int {
    var restarts = NodeProcesses.Restarts()
    var now = MonotonicTime.now
    for count in 0..<100 {
      restarts.begin(at: now)
      now = MonotonicTime(milliseconds: now.milliseconds + life)
      let exit = count == 0 ? killed : later ?? killed
      guard restarts.plan(after: exit, hasCompletedStep: hasCompletedStep, at: now) else {
        return count
      }
    }
    return 100
  }

  /// A large model may take more than ten seconds to load, and then not fit into memory.
  @Test func aNodeThatNeverCompletesAStepIsLeftAlone() {
    #expect(restarts(afterMilliseconds: 1_000, hasCompletedStep: true) == 8)
    #expect(restarts(afterMilliseconds: 60_000, hasCompletedStep: false) == 8)
    #expect(restarts(afterMilliseconds: 60_000, hasCompletedStep: true) == 100)
  }

  /// The cause may be temporary, such as an address that is still in use.
  @Test func failedRestartsAreRetried() {
    #expect(restarts(afterMilliseconds: 60_000, hasCompletedStep: false, then: failed) == 8)
    #expect(restarts(afterMilliseconds: 60_000, hasCompletedStep: true, then: failed) == 1)
  }

  @Test(arguments: [ExitStatus.unrecoverable, ExitStatus.usage, ExitStatus.crashed])
  func noRestartIsMadeThatCannotHelp(status: Int32) {
    #expect(restarts(afterMilliseconds: 1_000, hasCompletedStep: false, then: .exited(status)) == 1)
    var afterReboot = NodeProcesses.Restarts(after: .now)
    let isRestarted = afterReboot.plan(after: .exited(status), hasCompletedStep: false)
    #expect(!isRestarted)
  }

  @Test(arguments: [true, false]) func aTemporaryFailureIsRetriedOnceTheNodeHasRun(hasCompletedStep: Bool) {
    var restarts = NodeProcesses.Restarts()
    let isRestarted = restarts.plan(after: .exited(ExitStatus.temporary), hasCompletedStep: hasCompletedStep)
    #expect(isRestarted == hasCompletedStep)
  }

  /// With long steps, a node with a full disk runs for a while each time.
  @Test func thePausesGrowWhileANodeFailsForOneCause() {
    var now = MonotonicTime(milliseconds: 0)
    var restarts = NodeProcesses.Restarts()
    let full = ExitReason.exited(ExitStatus.temporary)
    let pauses = [full, full, full, killed, killed].map { exit in
      restarts.begin(at: now)
      now = MonotonicTime(milliseconds: now.milliseconds + 3_600_000)
      _ = restarts.plan(after: exit, hasCompletedStep: true, at: now)
      return restarts.nextStart.map { $0.milliseconds - now.milliseconds }
    }
    #expect(pauses == [500, 1_000, 2_000, 500, 500])
  }

  /// Data may appear minutes after the SSH server.
  @Test func afterARestartOfTheHostANodeThatFailsIsTriedForTenMinutes() throws {
    var now = MonotonicTime(milliseconds: 0)
    var restarts = NodeProcesses.Restarts(after: now)
    restarts.begin(at: now)
    while restarts.plan(after: failed, hasCompletedStep: false, at: now) && now.milliseconds < 3_600_000 {
      let next = try #require(restarts.nextStart)
      #expect(now.milliseconds >= 600_000 || next.milliseconds - now.milliseconds <= 4_000)
      now = next
      restarts.begin(at: now)
    }
    #expect(600_000..<720_000 ~= now.milliseconds)
  }

  @Test func onlyStepsOfTheLastProcessCount() throws {
    let temporary = TemporaryDirectory()
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 3}
        servers: {count: 1, byzantine: 0}
        workers: {count: 1, byzantine: 0}
        """, file: "test.yaml")
    let directory = RunDirectory(path: temporary["run"])
    #expect(!directory.hasCompletedStep(.server(0)))
    for _ in 1...2 {
      // A process may fail before its first line, for example while it loads its data.
      let bytes = directory.metricsBytes(of: .server(0))
      #expect(!directory.hasCompletedStep(.server(0), sinceBytes: bytes))
      let record = try NodeRecord(of: .server(0), in: topology, directory: directory)
      record.note(.resumed(step: 1, parameters: Vector([1, 2])))
      #expect(!directory.hasCompletedStep(.server(0), sinceBytes: bytes))
      record.note(.updated(step: 2, parameters: Vector([1, 2]), contributors: [], selected: []))
      #expect(directory.hasCompletedStep(.server(0), sinceBytes: bytes))
    }
  }
}
