import ByzHistory
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Each main use of the program once, in real processes. The tier `commands` has the details.
@Suite(.serialized) struct SmokeTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private func launch(_ example: String, steps: Int, _ options: String...) throws -> Running {
    let topology = "\(Repository.root)/topologies/\(example).yaml"
    return try Running(
      ["launch", topology, "--set", "training.steps=\(steps)", "--run-directory", files.path] + options)
  }

  @Test func theMainJobWithstandsItsFaults() throws {
    let result = try launch("mnist", steps: 100, "--json").wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 100 && summary.lost.isEmpty)
    #expect(summary.servers.filter(\.honest).count == 4)
    for server in summary.servers.filter(\.honest) {
      #expect(server.step == 100 && (server.accuracy ?? 0) > 0.88, "\(server)")
    }
    // MDA never selects a momentum times -100.
    #expect(summary.workers[5].fault == "reversed" && summary.workers[5].selected == 0)
    #expect((summary.modelSpread ?? 1) < 0.5)
    // Standard output is the summary alone.
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    #expect(try decoder.decode(RunSummary.self, from: Data(result.output.utf8)).steps == 100)
    for name in ["topology.yaml", "summary.json", "nodes/server-0/summary.json", "nodes/worker-6/metrics.jsonl"] {
      #expect(FileManager.default.fileExists(atPath: "\(files.path)/\(name)"), "\(name)")
    }
    #expect(FileManager.default.fileExists(atPath: "\(files.path)/nodes/server-3/checkpoint-100.safetensors"))
  }

  @Test func averagingFailsUnderItsFaults() throws {
    let result = try launch("mnist", steps: 60, "--set", "training.aggregation=average").wait()
    let summary = try files.summary()
    #expect(result.errors.contains("warning: aggregation average tolerates no Byzantine worker"))
    #expect(summary.outcome == .diverged || (summary.accuracy ?? 1) < 0.3)
  }

  @Test func survivesTheDeclaredLosses() throws {
    let run = try launch("quadratic", steps: 800, "--set", "faults={}", "--no-restart")
    #expect(run.waitsForSteps())
    let victims = ["server-2", "worker-1", "worker-4"]
    for victim in victims { kill(try #require(files.process(of: victim)), SIGKILL) }
    let result = try run.wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.lost == victims && summary.steps == 800)
    for server in summary.servers where !victims.contains(server.id) {
      #expect(server.step == 800, "\(server)")
    }
    for victim in victims {
      #expect(result.errors.contains("\(victim) was killed by signal 9"), "\(result.errors)")
    }
  }

  @Test func interruptingWritesEverything() throws {
    let run = try launch("quadratic", steps: 1_000_000)
    #expect(run.waitsForSteps())
    run.process.interrupt()
    let result = try run.wait()
    #expect(result.status == 130)
    let summary = try files.summary()
    #expect(summary.outcome == .interrupted && summary.steps > 0)
    for server in summary.servers.filter(\.honest) {
      #expect(
        FileManager.default.fileExists(atPath: "\(files.path)/nodes/\(server.id)/checkpoint-\(server.step).safetensors")
      )
    }
    for node in summary.servers.map(\.id) + summary.workers.map(\.id) {
      #expect(kill(try #require(files.process(of: node)), 0) != 0, "\(node) still runs")
    }
  }

  @Test func nothingOutlivesAKilledLauncher() throws {
    let run = try launch("quadratic", steps: 1_000_000)
    #expect(run.waitsForSteps())
    let nodes = (0..<5).map { "server-\($0)" } + (0..<7).map { "worker-\($0)" }
    let processes = try nodes.map { try #require(files.process(of: $0)) }
    // A stopped process, too.
    kill(processes[2], SIGSTOP)
    kill(run.process.processIdentifier, SIGKILL)
    #expect(try run.wait().status == 128 + SIGKILL)
    for (node, process) in zip(nodes, processes) {
      #expect(try waitForEnd(of: process), "\(node) outlived its launcher")
    }
  }

  @Test func aStoppedRunIsResumedAndExported() throws {
    let run = try launch("quadratic", steps: 1_000_000)
    #expect(run.waitsForSteps())
    run.process.interrupt()
    #expect(try run.wait().errors.contains("to continue: byzsgd resume "))
    let steps = try files.summary().steps + 50
    let resumed = try Program.run("resume", files.path, "--set", "training.steps=\(steps)")
    let summary = try files.summary()
    #expect(resumed.status == 0 && summary.steps == steps && summary.lost.isEmpty, "\(resumed.errors)")
    #expect(files.hasResumedServer)
    let exported = try Program.run("export", files.path, "\(directory.path)/model.safetensors")
    #expect(exported.output.contains(" models after step \(steps)\n"), "\(exported)")
  }

  @Test func equivocationIsProven() throws {
    let result = try launch(
      "quadratic", steps: 100, "--set", "faults={}", "--fault",
      "worker-5=equivocation", "--fault", "server-4=split"
    ).wait()
    #expect(result.status == 0, "\(result.errors)")
    let convicted = try #require(try files.summary().convicted)
    #expect(convicted.map(\.node) == ["server-4", "worker-5"], "\(convicted)")
    for conviction in convicted {
      #expect(result.output.contains(conviction.sentence), "\(result.output)")
      let proof = "\(files.path)/\(try #require(conviction.proof))"
      let good = try Program.run("verify", proof, "\(files.path)/topology.yaml")
      #expect(good.status == 0 && good.output == "proven: \(conviction.sentence)\n", "\(good)")
      let other = try Program.run("verify", proof, "\(Repository.root)/topologies/quadratic.yaml")
      #expect(other.status == 1 && other.output.hasPrefix("not proven: it is from another run"), "\(other)")
    }
    let nothing = try Program.run("verify", "nowhere.json", "\(files.path)/topology.yaml")
    #expect(nothing.status == 64 && nothing.errors.contains("cannot read nowhere.json: No such file"), "\(nothing)")

    // A second run of this topology would sign other vectors for the same steps.
    let second = try Program.run(
      "node", "server-0", "\(files.path)/topology.yaml", "--run-directory", "\(directory.path)/second")
    #expect(
      second.status == 64 && second.errors.contains("server-0 has already signed vectors of a run of this topology"),
      "\(second.errors)")
  }

  /// Over real sockets.
  @Test func aRunOnHostsBehindAStandInForSSH() throws {
    let hosts = try Hosts()
    let result = try hosts.launch("--json").wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try hosts.files.summary()
    #expect(summary.outcome == .completed && summary.steps == 200 && summary.lost.isEmpty && summary.modelSpread != nil)
    #expect((summary.loss ?? 9) < 0.1)
    for node in Hosts.nodes {
      let here = "\(hosts.files.path)/nodes/\(node)"
      let there = "\(try hosts.remoteDirectory(Hosts.host(of: node)))/nodes/\(node)"
      let names = try FileManager.default.contentsOfDirectory(atPath: there)
      #expect(names.contains("summary.json") && names.contains("exit-status"))
      // The lock file is always empty. Models and checkpoints stay on the hosts, except the last ones of servers.
      let kept = names.filter { $0.hasPrefix("checkpoint-") && $0 != "checkpoint-200.safetensors" }
      for name in names
      where !["lock", "generations", "final-200.safetensors"].contains(name) && !kept.contains(name)
        && !name.hasPrefix("common-") && !name.hasPrefix("shared-")
        && (node.hasPrefix("server") || !name.hasPrefix("check"))
      {
        #expect(FileManager.default.contentsEqual(atPath: "\(here)/\(name)", andPath: "\(there)/\(name)"))
      }
    }
  }

  @Test(.needsNumPy) func aModelInNumPyLearnsDespiteAnAttacker() throws {
    try directory.write(
      """
      import byzsgd, numpy as np

      for task in byzsgd.tasks({"x": np.zeros(3)}):
          error = task.parameters["x"] - [1, 2, 3]
          if task.gradient:
              task.gradient["x"][...] = error
          task.answer(loss=error @ error)
      """, to: "goal.py")
    let topology = try directory.write(
      """
      model: {python: goal.py}
      training: {steps: 100, learning_rate: 0.3, momentum: {at: none}}
      servers: {count: 1}
      workers: {count: 4, byzantine: 1}
      faults: {worker-3: reversed}
      """, to: "goal.yaml")
    let result = try Program.run("launch", topology, "--run-directory", files.path)
    #expect(result.status == 0, "\(result.errors)")
    #expect(try #require(try files.summary().loss) < 1e-4)
  }

  @Test func aRunIsShownDuringTheRunAndAfterwards() throws {
    let topology = "\(Repository.root)/topologies/quadratic.yaml"
    let run = files.path
    let metrics = try freeMetricsPort()
    let launch = try Running([
      "launch", topology, "--run-directory", run, "--page", "--metrics", "\(metrics)", "--tensorboard", directory.path,
    ])
    #expect(launch.waits(for: "page: http://localhost:") && launch.waits(for: "/\n"))
    let address = try #require(launch.seen.firstMatch(of: /page: http:\/\/localhost:(\d+)(\S+)/))
    let port = try #require(Int(address.1))
    #expect(isAnswered(String(address.2), at: port) && !isAnswered("/", at: port))
    for (node, port) in [("server-0", metrics), ("worker-0", metrics + 100)] {
      // A node opens its port before it writes its first file.
      #expect(
        eventually(in: RunFiles(path: run).nodeDirectory(of: node)) { isAnswered("/metrics", at: port) }, "\(node)")
    }
    #expect(try launch.wait().status == 0)
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/run/server-0").count > 0)

    let report = try Program.run("report", run, "--output", "\(directory.path)/report.html")
    #expect(report.status == 0 && report.output == "\(directory.path)/report.html\n", "\(report.errors)")
    let page = try String(contentsOfFile: "\(directory.path)/report.html", encoding: .utf8)
    #expect(page.contains("completed: 200 steps"))
    #expect(page.contains("models of server-4 differ from the median"))

    let numbers = try Program.run("report", run, run, "--format", "csv", "--output", "\(directory.path)/report.csv")
    #expect(numbers.status == 0, "\(numbers.errors)")
    let lines = try String(contentsOfFile: "\(directory.path)/report.csv", encoding: .utf8).split(separator: "\n")
    #expect(lines.first == "figure,of,x,y" && lines.contains { $0.hasPrefix("loss,run,200.0,") })
  }

  /// Whether there is a page at `port`.
  private func isAnswered(_ path: String, at port: Int) -> Bool {
    let browser = TCPConnection(to: port)
    browser?.send(Array("GET \(path) HTTP/1.1\r\nHost: localhost:\(port)\r\n\r\n".utf8))
    return browser?.receive(15) == Array("HTTP/1.1 200 OK".utf8)
  }

  @Test func theSameSeedGivesTheSameRun() throws {
    let topology = "\(Repository.root)/topologies/quadratic.yaml"
    var digests: [String?] = []
    for (index, seed) in [1, 1, 2].enumerated() {
      let run = RunFiles(path: "\(directory.path)/run-\(index)")
      let result = try Program.run(
        "simulate", topology, "--set", "seed=\(seed)", "--set", "simulation.late={share: 0.1, up_to_ms: 20}",
        "--run-directory", run.path)
      #expect(result.status == 0, "\(result.errors)")
      digests.append(try run.summary().traceDigest)
      #expect(result.output.contains("trace digest: \(digests[index] ?? "none")"))
    }
    #expect(digests[0] == digests[1] && digests[0] != digests[2] && digests[0]?.count == 16)
  }
}
