import ByzNumerics
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// A run on other hosts leaves a model to export.
@Suite(.slow, .serialized) struct ModelOfHostsTests {
  private static let environment = ProcessInfo.processInfo.environment
  private let endless = "training.steps=1000000"

  private func export(_ hosts: Hosts) throws -> Program.Result {
    try Program.run("export", hosts.files.path, "\(hosts.directory.path)/model.safetensors")
  }

  /// BYZSGD_STOPS is the number of stops. Their moments are drawn. Before some stops, a server is killed.
  @Test(arguments: 0..<(environment["BYZSGD_STOPS"].flatMap { UInt64($0) } ?? 2))
  func eachStopLeavesAModel(number: UInt64) throws {
    let seed = testSeed + number
    var generator = SeededGenerator(seed: seed)
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let every = [1, 7, 100][generator.index(below: 3)]
    let run = try hosts.launch("--set", endless, "--set", "checkpoint.every=\(every)")
    func lines() -> Int {
      let metrics = FileManager.default.contents(atPath: "\(hosts.files.nodeDirectory(of: "server-0"))/metrics.jsonl")
      return metrics?.count { $0 == UInt8(ascii: "\n") } ?? 0
    }
    try #require(run.waits(for: "Ctrl-C stops the run"), "\(run.seen)")
    let moment = 1 + generator.index(below: 1 << generator.index(below: 9))
    #expect(eventually(in: hosts.files.nodeDirectory(of: "server-0")) { lines() >= moment }, "seed \(seed)")
    if generator.index(below: 3) == 0, let process = hosts.files.process(of: "server-0") { kill(process, SIGKILL) }
    run.process.interrupt()
    let stopped = try run.wait()
    let exported = try export(hosts)
    // Too few servers may have completed the first step.
    #expect(
      try exported.status == 0 || hosts.files.summary().steps <= 1, "seed \(seed): \(stopped.errors)\(exported.errors)")
  }

  /// Afterwards all processes are killed, so that the run has no summary.
  @Test func aRunningRunIsExportedAndNotResumedWithFewerSteps() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let run = try hosts.launch("--set", endless, "--set", "checkpoint.every=10")
    try #require(run.waitsForSteps())
    var notice = ""
    let isExported = try eventually(in: hosts.files.path) {
      let result = try export(hosts)
      notice = result.errors
      return result.status == 0
    }
    #expect(isExported && run.process.isRunning && notice.contains("the hosts may have a newer model"), "\(notice)")
    hosts.cleanUp()
    _ = try run.wait()
    let resume = ["resume", hosts.files.path, "--set", "training.steps=5"]
    let here = try Running(resume).wait()
    #expect(here.status == 64 && here.errors.contains("has already reached step"), "\(here.errors)")
    // Without the copies, the hosts refuse.
    try FileManager.default.removeItem(atPath: "\(hosts.files.path)/nodes")
    let there = try Running(resume).wait()
    #expect(there.status == 64 && there.errors.contains("has already reached step"), "\(there.errors)")
  }
}
