import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// A node's exit status says whether a restart can help.
@Suite(.slow) struct NodeStatusTests {
  private let directory = TemporaryDirectory()
  private let topology: String

  init() throws {
    topology = try directory.write(
      """
      model: {analytic: quadratic, dimension: 2}
      security: none
      servers: {byzantine: 0, nodes: [{id: server-0, address: "ipc://\(directory.path)/socket"}]}
      workers: {count: 1, byzantine: 0}
      """, to: "topology.yaml")
  }

  private func start(_ node: String, _ options: [String] = []) throws -> Running {
    let arguments = ["node", node, topology, "--resume", "--run-directory", "\(directory.path)/run"]
    return try Running(["60", Program.path] + arguments + options, program: "/usr/bin/timeout")
  }

  /// No host has the address 192.0.2.77, which is reserved for documentation.
  @Test(arguments: [["--metrics", "192.0.2.77:9300"], ["--set", "servers.nodes.0.address=tcp://192.0.2.77:7000"]])
  func anAddressMayAppearLater(options: [String]) throws {
    let result = try start("server-0", options).wait()
    #expect(result.status == 75, "\(result)")
  }

  @Test func roomForVectorsMayAppearLater() throws {
    let command = [
      "BYZSGD_VECTOR_DIRECTORY=/nowhere", Program.path, "node", "server-0", topology, "--set", "model.dimension=300000",
      "--run-directory", "\(directory.path)/run",
    ]
    #expect(try Running(command, program: "/usr/bin/env").wait().status == 75)
    #expect(try Running(["BYZSGD_VECTOR_MEMORY=much"] + command, program: "/usr/bin/env").wait().status == 64)
  }

  @Test(arguments: ["nodes", "nodes/server-0/log.txt/file", "nodes/server-0/generations"])
  func filesMayBecomeWritable(obstacle: String) throws {
    try directory.write("", to: "run/\(obstacle)")
    let result = try start("server-0").wait()
    #expect(result.status == 75, "\(result)")
  }

  @Test func aProgramThatCannotStartMayDoSoLater() throws {
    try directory.write("open('/not/mounted/yet')\n", to: "program.py")
    let text = try String(contentsOfFile: topology, encoding: .utf8)
    let model = "python: program.py"
    try directory.write(text.replacing("analytic: quadratic, dimension: 2", with: model), to: "topology.yaml")
    let result = try start("worker-0").wait()
    #expect(result.status == 1, "\(result)")
  }

  @Test(arguments: ["program-state/format_version", "checkpoint-999999.safetensors"], [[], ["--quiet"]])
  func filesThatDoNotFitAreFinal(name: String, options: [String]) throws {
    try directory.write("99", to: "run/nodes/worker-0/\(name)")
    let result = try start("worker-0", options).wait()
    #expect(result.status == 64, "\(result)")
  }

  @Test func divergenceIsFinal() throws {
    let options = ["learning_rate=1e9", "weight_decay=1", "gradient_clip=null"].flatMap {
      ["--set", "training.\($0)"]
    }
    let worker = try Running(["node", "worker-0", topology, "--run-directory", "\(directory.path)/run"] + options)
    let server = try start("server-0", options).wait()
    #expect(server.status == 4, "\(server)")
    if worker.process.isRunning { kill(worker.process.processIdentifier, SIGKILL) }
    _ = try worker.wait()
  }
}
