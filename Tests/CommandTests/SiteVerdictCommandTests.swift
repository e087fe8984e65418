import Foundation
import TestSupport
import Testing

@Suite(.tier(.commands)) struct SiteVerdictCommandTests {
  /// Estimates the mean of numbers, which is 5 at worker-2 and 0 at the others.
  private static let program = """
    import byzsgd, numpy as np
    for task in byzsgd.tasks({"mean": np.ones(1)}):
        if task.worker:
            errors = task.parameters["mean"] - np.linspace(-1, 1, 50) - 5 * (task.worker.index == 2)
            if task.validates:
                task.validated(np.mean(errors**2), losses=errors**2)
            task.gradient["mean"] = errors.mean()
        task.answer(1)
    """

  private static let topology = """
    model: {python: mean.py}
    training: {steps: 20, aggregation: median, momentum: {at: none}}
    servers: {count: 1, byzantine: 0}
    workers:
      byzantine: 1
      nodes: [{id: worker-0, site: many}, {id: worker-1, site: many}, {id: worker-2, site: few}]
    """

  @Test func onlyTheOutvotedSiteIsToldThatTrainingAloneIsBetter() throws {
    let root = TemporaryDirectory()
    let run = "\(root.path)/run"
    let program = try root.write(Self.program, to: "mean.py")
    let joint = try Program.run("simulate", root.write(Self.topology, to: "mean.yaml"), "--run-directory", run)
    try #require(joint.status == 0, "\(joint.errors)")
    let comparison = ["resume", run, "--compare-alone", "--code", program]
    #expect(try Running(comparison).wait().errors.contains("--compare-alone needs a run of launch --site"))

    try root.write("many", to: "run/site")
    #expect(try Running(comparison).wait().output.contains("Verdict for many: nothing shows"))

    try root.write("few", to: "run/site")
    let outvoted = try Running(comparison).wait()
    #expect(outvoted.status == 0)
    #expect(outvoted.output.contains("POOR for this site.\n  It is worse than training alone"))

    _ = try Program.run("report", run, "--output", "\(root.path)/report.html")
    let page = try String(contentsOfFile: "\(root.path)/report.html", encoding: .utf8)
    #expect(page.firstMatch(of: /<h1>([^:<]*)/)?.1 == "Verdict for few")
  }
}
