import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// A site's nodes have completed their run.
@Suite(.slow) struct EndedRunTermsTests {
  private let sites = Sites()

  init() throws {
    try sites.root.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.ones(1)}):
          if task.worker:
              task.gradient["w"] = 1
              if task.validates:
                  task.validated(1)
          task.answer(1)
      """, to: "proposer/program/model.py")
    let servers = (0..<4).map { "{id: server-\($0), site: beta, address: '\(sites.address($0))'}" }
    try sites.root.write(
      """
      model: {python: program/model.py}
      data: {path: data}
      training: {steps: 2}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {nodes: [{id: worker-0, site: beta}]}
      """, to: "proposer/topology.yaml")
    try sites.root.makeDirectory("beta/data")
    try sites.agree(on: "first", among: ["beta"], choosing: ["--data", "worker-0=data"])
  }

  private func start(_ command: String) throws -> Running {
    try sites.start(at: "beta", command.components(separatedBy: " "))
  }

  @Test func aRunKeepsItsTermsAndItsProgramAfterTheNextProposal() throws {
    let names = ["server-0", "server-1", "server-2", "server-3", "worker-0"]
    let nodes = try names.map { try start("node \($0) topology.yaml --run-directory run") }
    for node in nodes { try node.succeed() }

    let added = try sites.root.write("pass\n", to: "beta/program-1/added.py")
    let commands = [
      "evaluate run --topology topology.yaml --site beta", "evaluate run",
      "export run model.safetensors program-1/model.py",
    ]
    for command in commands {
      let refused = try start(command).wait()
      #expect(refused.status == 64)
      #expect(refused.errors.contains("+ file \"added.py\""), "\(refused)")
    }
    #expect(try start("evaluate run --keys nowhere").wait().errors.contains("has no key of your site"))
    unlink(added)

    try FileManager.default.copyItem(atPath: sites.root["beta/topology.yaml"], toPath: sites.root["beta/first.yaml"])
    try sites.root.write("pass\n", to: "proposer/program/added.py")
    try sites.propose("second")
    #expect(try sites.accept("second", at: "beta").succeed().output.contains("the proposal runs on this host"))

    let restart = "node worker-0 first.yaml --run-directory run"
    try start("\(restart) --resume").succeed()
    #expect(try start(restart).wait().errors.contains("the terms are not those"))
    try start("evaluate run").succeed()
    try start("export run model.safetensors").succeed()
    try start("verify model.safetensors run/topology.yaml --program program-1").succeed()
    #expect(try start("verify model.safetensors run/topology.yaml --program program-2").wait().status == 1)
  }
}
