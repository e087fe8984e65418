import ByzMetrics
import ByzOperations
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Stopped runs that are resumed.
@Suite(.slow, .serialized) struct ResumeTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }
  private let nodes = (0..<5).map { "server-\($0)" } + (0..<7).map { "worker-\($0)" }

  private func launch(steps: Int, _ options: String...) throws -> Running {
    try Running(
      [
        "launch", "\(Repository.root)/topologies/quadratic.yaml", "--set", "training.steps=\(steps)", "--set",
        "checkpoint.every=20", "--run-directory", files.path,
      ] + options)
  }

  private func resume(_ options: String...) throws -> Program.Result {
    try Running(["resume", files.path] + options).wait()
  }

  private func steps(of node: String) -> [Int] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: "\(files.path)/nodes/\(node)")) ?? []
    return names.compactMap { name in
      // Unfinished files have another extension.
      name.hasPrefix("checkpoint-") && name.hasSuffix(".safetensors")
        ? Int(name.dropFirst(11).prefix { $0.isNumber }) : nil
    }.sorted()
  }

  /// The step from which `node` last resumed.
  private func resumedStep(of node: String) throws -> Int? {
    let text = try String(contentsOfFile: "\(files.path)/nodes/\(node)/metrics.jsonl", encoding: .utf8)
    return text.split(separator: "\n").compactMap { line in
      if case .resumed(let step)? = MetricsLine(Data(line.utf8))?.event { step } else { nil }
    }.last
  }

  /// The newest step from which an honest server has resumed. One that was behind at the stop catches up instead.
  private func newestResumedStep() throws -> Int? {
    let resumed: [Int] = try nodes.prefix(4).compactMap { try resumedStep(of: $0) }
    return resumed.max()
  }

  @Test func aNodeThatStartsAfterTheRunExplainsIt() throws {
    #expect(try launch(steps: 20).wait().status == 0)
    // A node with a summary has completed the run.
    try FileManager.default.removeItem(atPath: "\(files.path)/nodes/worker-2/summary.json")
    for options in [[], ["--resume"]] {
      let late = try Running(
        ["node", "worker-2", "\(files.path)/topology.yaml", "--run-directory", files.path] + options
      ).wait()
      #expect(
        late.status == 64 && late.errors.contains("the other nodes have already completed the run"), "\(late.errors)")
    }
  }

  @Test(arguments: ["training.privacy={clip: 1, epsilon: 1}", "format=5"])
  func sitesRefuseAContinuationThatWouldMisstateTheRun(change: String) throws {
    let text = "model: {python: a.py, tensors: {w: [2]}}\nservers: {count: 1}\nworkers: {count: 1}"
    let first = try Topology(yaml: text, file: "job.yaml")
    let next = try Topology(yaml: text, file: "job.yaml", overriding: [change])
    try checkContinuation(ofSites: first, to: first)
    #expect(throws: (any Error).self) { try checkContinuation(ofSites: first, to: next) }
  }

  @Test func anOlderFileCannotWeakenTheDefence() throws {
    let text = """
      model: {analytic: quadratic}
      training: {steps: 3, aggregation: average}
      servers: {count: 1}
      workers: {count: 3, byzantine: 1}
      """
    let file = try directory.write(text, to: "job.yaml")
    try Running(["launch", file, "--set", "training.aggregation=median", "--run-directory", files.path]).succeed()
    let refused = try resume("--topology", file, "--set", "training={steps: 5}")
    #expect(refused.status == 64)
    #expect(refused.errors.contains("+ training.steps: 5\n"))
    #expect(refused.errors.contains("the change of training.aggregation would weaken"))
    #expect(try resume("--set", "training={steps: 5}").status == 0)
    #expect(try RunDirectory(path: files.path).readTopology().rule.name == "median")
  }

  /// Launcher and nodes are killed, a server's newest checkpoint is damaged, and another server has lost all of its
  /// own.
  @Test func aKilledRunIsResumed() throws {
    let run = try launch(steps: 1_000_000)
    #expect(run.waitsForSteps())
    for node in nodes { #expect(eventually(in: files.nodeDirectory(of: node)) { steps(of: node).last ?? 0 >= 100 }) }
    kill(run.process.processIdentifier, SIGKILL)
    _ = try run.wait()
    for node in nodes { #expect(try waitForEnd(of: try #require(files.process(of: node))), "\(node)") }
    let common = try #require(nodes.prefix(4).map { steps(of: $0).last ?? 0 }.min())

    let damaged = "\(files.path)/nodes/server-1/checkpoint-\(try #require(steps(of: "server-1").last)).safetensors"
    var bytes = try Data(contentsOf: URL(filePath: damaged))
    bytes[bytes.count - 2] ^= 1
    try bytes.write(to: URL(filePath: damaged))
    for step in steps(of: "server-2") {
      try FileManager.default.removeItem(atPath: "\(files.path)/nodes/server-2/checkpoint-\(step).safetensors")
    }

    // A checkpoint that was being written when the node was killed.
    let unfinished = "\(files.path)/nodes/server-0/checkpoint-7.safetensors.new"
    try Data("x".utf8).write(to: URL(filePath: unfinished))

    let shorter = try resume("--set", "training.steps=10")
    #expect(shorter.status == 64 && shorter.errors.contains("has already reached step"), "\(shorter.errors)")

    let result = try resume("--set", "training.steps=\(common + 200)")
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.lost.isEmpty && summary.steps == common + 200)
    #expect(summary.servers.allSatisfy { $0.restarts == 0 } && summary.workers.allSatisfy { $0.restarts == 0 })
    #expect(!FileManager.default.fileExists(atPath: unfinished))
    let resumed = try #require(try resumedStep(of: "server-0"))
    #expect((common - 40...common + 20).contains(resumed), "\(resumed), \(common)")
    #expect(files.log(of: "server-1").contains("it is damaged: its elements do not have the checksum"))
    #expect(files.log(of: "server-2").contains("no checkpoint found"))
  }

  /// An interrupted run continues from its last step, and a completed run can get more steps.
  @Test func anInterruptedRunIsResumed() throws {
    let run = try launch(steps: 1_000_000)
    #expect(run.waitsForSteps())
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    let reached = try files.summary().steps
    #expect(try resume("--set", "training.steps=\(reached + 100)").status == 0)
    let resumed = try #require(try newestResumedStep())
    // On a busy host, the nodes get the signal some steps apart. Then the newest step that enough servers have is that
    // of a periodic checkpoint.
    #expect((reached - 25...reached + 5).contains(resumed), "\(resumed), \(reached)")

    #expect(try resume("--set", "training.steps=\(reached + 200)").status == 0)
    #expect(try newestResumedStep() == reached + 100 && files.summary().steps == reached + 200)

    // A completed run has nothing to resume.
    let done = try resume()
    #expect(done.status == 0 && done.errors.contains("the run has completed its \(reached + 200) steps"), "\(done)")
    #expect(done.output.contains("completed"))

    // Settings that do not fit the checkpoints are rejected.
    for (assignment, reason) in [
      (
        "training.steps=\(reached + 100)",
        "the run has already reached step \(reached + 200); to continue, ask for more"
      ),
      ("seed=7", "which cannot be changed; omit --set seed"),
      ("model.dimension=3", "the model of a run cannot be changed"),
      ("training.batch=5", "so the changes would have no effect"),
    ] {
      let refused = try resume("--set", assignment)
      #expect(refused.status == 64 && refused.errors.contains(reason), "\(refused)")
    }
    #expect(try files.summary().steps == reached + 200)
  }

  @Test func aLostSummaryCostsNoSteps() throws {
    #expect(try launch(steps: 30).wait().status == 0)
    let digest = try files.summary().topologyDigest
    unlink("\(files.path)/summary.json")
    let result = try resume()
    #expect(result.status == 0 && result.errors.contains("the run has completed its 30 steps"), "\(result)")
    #expect(try files.summary().topologyDigest == digest)
  }

  @Test func aRunWithoutItsCheckpointsBeginsAnewOnlyOnRequest() throws {
    #expect(try launch(steps: 30).wait().status == 0)
    for node in nodes {
      let directory = files.nodeDirectory(of: node)
      for name in try FileManager.default.contentsOfDirectory(atPath: directory) where name.hasSuffix(".safetensors") {
        unlink("\(directory)/\(name)")
      }
    }
    let refused = try resume()
    #expect(refused.status == 64)
    #expect(refused.errors.contains("--from-start"), "\(refused)")
    let anew = try resume("--from-start")
    #expect(anew.status == 0, "\(anew)")
    #expect(anew.errors.contains("the run begins anew at step 0"))
    #expect(steps(of: "server-0").last == 30)
  }

  /// A directory at the path of its final model makes the write fail.
  @Test func aServerSignsNoModelThatItCannotSave() throws {
    #expect(try launch(steps: 20, "--set", "faults={}").wait().status == 0)
    let obstacle = "\(files.nodeDirectory(of: "server-0"))/checkpoint-30.safetensors/x"
    try FileManager.default.createDirectory(atPath: obstacle, withIntermediateDirectories: true)
    #expect(try resume("--set", "training.steps=30", "--set", "quorum.linger_ms=1000").status == 0)
    #expect(files.log(of: "server-0").contains("cannot write"))
    try Running(["export", files.path, directory["model.safetensors"]]).succeed()
    let verdict = try Program.run("verify", directory["model.safetensors"], "\(files.path)/topology.yaml")
    #expect(verdict.output.contains("signed by: server-1, server-2, server-3, server-4\n"), "\(verdict)")
  }

  @Test func otherDirectoriesAreRejected() throws {
    let result = try Program.run("resume", directory.path)
    #expect(result.status == 64)
    #expect(
      result.errors == "byzsgd: \(directory.path) is not a run directory: there is no topology.yaml in it. "
        + "Name the directory that the run was written to. If its nodes were started by hand, first run byzsgd "
        + "collect TOPOLOGY SITE=DIRECTORY, or for the nodes of one site pass --topology TOPOLOGY --site SITE "
        + "to byzsgd export or evaluate\n")
  }

  @Test func wrongUsage() throws {
    let run = try launch(steps: 1_000_000)
    #expect(run.waitsForSteps())
    let running = try resume()
    #expect(running.status == 64 && running.errors.contains("is not over: stop server-0, "), "\(running.errors)")
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    let alien = try resume("--hosts", "3")
    #expect(alien.status == 64 && alien.errors.contains("--hosts is only for runs over slurm"), "\(alien)")
  }

  /// Its nodes would keep the old topology. The one here must not change.
  @Test func aRunningDetachedRunCannotBeResumed() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let launch = try hosts.launch(
      "--detach", "--set", "training.steps=1000000", "--set", "model.dimension=100000"
    ).wait()
    #expect(launch.status == 0, "\(launch.errors)")
    let topology = "\(hosts.files.path)/topology.yaml"
    let before = FileManager.default.contents(atPath: topology)
    let resumed = try Running([
      "resume", hosts.files.path, "--ssh", hosts.quotedSSH, "--program", Program.path, "--set",
      "training.steps=2000000",
    ]).wait()
    #expect(
      resumed.status == 64
        && resumed.errors.contains("is still running on alpha, beta, gamma; stop it first: byzsgd follow"),
      "\(resumed.errors)")
    #expect(FileManager.default.contents(atPath: topology) == before)
    // If no host can be reached, the nodes may still run.
    let blind = try Running([
      "resume", hosts.files.path, "--ssh", "false", "--program", Program.path, "--set", "training.steps=2000000",
    ]).wait()
    #expect(blind.status != 0 && blind.errors.contains("which cannot be reached"), "\(blind.errors)")
    #expect(FileManager.default.contents(atPath: topology) == before)
    let stopped = try hosts.follow("--stop").wait()
    #expect(stopped.status == 130, "\(stopped.errors)")
    #expect(try hosts.files.summary().lost.isEmpty)
  }

  /// The same while its launcher runs.
  @Test func aRunWithALauncherCannotBeResumed() throws {
    let hosts = try Hosts()
    let run = try hosts.launch("--set", "training.steps=1000000", "--set", "model.dimension=100000")
    #expect(run.waitsForSteps())
    let files = ["topology.yaml", "hosts.json"].map { "\(hosts.files.path)/\($0)" }
    let before = files.map { FileManager.default.contents(atPath: $0) }
    let resumed = try Running([
      "resume", hosts.files.path, "--ssh", hosts.quotedSSH, "--program", Program.path, "--set",
      "training.steps=2000000",
    ]).wait()
    #expect(resumed.status == 64 && resumed.errors.contains("is already followed"), "\(resumed.errors)")
    #expect(files.map { FileManager.default.contents(atPath: $0) } == before)
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    #expect(try hosts.files.summary().lost.isEmpty)
  }

  /// Each node continues on its host. The options for ssh were saved.
  @Test func aRunOnHostsIsResumed() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let run = try hosts.launch("--set", "training.steps=1000000", "--set", "checkpoint.every=20")
    #expect(run.waitsForSteps())
    run.process.interrupt()
    let interrupted = try run.wait()
    #expect(interrupted.status == 130)
    #expect(interrupted.errors.contains("to continue: byzsgd resume \(hosts.files.path)\n"))
    let reached = try hosts.files.summary().steps
    let again = try Program.run("resume", hosts.files.path, "--set", "training.steps=\(reached + 100)")
    #expect(again.status == 0, "\(again.errors)")
    let summary = try hosts.files.summary()
    #expect(summary.outcome == .completed && summary.steps == reached + 100 && summary.lost.isEmpty)
    #expect(hosts.files.log(of: "server-0").contains("found checkpoints of steps"))
    #expect(hosts.files.hasResumedServer)
  }
}
