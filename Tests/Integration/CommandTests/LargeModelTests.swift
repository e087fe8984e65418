import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs whose vectors are files. A small budget makes that so for a model that is quick to train.
@Suite(.slow, .serialized) struct LargeModelTests {
  private let directory = TemporaryDirectory()

  private func run(_ arguments: [String], budget: String) throws -> Program.Result {
    let variable = "BYZSGD_VECTOR_MEMORY=\(budget)"
    return try Running([variable, Program.path] + arguments + ["--quiet"], program: "/usr/bin/env").wait()
  }

  /// Every quorum has all nodes, so that the result does not depend on the order of messages.
  @Test(.needsNumPy, arguments: [false, true]) func theDiskGivesTheSameBitsAsMemory(betweenHosts: Bool) throws {
    try directory.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks(lambda random: {"w": random.normal(size=600_001)}, {"seen": np.zeros(2)}):
          if task.gradient:
              task.gradient["w"] = task.parameters["w"] - task.worker.index
              task.gradient["seen"] = task.step + 0.001
          task.answer(loss=np.abs(task.parameters["w"]).mean())
      """, to: "program.py")
    let nodes = try freePorts(2).enumerated().map { "{id: server-\($0), address: \"tcp://127.0.0.1:\($1)\"}" }
    let servers = betweenHosts ? "nodes: [\(nodes.joined(separator: ", "))]" : "count: 2"
    let topology = try directory.write(
      """
      model: {python: program.py}
      training: {steps: 4, gather_every: 2, precision: int8}
      servers: {byzantine: 0, \(servers)}
      workers: {byzantine: 0, nodes: [{id: worker-0}, {id: worker-1}]}
      """, to: "topology.yaml")
    if betweenHosts { try #require(try Program.run("keys", topology).status == 0) }
    // 6 MB are enough for some of the vectors, and 1 GB for all.
    let models = try ["0", "6M", "1G"].map { budget in
      let files = RunFiles(path: "\(directory.path)/run-\(budget)")
      let keys = betweenHosts ? ["--keys", "\(directory.path)/keys"] : []
      for arguments in [
        ["launch", topology, "--run-directory", files.path],
        ["resume", files.path, "--set", "training.steps=8", "--code", "\(directory.path)/program.py"] + keys,
      ] {
        let result = try run(arguments, budget: budget)
        try #require(result.status == 0, "\(result)")
      }
      #expect(files.log(of: "worker-0").contains("of vectors in memory, and any others in"))
      try #require(try Program.run("export", files.path, "\(files.path).safetensors").status == 0)
      return try Data(contentsOf: URL(filePath: "\(files.path).safetensors"))
    }
    #expect(Set(models).count == 1)
  }

  /// The attackers overhear momentums in pieces, and equivocate.
  @Test func aModelLearnsAmongAttackers() throws {
    let files = RunFiles(path: "\(directory.path)/run")
    let result = try run(
      [
        "launch", "\(Repository.root)/topologies/quadratic.yaml", "--run-directory", files.path, "--set",
        "model.dimension=300000", "--set", "model.noise=0", "--set", "training.steps=30", "--set",
        "training.gradient_clip=null", "--set", "training.precision=int4",
      ], budget: "8M")
    let summary = try files.summary()
    #expect(result.status == 0 && summary.loss ?? .infinity < 30_000, "\(result)")
    #expect(summary.workers[6].forged?.overheard ?? 0 > 0)
  }

  private var files: RunFiles { RunFiles(path: "\(directory.path)/run") }
  private var vectors: String { "\(directory.path)/vectors" }

  /// Launches a run, and removes the directory of its vectors once it makes steps.
  private func launchAndRemoveVectors(_ options: String...) throws -> Running {
    try #require(mkdir(vectors, 0o700) == 0)
    let topology = try directory.write(
      """
      model: {analytic: quadratic, dimension: 300000, noise: 0}
      training: {steps: 1000000}
      servers: {count: 1, byzantine: 0}
      workers: {count: 1, byzantine: 0}
      """, to: "topology.yaml")
    let launch = try Running(
      ["BYZSGD_VECTOR_DIRECTORY=\(vectors)", "BYZSGD_VECTOR_MEMORY=0"]
        + [Program.path, "launch", topology, "--run-directory", files.path] + options,
      program: "/usr/bin/env")
    try #require(launch.waitsForSteps())
    // A file has its name for a moment.
    while rmdir(vectors) != 0 && errno == ENOTEMPTY {}
    return launch
  }

  @Test func aNodeThatLosesItsDirectoryIsRestarted() throws {
    let launch = try launchAndRemoveVectors()
    try #require(launch.waits(for: "exited with status 75, and reports"), "\(launch.seen)")
    mkdir(vectors, 0o700)
    let hasContinued = eventually(in: files.nodeDirectory(of: "server-0")) {
      ["server-0", "worker-0"].contains { files.log(of: $0).ranges(of: ", its first").count > 1 }
    }
    #expect(hasContinued)
    launch.process.interrupt()
    _ = try launch.wait()
  }

  @Test func aNodeThatLosesItsDirectoryEndsWithTheReasonAndItsCheckpoint() throws {
    let result = try launchAndRemoveVectors("--no-restart").wait()
    #expect(result.status == 1 && "\(result)".contains("cannot keep another vector of 1200000 bytes"), "\(result)")
    #expect(try Program.run("export", files.path, "\(directory.path)/model.safetensors").status == 0)
  }
}
