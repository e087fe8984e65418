import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs with signed vectors.
@Suite(.slow, .serialized) struct SignedRunTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private func launch(steps: Int, _ options: String...) throws -> Running {
    try Running(
      [
        "launch", "\(Repository.root)/topologies/quadratic.yaml", "--set", "faults={}",
        "--set", "training.steps=\(steps)", "--run-directory", files.path,
      ] + options)
  }

  /// One node loses only its process, the other also its record of signatures.
  @Test func restartedNodesAreNotConvicted() throws {
    let run = try launch(steps: 600)
    #expect(run.waitsForSteps())
    try FileManager.default.removeItem(atPath: "\(files.path)/keys/worker-2.signed")
    for node in ["server-1", "worker-2"] {
      kill(try #require(files.process(of: node)), SIGKILL)
      #expect(run.waits(for: "\(node) was restarting for"))
    }
    let result = try run.wait()
    let summary = try files.summary()
    #expect(result.status == 0 && summary.outcome == .completed && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.convicted == [], "\(summary.convicted ?? [])")
    let restarts =
      summary.servers.filter { $0.restarts == 1 }.map(\.id) + summary.workers.filter { $0.restarts == 1 }.map(\.id)
    #expect(restarts == ["server-1", "worker-2"])
    #expect(restarts.filter { files.log(of: $0).contains("signing record is lost") } == ["worker-2"])
  }

  /// The partner's server keeps its signature back, and the site has only the files of its worker.
  @Test(arguments: [Precision.float32, .int8]) func aWorkerGetsACertificate(precision: Precision) throws {
    let run = try launch(
      steps: 20, "--fault", "server-4=random + withheld-models", "--set", "training.precision=\(precision.rawValue)")
    #expect(try run.wait().status == 0)
    let model = directory["model.safetensors"]
    func verified(_ options: String...) throws -> Program.Result {
      let export = try Running(["export", files.path, model] + options).wait()
      #expect(export.output.contains("the file has a certificate"), "\(export)")
      return try Program.run("verify", model, "\(files.path)/topology.yaml")
    }
    #expect(try verified().status == 0)
    for node in try FileManager.default.contentsOfDirectory(atPath: "\(files.path)/nodes") where node != "worker-0" {
      try FileManager.default.removeItem(atPath: "\(files.path)/nodes/\(node)")
    }
    let result = try verified("--node", "worker-0")
    #expect(result.status == 0, "\(result)")
    #expect(result.output.hasPrefix("certified: 4 of 5 servers have signed"), "\(result)")

    var changed = try Data(contentsOf: URL(filePath: model))
    changed[changed.count - 2] ^= 1
    try changed.write(to: URL(filePath: model))
    let refusal = try Program.run("verify", model, "\(files.path)/topology.yaml", "--json")
    #expect(refusal.status == 1, "\(refusal)")
    #expect(refusal.output.contains("\"outcome\" : \"not-certified\""), "\(refusal)")
  }

  /// Three servers get the same momentum, so the first step completes, and the servers then compare its signatures.
  @Test func aConvictionEndsARunThatAwaitsAllWorkers() throws {
    let topology = try directory.write(
      """
      model: {analytic: quadratic, dimension: 2}
      training: {steps: 100000, gather_every: 2}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      quorum: {workers: all, linger_ms: 100}
      faults: {worker-3: "equivocation:share=0.25"}
      """, to: "topology.yaml")
    let arguments = ["120", Program.path, "launch", topology, "--run-directory", files.path]
    let result = try Running(arguments, program: "/usr/bin/timeout").wait()
    let cause = "quorum.workers is all, and worker-3 is convicted"
    #expect(result.status == 1, "\(result)")
    #expect(try files.summary().reasons.first?.contains(cause) == true)
    #expect(try Program.run("status", files.path).output.contains(cause))
  }

  /// A resumed run gets a new id. Earlier proofs stay valid.
  @Test(arguments: [Precision.float32, .int4]) func anInterruptedRunIsResumed(precision: Precision) throws {
    let run = try launch(
      steps: 1_000_000, "--fault", "worker-5=equivocation", "--set", "training.precision=\(precision.rawValue)")
    #expect(run.waitsForSteps())
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    let steps = try files.summary().steps + 40
    let proof = "\(files.path)/\(try #require(try files.summary().convicted?.first?.proof))"
    let copy = try directory.write(try String(contentsOfFile: proof, encoding: .utf8), to: "proof.json")
    let result = try Program.run("resume", files.path, "--set", "training.steps=\(steps)", "--set", "faults={}")
    let summary = try files.summary()
    #expect(result.status == 0 && summary.steps == steps && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.convicted == [], "\(summary.convicted ?? [])")
    let names = try FileManager.default.contentsOfDirectory(atPath: files.path)
    let previous = try #require(names.first { $0.hasPrefix("topology-") })
    #expect(try Program.run("verify", copy, "\(files.path)/\(previous)").status == 0)
    #expect(try Program.run("verify", copy, "\(files.path)/topology.yaml").status == 1)
  }
}
