import ByzNumerics
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// What happens to nodes around the last step changes neither the outcome nor the exit status.
@Suite(.slow, .serialized) struct EndOfRunTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private func launch(_ topology: String, _ options: String...) throws -> Running {
    try Running(["launch", directory.write(topology, to: "topology.yaml"), "--run-directory", files.path] + options)
  }

  /// The model is so large that a step takes longer than a signal.
  private static let run = """
    model: {analytic: quadratic, dimension: 200000}
    training: {steps: 12}
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    """

  private func expectCertifiedModel(_ comment: Comment) throws {
    #expect(try files.summary().outcome == .completed, comment)
    let model = directory["model.safetensors"]
    #expect(try Program.run("export", files.path, model).status == 0, comment)
    #expect(try Program.run("verify", model, "\(files.path)/topology.yaml").status == 0, comment)
  }

  /// BYZSGD_ENDINGS is the number of runs. In each, a server and a worker are hit in one of the last three steps.
  @Test(arguments: 0..<(ProcessInfo.processInfo.environment["BYZSGD_ENDINGS"].flatMap { UInt64($0) } ?? 2))
  func eachEndingIsCompleted(number: UInt64) throws {
    var generator = SeededGenerator(seed: testSeed + number)
    let failures = [
      "crash:", "restart:after_ms=0,", "restart:after_ms=500,", "pause:ms=300,", "pause:ms=5000,", "partition:ms=300,",
    ]
    let plan = ["server-\(generator.index(below: 5))", "worker-\(generator.index(below: 4))"].map { node -> String in
      let failure = failures[generator.index(below: failures.count)]
      return "\(node)=\(failure)step=\(10 + generator.index(below: 3))"
    }
    let result = try launch(Self.run, "--quiet", "--fault", plan[0], "--fault", plan[1]).wait()
    let comment: Comment = "seed \(testSeed + number), \(plan): \(result.errors)\(result.output)"
    #expect(result.status == 0, comment)
    #expect(!result.output.contains("never happened"), comment)
    try expectCertifiedModel(comment)
  }

  @Test func anInterruptOnlyEndsTheServiceOfALateNode() throws {
    let run = try launch(Self.run + "\nquorum: {linger_ms: 600000}", "--fault", "worker-3=pause:step=3,ms=600000")
    #expect(run.waits(for: "still serving the final model to worker-3"), "\(run.seen)")
    #expect(try files.summary().late == ["worker-3"])
    run.process.interrupt()
    if let process = files.process(of: "worker-3") { kill(process, SIGKILL) }
    let result = try run.wait()
    #expect(result.status == 0, "\(result)")
    #expect(result.output.ranges(of: "completed: 12 steps").count == 1, "\(result)")
    try expectCertifiedModel("\(result)")
  }

  @Test func aHungEvaluationEndsAtTheTimeLimit() throws {
    _ = try directory.write(
      """
      import byzsgd, threading
      for task in byzsgd.tasks(dict(w=[0.0])):
          if task.gradient:
              task.gradient["w"] = 1
          elif task.server and task.parameters["w"][0] != 0:
              threading.Event().wait()
          task.answer(loss=1)
      """, to: "own.py")
    let result = try launch(
      "{model: {python: own.py, step_limit_ms: 2000}, training: {steps: 2, evaluate_every: 2}, "
        + "servers: {count: 1}, workers: {count: 1}}"
    ).wait()
    #expect(result.status == 0, "\(result)")
    #expect(result.output.contains("took longer than step_limit_ms"), "\(result)")
  }
}
