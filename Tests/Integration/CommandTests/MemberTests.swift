import ByzHistory
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Large sites, sites' own measurements, and members that change.
@Suite(.slow, .serialized) struct MemberTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private func topology(servers: Int = 5, workers: Int = 4, steps: Int) throws -> String {
    try directory.write(
      """
      model: {analytic: quadratic, dimension: 5}
      training: {steps: \(steps), momentum: {at: none}}
      servers: {count: \(servers), byzantine: \((servers - 2) / 3)}
      workers: {count: \(workers), byzantine: 1}
      quorum: {linger_ms: 60000}
      """, to: "topology-\(steps).yaml")
  }

  @discardableResult private func succeed(_ arguments: String...) throws -> Program.Result {
    let result = try Running(arguments).wait()
    try #require(result.status == 0, "\(result)")
    return result
  }

  @Test func membersJoinAndLeave() throws {
    try succeed("launch", topology(steps: 20), "--run-directory", files.path)
    let larger = try succeed("resume", files.path, "--topology", topology(servers: 7, steps: 30))
    #expect(larger.errors.contains("joining: server-5, server-6\n"), "\(larger)")
    #expect(larger.errors.contains("servers: 1 of 7\n"))
    #expect(!larger.errors.contains("lambda"))
    let logs = (0..<7).map { files.log(of: "server-\($0)") }.joined()
    #expect(logs.contains("its checkpoint of step 20") && !logs.contains("its checkpoint of step 0"), "\(logs)")

    let more = try succeed("resume", files.path, "--set", "workers.count=6", "--set", "training.steps=40")
    #expect(more.errors.contains("workers: from 4 (1 may be Byzantine, quorum 3) to 6 (1 may be Byzantine, quorum 5)"))
    // Each quorum needs one of them. Steps before they joined do not count.
    #expect(try files.summary().workers.suffix(2).compactMap(\.arrived).reduce(0, +) > 0.7)

    let tooMany = try Program.run(
      "resume", files.path, "--topology", topology(servers: 11, steps: 45), "--set", "protocol=paper")
    #expect(tooMany.status == 64 && tooMany.errors.contains("3 f_ps + 1 = 10 servers must keep"), "\(tooMany)")
    let smaller = try succeed("resume", files.path, "--topology", topology(steps: 50))
    #expect(smaller.errors.contains("leaving: server-5, server-6, worker-4, worker-5\n"))
    #expect(try files.summary().steps == 50)
    #expect(try files.summary().workers.count == 4)
  }

  /// The first server and the second worker leave.
  @Test func theOthersKeepTheirIDsAndState() throws {
    func write(servers: [Int], workers: [Int: String], steps: Int) throws -> String {
      let servers = servers.map { "{id: server-\($0), address: \"ipc://s\($0)\"}" }
      let workers = workers.map { "{id: worker-\($0), site: \($1)}" }
      return try directory.write(
        """
        model: {analytic: logistic, dimension: 5}
        training: {steps: \(steps)}
        servers: {nodes: [\(servers.joined(separator: ", "))]}
        workers: {nodes: [\(workers.joined(separator: ", "))]}
        quorum: {linger_ms: 60000}
        """, to: "members.yaml")
    }
    let first = try write(servers: [0, 1, 2], workers: [0: "north", 1: "west", 2: "south"], steps: 20)
    try succeed("launch", first, "--run-directory", files.path)

    let gaps = try write(servers: [1, 2], workers: [0: "north", 2: "south"], steps: 40)
    try succeed("resume", files.path, "--topology", gaps)
    #expect(try files.summary().steps == 40)
    #expect(try files.summary().workers.map(\.id) == ["worker-0", "worker-2"])
    #expect(try files.summary().workers.map(\.arrived) == [1, 1])
    #expect(!files.log(of: "worker-2").contains("no checkpoint found"))
    try succeed("report", files.path, "--output", "\(files.path)/report.html")
  }

  @Test func aSiteThatTakesOverANodeStartsAnew() throws {
    let path = try directory.write(
      """
      model: {analytic: quadratic, dimension: 5}
      training: {steps: 20}
      servers: {byzantine: 1, nodes: \
      [\((0..<5).map { "{id: server-\($0), site: a, address: \"ipc://s\($0)\"}" }.joined(separator: ", "))]}
      workers: {byzantine: 1, nodes: [\((0..<4).map { "{id: worker-\($0), site: a}" }.joined(separator: ", "))]}
      quorum: {linger_ms: 60000}
      """, to: "sites.yaml")
    try succeed("launch", path, "--run-directory", files.path)
    let tooMany = try Program.run(
      "resume", files.path, "--set", "training.steps=40", "--set", "servers.nodes.3.site=b", "--set",
      "servers.nodes.4.site=b")
    #expect(tooMany.status == 64 && tooMany.errors.contains("and only 3 do"), "\(tooMany)")
    // Every quorum needs worker-3 from now on.
    try succeed(
      "resume", files.path, "--set", "training.steps=40", "--set", "servers.nodes.4.site=b", "--set",
      "workers.nodes.3.site=b",
      "--set", "workers.byzantine=0")
    for node in ["server-4", "worker-3"] {
      // A server always has the initial model.
      #expect(files.log(of: node).contains(node == "server-4" ? "checkpoints of steps 0\n" : "no checkpoint found"))
      #expect(access("\(files.path)/previous-members/\(node)-1/checkpoint-20.safetensors", F_OK) == 0)
    }
    let history = try RunHistory(in: RunDirectory(path: files.path)).updated()
    #expect(history.momentumShares[3]?.steps ?? 99 <= 20)
    #expect(history.momentumShares[0]?.steps ?? 0 > 20)
    try succeed("report", files.path, "--output", "\(files.path)/report.html")
    let page = try String(contentsOfFile: "\(files.path)/report.html", encoding: .utf8)
    #expect(
      page.contains("After step 20: of another site: server-4, worker-3;") && page.contains("Strokes mark changes"))
  }

  /// The program always takes four local steps.
  @Test(arguments: ["launch", "simulate"]) func aProgramThatIgnoresItsDeclaredWorkIsRefused(command: String) throws {
    let program = try directory.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"x": np.zeros(1)}, moves=True):
          if task.worker:
              task.gradient["x"][...] = -4
          task.answer(loss=task.parameters["x"][0])
      """, to: "fixed.py")
    let topology = try directory.write(
      """
      model: {python: \(program)}
      training: {steps: 10, batch: 8, local_steps: 4, aggregation: average}
      servers: {count: 1}
      workers: {nodes: [{id: worker-0, work: 0.07}]}
      """, to: "fixed.yaml")
    let result = try Program.run(command, topology, "--run-directory", files.path)
    #expect(result.status == 1)
    #expect(try files.summary().reasons.contains { $0.contains("worker-0 has the field work") }, "\(result)")
  }

  @Test func nodesGetOtherHostsAndKeys() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    #expect(try hosts.launch("--set", "training.steps=20", "--set", "quorum.linger_ms=60000").wait().status == 0)
    let text = try String(contentsOfFile: hosts.topology, encoding: .utf8)
    let moved = try directory.write(text.replacing("host: gamma", with: "host: delta"), to: "moved.yaml")
    try succeed("keys", moved)
    let result = try succeed("resume", hosts.files.path, "--topology", moved, "--set", "quorum.linger_ms=60000")
    #expect(
      result.errors.contains("on another host: server-2, worker-2, worker-5\n  with another key: server-0"), "\(result)"
    )
    #expect(try hosts.files.summary().steps == 200)
    #expect(try hosts.files.summary().lost.isEmpty)
    #expect(Hosts.servers.contains { hosts.files.log(of: $0).contains("its checkpoint of step 20") })
  }

  @Test func aRunStartsFromAnExportedModel() throws {
    let model = "\(directory.path)/model.safetensors"
    try succeed("simulate", topology(steps: 50), "--run-directory", files.path)
    try succeed("export", files.path, model)
    let next = RunFiles(path: "\(directory.path)/next")
    let file = try topology(steps: 1)
    try succeed(
      "launch", file, "--set", "initial_model=\(model)", "--set", "training.learning_rate=1e-4", "--run-directory",
      next.path)
    let loss = try #require(try files.summary().loss)
    #expect(try abs((next.summary().loss ?? 0) / loss - 1) < 0.05)
    for (field, message) in [
      ("model.dimension=6", "is not a valid file of this model"), ("initial_model=absent", "cannot read"),
    ] {
      let wrong = try Program.run("launch", file, "--set", "initial_model=\(model)", "--set", field)
      #expect(
        wrong.status == 64 && wrong.errors.contains("initial_model: ") && wrong.errors.contains(message), "\(wrong)")
    }
    try FileManager.default.removeItem(atPath: model)
    try succeed("resume", next.path, "--set", "training.steps=2")
    #expect(try abs((next.summary().loss ?? 0) / loss - 1) < 0.05)
  }

  @Test func aLargeSiteGetsSeveralWorkers() throws {
    let path = "\(directory.path)/topology.yaml"
    func create(_ options: [String]) throws -> Program.Result {
      try Running(
        ["init", "--host", "a", "--host", "b", "--servers", "2", "--output", path]
          + options.flatMap { ["--workers-of", $0] }
      ).wait()
    }
    for wrong in [["c=2"], ["a"], ["a=-1"], ["a=1", "a=2"]] {
      #expect(try create(wrong).errors.contains("--workers-of"), "\(wrong)")
    }
    #expect(try create(["a=3"]).status == 0)
    let report = try succeed("check", path, "--set", "data.path=\(Repository.root)/Datasets/mnist").output
    #expect(report.contains("a: 1 server and 3 workers") && report.contains("b: 1 server and 1 worker;"), "\(report)")
    #expect(report.contains("aggregation: guarded-mda"))
  }

  /// A program's process is killed in step 3, and the node worker-1 in step 7. worker-2 takes one of four local
  /// steps, and does not validate.
  @Test func workersValidateDespiteRestarts() throws {
    let program = try directory.write(
      """
      import byzsgd, numpy as np, os
      for task in byzsgd.tasks({"x": np.zeros(1)}, moves=True, reduces_work=True):
          x = task.parameters["x"][0]
          if task.worker:
              if task.step == 3 and not os.path.exists(__file__ + ".killed"):
                  open(__file__ + ".killed", "w").close()
                  os.kill(os.getpid(), 9)
              if task.step == 7 and task.worker.index == 1 and not os.path.exists(__file__ + ".node"):
                  open(__file__ + ".node", "w").close()
                  os.kill(os.getppid(), 9)
              if task.validates and task.worker.index < 2:
                  task.validated(loss=x, accuracy=task.worker.index, answer=42)
              print("computes for", task.worker.index, "in", task.local_steps)
              task.gradient["x"][...] = -task.local_steps * (task.worker.index + 1)
          task.answer(loss=x)
      """, to: "validates.py")
    let topology = try directory.write(
      """
      model: {python: \(program)}
      training: {steps: 10, batch: 2, local_steps: 4, evaluate_every: 5, aggregation: average}
      servers: {count: 1}
      workers: {nodes: [{id: worker-0, site: north}, {id: worker-1}, {id: worker-2, work: 0.25}]}
      quorum: {linger_ms: 60000}
      """, to: "validates.yaml")
    let result = try succeed("launch", topology, "--run-directory", files.path, "--no-sandbox")
    let summary = try files.summary()
    // Each step adds the mean of 4, 8 and 12.
    #expect(summary.loss == 80)
    let validations = summary.workers.compactMap(\.validation)
    #expect(validations.map(\.accuracy) == [0, 1])
    #expect(validations.allSatisfy { $0.step == 10 })
    #expect(validations.allSatisfy { $0.loss == 80 })
    #expect(validations.allSatisfy { $0.metrics["answer"] == 42 })
    #expect(summary.workers.contains { $0.restarts == 1 })
    #expect(result.output.contains(#/worker-0 +step 10 +north +accuracy 0.0000, loss 80/#), "\(result)")
    #expect(
      files.log(of: "worker-2").contains("computes for 2 in 1") && !files.log(of: "worker-2").contains("computes for 1")
    )
    let lines = try String(contentsOfFile: "\(files.nodeDirectory(of: "worker-0"))/validation.jsonl", encoding: .utf8)
    #expect(!lines.contains("\"evaluated\":6,"))
    #expect(lines.contains("\"evaluated\":5,"))

    // Another site takes over worker-0, and does not validate.
    try directory.write(
      String(contentsOfFile: program, encoding: .utf8).replacing("index < 2", with: "index == 1"), to: "validates.py")
    try succeed(
      "resume", files.path, "--topology", topology, "--set", "training.steps=12", "--set", "workers.nodes.0.site=south",
      "--no-sandbox")
    #expect(try files.summary().workers.map(\.validation?.step) == [nil, 12, nil])
  }
}
