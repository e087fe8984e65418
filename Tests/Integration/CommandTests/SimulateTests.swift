import ByzHistory
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Simulated runs and swarm tests as users start them.
@Suite(.slow, .serialized) struct SimulateTests {
  let directory = TemporaryDirectory()
  var files: RunFiles { RunFiles(path: directory["run"]) }

  private struct SwarmSummary: Decodable {
    struct Finding: Decodable {
      let seed: UInt64
      let invariants: [String]
      let topology: String
    }

    let outcome: Outcome
    let scenarios: Int
    let findings: [Finding]
  }

  private func swarm(_ arguments: [String]) throws -> (status: Int32, summary: SwarmSummary) {
    let result = try Running(["swarm", "--json", "--quiet"] + arguments, program: Program.benchPath).wait()
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return (result.status, try decoder.decode(SwarmSummary.self, from: Data(result.output.utf8)))
  }

  @Test func fourInParallel() throws {
    let directory = TemporaryDirectory()
    let command =
      "cd '\(directory.path)' && exec '\(Program.path)' simulate \(Repository.root)/topologies/quadratic.yaml"
    let runs = try (1...4).map { _ in
      try Running(["-c", "\(command) --set training.steps=2 --quiet"], program: "/bin/sh")
    }
    #expect(try runs.allSatisfy { try $0.wait().status == 0 })
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/runs").count == 4)
  }

  /// Every node has an open file, and the limit of the shell may be lower than that of the system.
  @Test func moreNodesThanOpenFiles() throws {
    let command = "ulimit -S -n 16 && exec '\(Program.path)' simulate \(Repository.root)/topologies/quadratic.yaml"
    let result = try Running(
      ["-c", "\(command) --set training.steps=2 --quiet --run-directory '\(files.path)'"], program: "/bin/sh"
    ).wait()
    #expect(result.status == 0, "\(result.errors)")
  }

  /// The job of the README, which ends at 0.9619 in real processes.
  @Test func theMainJobLearnsAsInRealProcesses() throws {
    let mnist = "\(Repository.root)/topologies/mnist.yaml"
    let result = try Program.run("simulate", mnist, "--run-directory", files.path, "--quiet")
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 500 && summary.traceDigest != nil)
    for server in summary.servers where server.honest {
      #expect(abs((server.accuracy ?? 0) - 0.9619) < 0.01, "\(server)")
    }
    #expect(summary.workers[5].selected == 0)
  }

  @Test func aTraceIsReadable() throws {
    let topology = try directory.write(
      """
      model: {analytic: quadratic, dimension: 1}
      training: {steps: 2, gather_every: 2}
      servers: {count: 2}
      workers: {count: 1}
      """, to: "tiny.yaml")
    let result = try Program.run("simulate", topology, "--trace", "--run-directory", files.path)
    #expect(result.status == 0, "\(result.errors)")
    for text in [
      "     0.000 ms  server-0  starts", "worker-0  sends a request for model 0 to server-0 1", "sends gatherModel 1 [",
      "worker-0  completes step 0 with models of server-0 1",
    ] {
      #expect(result.output.contains(text), "'\(text)' is not in:\n\(result.output)")
    }
  }

  @Test func aSwarmOfScenariosHolds() throws {
    let (status, summary) = try swarm(["5", "--seed", "1"])
    #expect(status == 0 && summary.outcome == .completed && summary.scenarios == 5 && summary.findings.isEmpty)
  }

  @Test func aViolationFailsARun() throws {
    let stall = "\(Repository.root)/Tests/Integration/SimulatorTierTests/Pinned/known-stall.yaml"
    let result = try Program.run("simulate", stall, "--run-directory", files.path)
    #expect(result.status == 1)
    #expect(result.output.contains("stalled without the result of step 11: server-0 at step 9, server-1 at step 5"))
    #expect(try files.summary().outcome == .failed)
  }

  @Test(arguments: [
    ("0", "the number of scenarios must be at least 1"),
    ("3 --steps 0", "--steps must be at least 1"),
    ("3 --seed=-1", "--seed must be from 0 to 1000000000000"),
    ("3 --steps 1000000000", "--steps: a simulated run has at most 1000000 steps"),
    ("3 --kind quick", "agreed"),
  ])
  func wrongUsageOfASwarmIsExplained(arguments: String, message: String) throws {
    let result = try Running(["swarm"] + arguments.components(separatedBy: " "), program: Program.benchPath).wait()
    #expect(result.status == 64)
    #expect(result.errors.contains(message), "\(result.errors)")
  }

  @Test(arguments: [
    ("", "Missing expected argument '<topology>'"),
    ("TOPOLOGY --trace --json", "--trace cannot be combined with --json"),
    ("TOPOLOGY --run-directory TOPOLOGY", "it is a file; name a directory with --run-directory"),
    ("TOPOLOGY --set simulation.delay=3", "unknown key; known keys: delay_ms"),
    ("TOPOLOGY --set training.steps=1000000000", "a simulated run has at most 1000000 steps"),
  ])
  func wrongUsageIsExplained(arguments: String, message: String) throws {
    let topology = "\(Repository.root)/topologies/quadratic.yaml"
    let words = arguments.split(separator: " ").map { $0 == "TOPOLOGY" ? topology : String($0) }
    let result = try Running(["simulate"] + words).wait()
    #expect(result.status == 64 && result.output.isEmpty)
    #expect(result.errors.contains(message), "\(result.errors)")
  }
}
