import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Commands on a file system without locks.
@Suite(.serialized, .timeLimit(.minutes(10))) struct WithoutLocksTests {
  private let directory = TemporaryDirectory()
  private let files: RunFiles
  private let quadratic = "\(Repository.root)/topologies/quadratic.yaml"

  init() throws {
    files = RunFiles(path: "\(directory.path)/run")
    let source = "\(Repository.root)/scripts/preloads/without_locks.c"
    let compiler = try Running(
      ["-shared", "-fPIC", source, "-o", "\(directory.path)/locks.so"], program: "/usr/bin/cc")
    try #require(try compiler.wait().status == 0)
  }

  private func start(_ arguments: [String], failingWith code: Int32 = ENOLCK) throws -> Running {
    try Running(
      ["LD_PRELOAD=\(directory.path)/locks.so", "LOCK_ERROR=\(code)", Program.path] + arguments, program: "/usr/bin/env"
    )
  }

  @Test func oneOfManyProcessesRunsANode() throws {
    let topology = try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 5}
      servers: {nodes: [{id: server-0, address: ipc://socket}]}
      workers: {count: 1}
      """,
      to: "topology.yaml")
    let arguments = ["node", "worker-0", topology, "--run-directory", files.path]
    let rivals = try [ENOLCK, ENOSYS, EOPNOTSUPP, EINVAL].map { try start(arguments, failingWith: $0) }
    let winners = rivals.filter { $0.waits(for: "worker-0 started") }
    defer { for rival in winners where rival.process.isRunning { rival.process.terminate() } }
    try #require(winners.count == 1, "\(rivals.map(\.seen))")
    let process = winners[0].process.processIdentifier
    #expect(winners[0].seen.contains("excludes processes on other hosts only if"))
    #expect(rivals.count { $0.seen.contains("as process \(process): stop it first") } == 3, "\(rivals.map(\.seen))")

    kill(process, SIGKILL)
    let next = try start(arguments)
    #expect(next.waits(for: "worker-0 started"), "\(next.seen)")
    let server = try start(["node", "server-0"] + arguments.dropFirst(2))
    #expect(try next.wait().status == 0 && server.wait().status == 0)
    let names = try FileManager.default.contentsOfDirectory(atPath: files.nodeDirectory(of: "worker-0"))
    #expect(!names.contains { $0.contains("claim") }, "\(names)")
  }

  @Test func aSignedRunRestartsNodesAndKeepsItsKeysToItself() throws {
    let run = try start([
      "launch", quadratic, "--set", "faults={}", "--set", "quorum.signatures=true", "--set", "training.steps=1000000",
      "--run-directory", files.path,
    ])
    defer { if run.process.isRunning { run.process.interrupt() } }
    try #require(run.waitsForSteps(), "\(run.seen)")
    let first = try #require(files.process(of: "server-1"))
    // Also a process for which locks work, and which has another run directory.
    let twin = try Program.run("node", "server-1", "\(files.path)/topology.yaml", "--run-directory", "\(files.path)-2")
    #expect(twin.status != 0 && twin.errors.contains("is in use by process \(first)"), "\(twin.errors)")

    kill(first, SIGKILL)
    #expect(eventually(in: files.nodeDirectory(of: "server-1")) { files.process(of: "server-1") != first })

    // Other launchers remove the directory of the sockets only after its launcher has ended.
    let name = "byzsgd-sockets-\(run.process.processIdentifier)-"
    func hasSockets() throws -> Bool {
      try FileManager.default.contentsOfDirectory(atPath: "/tmp").contains { $0.hasPrefix(name) }
    }
    func launchAnother(_ name: String) throws -> Int32 {
      try start(["launch", quadratic, "--set", "training.steps=1", "--run-directory", "\(directory.path)/\(name)"])
        .wait()
        .status
    }
    #expect(try launchAnother("second") == 0 && hasSockets())
    kill(run.process.processIdentifier, SIGKILL)
    _ = try run.wait()
    #expect(try launchAnother("third") == 0 && !hasSockets())
  }

  @Test func aSweepExcludesAnother() throws {
    func sweep(steps: Int) throws -> Running {
      let grid = try directory.write(
        "topology: \(quadratic)\naxes: {training.steps: [\(steps)]}\n", to: "\(steps).yaml")
      return try start(["sweep", grid, "--directory", "\(directory.path)/sweep"], failingWith: ENOSYS)
    }
    let first = try sweep(steps: 1_000_000)
    #expect(first.waits(for: "0 of 1 run"), "\(first.seen)")
    #expect(try sweep(steps: 10).wait().errors.contains("another sweep is running there"))
    kill(first.process.processIdentifier, SIGKILL)
    _ = try first.wait()
    #expect(try sweep(steps: 10).wait().status == 0)
  }
}
