import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite struct SiteVerdictCommandTests {
  /// Estimates the mean of numbers, which is 5 at worker-2 and 0 at the others.
  private static let program = """
    import byzsgd, numpy as np
    for task in byzsgd.tasks({"mean": np.ones(1)}):
        if task.worker:
            errors = task.parameters["mean"] - np.linspace(-1, 1, 100) - 5 * (task.worker.index == 2)
            errors += 100 * str(task.worker.path).endswith("shifted")
            if task.validates:
                task.validated(np.mean(errors**2), losses=errors**2)
            task.gradient["mean"] = errors.mean()
        task.answer(1)
    """

  private static let topology = """
    model: {python: program/mean.py}
    data: {path: data}
    training: {steps: 20, aggregation: median, momentum: {at: none}}
    servers: {count: 1, byzantine: 0}
    workers:
      byzantine: 1
      nodes: [{id: worker-0, site: many}, {id: worker-1, site: many}, {id: worker-2, site: few}]
    """

  private let root = TemporaryDirectory()
  private let program: String
  private let topology: String
  private var run: String { root["run"] }
  private var model: String { root["model.safetensors"] }

  init() throws {
    try root.makeDirectory("data")
    program = try root.write(Self.program, to: "program/mean.py")
    topology = try root.write(Self.topology, to: "mean.yaml")
    let joint = try Program.run("simulate", topology, "--run-directory", run)
    try #require(joint.status == 0, "\(joint.errors)")
  }

  private func outcome(in json: String) throws -> String? {
    try (JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])?["outcome"] as? String
  }

  @Test func aSiteThatHasStartedItsWorkerItselfGetsVerdictAndModel() throws {
    let own = root["own"]
    try root.makeDirectory("own/nodes")
    try FileManager.default.moveItem(atPath: "\(run)/nodes/worker-2", toPath: "\(own)/nodes/worker-2")
    // As a private worker, it has not validated the final model.
    try FileManager.default.removeItem(atPath: "\(own)/nodes/worker-2/validation.jsonl")
    let command = ["verdict", topology, model, "--site", "few", "--run-directory", own]
    #expect(try Running(command + ["--set", "seed=77"]).wait().errors.contains("a run of another topology"))

    let verdict = try Running(command + ["--compare-alone", "--json"]).wait()
    try #require(verdict.status == 5, "\(verdict)")
    #expect(try outcome(in: verdict.output) == "poor")

    let export = try Program.run("export", own, root["again.safetensors"])
    #expect(export.status == 0)
    #expect(export.errors.contains("POOR on the validation data of worker-2: it is worse than training alone"))
    #expect(FileManager.default.contentsEqual(atPath: model, andPath: root["again.safetensors"]))

    let evaluation = try Program.run("evaluate", own, program, "--json")
    #expect(evaluation.status == 0)
    #expect(try outcome(in: evaluation.output) == "poor")
  }

  @Test func resultsOfOtherDataOrAnotherModelAreNotRepeated() throws {
    func verdict(_ more: String...) throws -> Program.Result {
      try Running(["verdict", topology, "--site", "few", "--run-directory", run, "--json"] + more).wait()
    }
    let first = try verdict().output
    try root.makeDirectory("shifted")
    let shifted = try verdict("--data", root["shifted"])
    #expect(shifted.status == 6)
    #expect(shifted.output != first)
    #expect(try verdict().output == first)

    #expect(try verdict("--compare-alone").status == 5)
    try root.write(Self.program.replacing("5 * (task.worker.index == 2)", with: "5"), to: "program/mean.py")
    _ = try Program.run("simulate", topology, "--run-directory", root["again"])
    let file = "nodes/worker-2/final-20.safetensors"
    rename(root["again/\(file)"], root["run/\(file)"])
    #expect(try verdict().status == 6)
  }

  @Test func aWorkersModelLeavesItsClusterOnlyForTheVerdict() throws {
    let kubectl = try root.write(
      """
      #!/bin/bash
      case "$1 $2" in
        'get pvc') echo worker-2 ;;
        'get pods') echo pod/own ;;
        *) shift 3 && exec "${@/\\/var\\/lib\\/byzsgd/\(root.path)}" ;;
      esac
      """, to: "kubectl")
    chmod(kubectl, 0o700)
    try root.write("secret", to: "run/nodes/worker-2/program-state/secret")
    func copy(with command: [String], to name: String) throws -> (status: Int32, files: [String]) {
      let arguments = ["PATH=\(root.path):/usr/bin:/bin", Program.path] + command
      let result = try Running(arguments + ["--kubernetes", "--run-directory", root[name]], program: "/usr/bin/env")
        .wait()
      return (result.status, try FileManager.default.contentsOfDirectory(atPath: root["\(name)/nodes/worker-2"]))
    }
    let described = "\(run)/topology.yaml"
    let verdict = try copy(with: ["verdict", described, model, "--site", "few"], to: "own")
    #expect(verdict.status == 6)
    #expect(FileManager.default.fileExists(atPath: model))
    #expect(!verdict.files.contains("program-state"))
    #expect(try !copy(with: ["collect", described], to: "shared").files.contains("final-20.safetensors"))
  }

  @Test func onlyTheOutvotedSiteIsToldThatTrainingAloneIsBetter() throws {
    let comparison = ["verdict", topology, "--run-directory", run, "--compare-alone"]
    #expect(try Program.run("resume", run, "--compare-alone").errors.contains("needs a run of launch --site"))

    try root.write("many", to: "run/site")
    #expect(try Running(comparison).wait().output.contains("Verdict for many: the global model is not judged"))

    try root.write("few", to: "run/site")
    let outvoted = try Running(comparison).wait()
    #expect(outvoted.status == 5)
    #expect(try Program.run("resume", run).status == 0)
    #expect(outvoted.output.contains("POOR for this site.\n  It is worse than training alone"))

    _ = try Program.run("report", run, "--output", "\(root.path)/report.html")
    let page = try String(contentsOfFile: "\(root.path)/report.html", encoding: .utf8)
    #expect(page.firstMatch(of: /<h1>([^:<]*)/)?.1 == "Verdict for few")
  }
}
