import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// A site's nodes have completed their run.
@Suite(.slow) struct EndedRunTermsTests {
  private let root = TemporaryDirectory()
  private var topology: String { root["topology.yaml"] }

  private func start(_ arguments: String...) throws -> Running {
    try Running(arguments + [topology, "--run-directory", root["run"]])
  }

  private func writeTopology(model: String, servers: Int) throws {
    try root.makeDirectory("data")
    let entries = (0..<servers).map { "{id: server-\($0), site: beta, address: 'ipc://\(root.path)/\($0)'}" }
    try root.write(
      """
      model: \(model)
      data: {path: data}
      training: {steps: 2}
      servers: {nodes: [\(entries.joined(separator: ", "))]}
      workers: {nodes: [{id: worker-0, site: beta}]}
      """, to: "topology.yaml")
  }

  private func showTerms() throws {
    let keys = try Program.run("keys", topology, "--site", "beta")
    try #require(keys.status == 0, "\(keys.errors)")
  }

  @Test func aRunKeepsItsTermsForRestartsAndForItsModel() throws {
    try root.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.ones(1)}):
          if task.worker:
              task.gradient["w"] = 1
              if task.validates:
                  task.validated(1)
          task.answer(1)
      """, to: "program/model.py")
    try writeTopology(model: "{python: program/model.py}", servers: 1)
    _ = try Program.run("describe", topology)
    try showTerms()
    for node in try [start("node", "server-0"), start("node", "worker-0")] {
      let result = try node.wait()
      try #require(result.status == 0, "\(result.errors)")
    }

    let added = try root.write("pass\n", to: "program/added.py")
    let evaluate = ["evaluate", root["run"], root["program/model.py"]]
    let export = ["export", root["run"], root["model.safetensors"], root["program/model.py"]]
    for command in [evaluate + ["--topology", topology, "--site", "beta"], evaluate, export] {
      let refused = try Running(command).wait()
      #expect(refused.status == 64)
      #expect(refused.errors.contains("now: file \"added.py\""), "\(refused)")
    }
    #expect(try Running(evaluate + ["--keys", root["nowhere"]]).wait().errors.contains("has no key of your site"))

    // The site compares the terms of its next run.
    try showTerms()
    unlink(added)
    #expect(try start("node", "worker-0", "--resume").wait().status == 0)
    #expect(try start("node", "worker-0").wait().errors.contains("the terms are not those"))
    #expect(try Running(evaluate).wait().status == 0)
  }
}
