import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// The failures of a topology, of `--fault` and of `inject`, in real processes.
@Suite(.slow, .serialized) struct InjectedFailureTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private static let steps = 40
  private static let endless = 10_000_000
  private static let nodes: [String] = (0..<4).flatMap { ["server-\($0)", "worker-\($0)"] }

  /// The failures that end. Their parameters are in alphabetical order, as in an incident.
  static let passingFailures = [
    "restart:after_ms=100,step=15", "pause:ms=200,step=15", "partition:ms=200,step=15",
    "slow:for_ms=200,ms=5,spread_ms=10,step=15", "drop:for_ms=200,share=0.2,step=15",
    "duplicate:for_ms=200,share=1,step=15", "reorder:for_ms=200,ms=10,share=0.5,step=15",
  ]

  /// A part of what `status --json` prints.
  private struct Status: Decodable {
    let step: Int
    let incidents: [Period]?
  }

  /// - Parameter faults: arguments of `--fault`.
  private func launch(steps: Int = InjectedFailureTests.steps, faults: [String] = []) throws -> Running {
    let topology = try directory.write(
      """
      model: {analytic: logistic}
      training: {steps: \(steps), evaluate_every: 20}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      checkpoint: {every: 10}
      """, to: "topology.yaml")
    let options: [String] = faults.flatMap { ["--fault", $0] }
    return try Running(["launch", topology, "--run-directory", files.path, "--quiet"] + options)
  }

  private func status() throws -> Status {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    let result = try Program.run("status", files.path, "--json")
    return try decoder.decode(Status.self, from: Data(result.output.utf8))
  }

  /// The injected ones among `incidents` as `NODE=FAULT`, sorted. A busy host can cause others.
  private func injected(_ incidents: [Period]?) -> [String] {
    let lines: [String] = (incidents ?? []).compactMap { incident in incident.fault.map { "\(incident.node)=\($0)" } }
    return lines.sorted()
  }

  /// Checks that the run has learned, and that exactly `faults` have happened, each given as `NODE=FAULT`.
  private func expectCompletion(_ result: Program.Result, despite faults: [String]) throws {
    try #require(result.status == 0, "\(result)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed)
    #expect(summary.steps == Self.steps)
    // The initial model is right on less than half of the examples.
    let accuracy = try #require(summary.accuracy)
    #expect(accuracy > 0.85)
    #expect(injected(summary.incidents) == faults.sorted(), "\(result)")
    #expect(!result.output.contains("never happened"))
    for node in summary.servers + summary.workers {
      let restarts = faults.filter { $0.hasPrefix("\(node.id)=restart") }.count
      #expect(node.honest, "\(node.id)")
      #expect(node.restarts == restarts, "\(node.id)")
    }
  }

  @Test(arguments: InjectedFailureTests.passingFailures + ["crash:step=15"])
  func aServerAndAWorkerFail(failure: String) throws {
    let faults = ["server-1=\(failure)", "worker-2=\(failure)"]
    let result = try launch(faults: faults).wait()
    try expectCompletion(result, despite: faults)
    let lost: [String] = failure.hasPrefix("crash") ? ["server-1", "worker-2"] : []
    #expect(try files.summary().lost == lost)
  }

  @Test(arguments: InjectedFailureTests.passingFailures) func allNodesFail(failure: String) throws {
    let result = try launch(faults: ["server-0-3=\(failure)", "worker-0-3=\(failure)"]).wait()
    try expectCompletion(result, despite: Self.nodes.map { "\($0)=\(failure)" })
    #expect(try files.summary().lost == [])
    #expect(!result.errors.contains("exceeds the bounds"))
  }

  @Test func aRestartLosesCheckpointsButNotTheSigningRecord() throws {
    let victims = ["server-1", "worker-2"]
    let restarts = victims.map { "\($0)=restart:after_ms=100,lose_checkpoints=1,step=25" }
    // Two paused servers hold the run up until each record has a second name, which a new file would lack.
    let holders = ["server-0", "server-3"]
    let faults = restarts + holders.map { "\($0)=pause:ms=600000,step=5" }
    let run = try launch(faults: faults)
    defer { if run.process.isRunning { run.process.terminate() } }
    for node in victims {
      let records = "\(files.path)/keys/\(node).signed"
      try #require(eventually(in: directory.path) { files.process(of: node) != nil })
      let names = try FileManager.default.contentsOfDirectory(atPath: records)
      let name = try #require(names.first { $0 != "runs" })
      link("\(records)/\(name)", directory[node])
    }
    try #require(eventually(in: directory.path) { holders.allSatisfy(files.isPaused) })
    for process in holders.compactMap(files.process) { kill(process, SIGCONT) }
    try expectCompletion(run.wait(), despite: faults)
    for node in victims {
      var record = stat()
      stat(directory[node], &record)
      #expect(record.st_nlink == 2, "\(node)")
    }
    // A server can always return to the initial model.
    #expect(files.log(of: "server-1").contains("found checkpoints of steps 0\n"))
    #expect(files.log(of: "worker-2").contains("no checkpoint found"))
  }

  @Test func noFailureHappensAgainInAResumedRun() throws {
    let faults = ["server-0=crash:step=15", "server-1=crash:step=15", "server-1=pause:ms=10,step=12"]
    let failed = try launch(faults: faults).wait()
    try #require(failed.status == 1, "\(failed)")
    // The crashed servers have only the checkpoint of step 10.
    let resumed = try Program.run("resume", files.path, "--quiet")
    try #require(resumed.status == 0, "\(resumed)")
    let summary = try files.summary()
    #expect(summary.steps == Self.steps)
    #expect(summary.lost == [])
    #expect(injected(summary.incidents) == faults)
  }

  @Test func resumeCanRemoveAFailureWithoutAnEnd() throws {
    let crashes = ["server-0-1=crash:step=15"]
    try #require(try launch(faults: crashes + ["worker-1=drop:share=1,step=5"]).wait().status == 1)
    let resumed = try Program.run("resume", files.path, "--quiet", "--fault", "worker-1=none")
    try #require(resumed.status == 0, "\(resumed)")
    let summary = try files.summary()
    #expect(try #require(summary.workers[1].arrived) > 0.4)
    #expect(summary.incidents?.first { $0.state == .degraded }?.isOpen == false)
  }

  @Test func noPausedNodeOutlivesItsLauncher() throws {
    let run = try launch(steps: Self.endless, faults: ["server-1=pause:ms=600000,step=5"])
    let isPaused = eventually(in: directory.path) { files.isPaused("server-1") }
    let process = files.process(of: "server-1")
    kill(run.process.processIdentifier, SIGKILL)
    _ = try run.wait()
    try #require(isPaused)
    let paused = try #require(process)
    #expect(try waitForEnd(of: paused))
  }

  @Test func aNodeWithoutALauncherEndsItsPause() throws {
    let topology = try directory.write(
      """
      model: {analytic: logistic}
      protocol: paper
      training: {steps: 10}
      servers: {nodes: [{id: server-0, address: "ipc://\(directory.path)/server"}]}
      workers: {nodes: [{id: worker-0}]}
      faults: {server-0: "pause:step=5,ms=300"}
      """, to: "topology.yaml")
    let running = try ["server-0", "worker-0"].map {
      try Running(["node", $0, topology, "--run-directory", files.path, "--quiet"])
    }
    for node in running {
      let result = try node.wait()
      #expect(result.status == 0, "\(result)")
    }
    let shown = try Program.run("status", files.path, "--topology", topology)
    #expect(shown.output.contains("server-0 was paused for"), "\(shown)")
  }

  /// Two of the four servers are cut off, so the run makes steps only once their partitions have ended.
  @Test func failuresOfLiveLinksEndByThemselves() throws {
    let run = try launch(steps: Self.endless)
    defer { if run.process.isRunning { run.process.terminate() } }
    let slow = "slow:for_ms=300,ms=20,step=5"
    let delayed = try Program.run("inject", files.path, "worker-0", slow)
    try #require(delayed.output.hasPrefix("worker-0: injected \(slow) (process "), "\(delayed)")
    let cut = try Program.run("inject", files.path, "server-0-1", "partition:ms=300")
    try #require(cut.status == 0, "\(cut)")
    let reached = try status().step
    let hasRecovered = try eventually(in: directory.path) {
      let now = try status()
      let isAnyOpen = (now.incidents ?? []).contains { $0.isInjected && $0.isOpen }
      return now.step > reached + 20 && !isAnyOpen
    }
    #expect(hasRecovered)
    run.process.interrupt()
    let result = try run.wait()
    let expected = ["server-0=partition:ms=300", "server-1=partition:ms=300", "worker-0=\(slow)"]
    #expect(try injected(files.summary().incidents) == expected)
    #expect(result.output.contains("worker-0 was degraded for"), "\(result)")
    #expect(result.output.contains("was cut off for"), "\(result)")
  }

  @Test(arguments: [
    ("reversed", "this is an attack"), ("slow:ms=50", "add for_ms"), ("drop", "add for_ms"),
    ("partition:group=1", "'group' works only with --fault"), ("kill", "crash"),
  ])
  func injectRefuses(failure: String, reason: String) throws {
    let result = try Program.run("inject", files.path, "server-0", failure)
    #expect(result.status == 64)
    #expect(result.errors.contains(reason), "\(result)")
  }

  /// The other account may even read and write all files.
  @Test(.enabled(if: geteuid() == 0, "changing the account needs root")) func anotherAccountCannotInject() throws {
    let run = try launch(steps: Self.endless)
    defer { if run.process.isRunning { run.process.terminate() } }
    try #require(eventually(in: directory.path) { files.process(of: "server-0") != nil })
    let stranger = ["--reuid=65534", "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]
    for failure in ["crash", "partition"] {
      let command = [Program.path, "inject", files.path, "server-0", failure]
      let result = try Running(stranger + command, program: "/usr/bin/setpriv").wait()
      #expect(result.status != 0)
      #expect(result.errors.contains("is another user's"), "\(result)")
    }
    run.process.interrupt()
    _ = try run.wait()
    #expect(try injected(files.summary().incidents) == [])
  }

  /// BYZSGD_CHAOS_RUNS is the number of launches.
  @Test func theChaosExampleHasTheSameIncidentsAsItsSimulation() throws {
    let launches = ProcessInfo.processInfo.environment["BYZSGD_CHAOS_RUNS"].flatMap { Int($0) } ?? 1
    let simulated = try completeChaos("simulate", in: "simulated")
    // Three sites reboot with two nodes each, one server is cut off, and the power fails for all eight nodes.
    #expect(simulated.count == 6 + 1 + 8)
    for number in 0..<launches {
      let name = "launched-\(number)"
      let launched = try completeChaos("launch", in: name)
      #expect(launched == simulated)
      let model = directory["\(name).safetensors"]
      let exported = try Program.run("export", directory[name], model)
      #expect(exported.status == 0, "\(exported)")
      let verified = try Program.run("verify", model, directory["\(name)/topology.yaml"])
      #expect(verified.status == 0, "\(verified)")
    }
  }

  /// Runs chaos.yaml with `command` in the run directory `name`, and returns its injected incidents.
  private func completeChaos(_ command: String, in name: String) throws -> [String] {
    let topology = "\(Repository.root)/topologies/chaos.yaml"
    let result = try Program.run(command, topology, "--run-directory", directory[name], "--quiet")
    try #require(result.status == 0, "\(result)")
    let summary = try RunFiles(path: directory[name]).summary()
    #expect(summary.outcome == .completed)
    #expect(summary.lost == [], "\(result)")
    let accuracy = try #require(summary.accuracy)
    #expect(accuracy > 0.9)
    return injected(summary.incidents)
  }
}
