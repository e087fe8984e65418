import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite(.slow) struct SiteEvaluationTests {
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
    model: {python: program/mean.py, tensors: {mean: [1]}}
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

  @Test func aSiteThatHasStartedItsWorkerItselfExportsAndEvaluates() throws {
    let own = root["own"]
    try root.makeDirectory("own/nodes")
    try FileManager.default.moveItem(atPath: "\(run)/nodes/worker-2", toPath: "\(own)/nodes/worker-2")
    // As a private worker, it has not validated the final model.
    try FileManager.default.removeItem(atPath: "\(own)/nodes/worker-2/validation.jsonl")
    #expect(try Program.run("export", own, model).errors.contains("--topology TOPOLOGY --site SITE"))
    let other = try root.write("seed: 77\n\(Self.topology)", to: "other.yaml")
    let refused = try Program.run("export", own, model, "--site", "few", "--topology", other)
    #expect(refused.errors.contains("a run of another topology"))

    let export = try Program.run("export", own, model, "--site", "few", "--topology", topology)
    try #require(export.status == 0, "\(export)")
    #expect(try Program.run("evaluate", own).errors.contains("name the Python program"))
    let evaluation = try Program.run("evaluate", own, program, "--require", "loss<1", "--json")
    #expect(evaluation.status == 5, "\(evaluation)")
    #expect(evaluation.output.contains(#/"outcome" ?: ?"failed"/#))
  }

  @Test func recordedResultsCountOnlyOnRequest() throws {
    let command = ["evaluate", run, "--site", "many", "--require", "loss<2"]
    #expect(try Running(command).wait().errors.contains("name the Python program"))
    let recorded = try Running(command + ["--recorded"]).wait()
    #expect(recorded.output.ranges(of: "requirement loss<2: met").count == 2, "\(recorded)")
    try root.makeDirectory("shifted")
    let shifted = command + ["--data", root["shifted"]]
    #expect(try Running(shifted + ["--recorded"]).wait().errors.contains("--recorded only reads"))
    #expect(try Running(shifted + [program]).wait().errors.contains("name it with --node"))
    #expect(try Running(shifted + [program, "--node", "worker-1"]).wait().status == 5)
  }

  @Test func aSiteDoesNotJudgeAnUnfinishedRun() throws {
    let longer = try root.write(Self.topology.replacing("steps: 20", with: "steps: 30"), to: "longer.yaml")
    try FileManager.default.removeItem(atPath: "\(run)/nodes/worker-2/summary.json")
    let result = try Program.run("evaluate", run, "--site", "few", "--topology", longer, "--require", "loss<99")
    #expect(result.errors.contains("--require needs the final model"), "\(result)")
  }

  @Test func aCopyOfOneSitesClusterIsThatSitesRun() throws {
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
    let collect = [Program.path, "collect", topology, "--kubernetes", "--run-directory", root["own"]]
    let copied = try Running(["PATH=\(root.path):/usr/bin:/bin"] + collect, program: "/usr/bin/env").wait()
    try #require(copied.status == 0, "\(copied)")
    #expect(!FileManager.default.fileExists(atPath: root["own/nodes/worker-2/program-state"]))
    #expect(try Program.run("export", root["own"], model).output.contains("the view of site few"))
    #expect(try Program.run("evaluate", root["own"], "--recorded", "--require", "loss<1").status == 5)
  }

  @Test func trainingAloneIsShownAndNotJudged() throws {
    #expect(try Program.run("evaluate", run, program, "--compare-alone").errors.contains("name the site with --site"))
    let outvoted = try Program.run("evaluate", run, program, "--site", "few", "--compare-alone")
    #expect(outvoted.status == 0)
    let losses = try #require(outvoted.output.firstMatch(of: #/\n +loss +(\S+) \(.*?\) +(\S+)/#), "\(outvoted)")
    let global = try #require(Double(losses.1))
    let alone = try #require(Double(losses.2))
    #expect(alone < global / 2)
  }
}
