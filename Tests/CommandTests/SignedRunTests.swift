import ByzProtocol
import ByzRecord
import Foundation
import Testing

/// Runs with signed vectors.
@Suite(.serialized) struct SignedRunTests {
  private let folder: TemporaryFolder
  private let files: RunFiles

  init() throws {
    folder = try TemporaryFolder()
    files = RunFiles(path: "\(folder.path)/run")
  }

  private func launch(steps: Int, _ options: String...) throws -> Running {
    try Running(
      [
        "launch", "\(Program.root)/topologies/quadratic.yaml", "--set", "faults={}", "--set", "quorum.signatures=true",
        "--set", "training.steps=\(steps)", "--run-directory", files.path,
      ] + options)
  }

  @Test func equivocationIsProven() throws {
    let result = try launch(steps: 100, "--fault", "worker-5=equivocation", "--fault", "server-4=split").wait()
    #expect(result.status == 0, "\(result.errors)")
    let convicted = try #require(try files.summary().convicted)
    #expect(convicted.map(\.node) == ["server-4", "worker-5"], "\(convicted)")
    for conviction in convicted {
      #expect(result.output.contains(conviction.sentence), "\(result.output)")
      let proof = "\(files.path)/\(try #require(conviction.proof))"
      let good = try Program.run("verify", proof, "\(files.path)/topology.yaml")
      #expect(good.status == 0 && good.output == "proven: \(conviction.sentence)\n", "\(good)")
      let other = try Program.run("verify", proof, "\(Program.root)/topologies/quadratic.yaml")
      #expect(other.status == 1 && other.output.hasPrefix("not proven: it is from another run"), "\(other)")
    }
    let nothing = try Program.run("verify", "nowhere.json", "\(files.path)/topology.yaml")
    #expect(nothing.status == 64 && nothing.errors.contains("cannot read nowhere.json: No such file"), "\(nothing)")

    // A second run of this topology would sign other vectors for the same steps.
    let second = try Program.run(
      "node", "server-0", "\(files.path)/topology.yaml", "--run-directory", "\(folder.path)/second")
    #expect(
      second.status == 64 && second.errors.contains("server-0 has already signed vectors of a run of this topology"),
      "\(second.errors)")
  }

  /// One node loses only its process, the other also its record of signatures.
  @Test func restartedNodesAreNotConvicted() throws {
    let run = try launch(steps: 600)
    #expect(run.waits(for: "steps/s"))
    try FileManager.default.removeItem(atPath: "\(files.path)/keys/worker-2.signed")
    for node in ["server-1", "worker-2"] {
      kill(try #require(files.process(of: node)), SIGKILL)
      #expect(run.waits(for: "\(node) was killed by signal 9 (Killed), and is started again"))
    }
    let result = try run.wait()
    let summary = try files.summary()
    #expect(result.status == 0 && summary.outcome == .completed && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.convicted == [], "\(summary.convicted ?? [])")
    let restarts =
      summary.servers.filter { $0.restarts == 1 }.map(\.id) + summary.workers.filter { $0.restarts == 1 }.map(\.id)
    #expect(restarts == ["server-1", "worker-2"])
  }

  /// A resumed run gets a new name. Earlier proofs stay valid.
  @Test(arguments: Precision.allCases) func anInterruptedRunIsResumed(precision: Precision) throws {
    let run = try launch(
      steps: 1_000_000, "--fault", "worker-5=equivocation", "--set", "training.precision=\(precision.rawValue)")
    #expect(run.waits(for: "steps/s"))
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    let steps = try files.summary().steps + 40
    let proof = "\(files.path)/\(try #require(try files.summary().convicted?.first?.proof))"
    let copy = try folder.write(try String(contentsOfFile: proof, encoding: .utf8), to: "proof.json")
    let result = try Program.run("resume", files.path, "--set", "training.steps=\(steps)", "--set", "faults={}")
    let summary = try files.summary()
    #expect(result.status == 0 && summary.steps == steps && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.convicted == [], "\(summary.convicted ?? [])")
    let names = try FileManager.default.contentsOfDirectory(atPath: files.path)
    let former = try #require(names.first { $0.hasPrefix("topology-") })
    #expect(try Program.run("verify", copy, "\(files.path)/\(former)").status == 0)
    #expect(try Program.run("verify", copy, "\(files.path)/topology.yaml").status == 1)
  }
}
