import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Commands on a file system without locks.
@Suite(.slow, .serialized, .timeLimit(.minutes(10))) struct WithoutLocksTests {
  private let directory = TemporaryDirectory()
  private let files: RunFiles
  private let topology: String

  init() throws {
    files = RunFiles(path: "\(directory.path)/run")
    topology = try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 5}
      servers: {nodes: [{id: server-0, address: ipc://socket}]}
      workers: {count: 1}
      """,
      to: "topology.yaml")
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

  @Test(arguments: [ENOLCK, ENOSYS]) func aNodeWarnsAndStarts(code: Int32) throws {
    let node = try start(["node", "worker-0", topology, "--run-directory", files.path], failingWith: code)
    defer { node.process.terminate() }
    #expect(node.waits(for: "worker-0 started"), "\(node.seen)")
    #expect(node.seen.contains("warning: cannot lock \(files.nodeDirectory(of: "worker-0"))/lock"))
    let injection = try start(["inject", files.path, "worker-0", "crash"]).wait()
    #expect(injection.errors.contains("has no locks, so the process of worker-0 is unknown"))
  }

  @Test func aHostIsRefusedOverSSH() throws {
    let hosts = try Hosts(hostile: "export LD_PRELOAD='\(directory.path)/locks.so' LOCK_ERROR=\(ENOLCK)", keys: "keys")
    defer { hosts.cleanUp() }
    let result = try hosts.launch().wait()
    #expect(result.status == 64)
    #expect(result.errors.contains("has no file locks; name a local disk with --host-directory"))
  }

  @Test func aLauncherWarnsAndCompletes() throws {
    let result = try start(["launch", topology, "--run-directory", files.path]).wait()
    #expect(result.status == 0)
    #expect(result.errors.contains("has no file locks; make sure yourself that no node runs twice"))
  }
}
