import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite(.slow, .serialized) struct BestModelTests {
  /// The learning rate rises until it is too high, so the last model is bad. Busy servers may skip any
  /// evaluation but the first, so they keep all models.
  private static let topology = """
    model: {analytic: quadratic, dimension: 4, noise: 0.01}
    training:
      {steps: 100, evaluate_every: 10, learning_rate: 4, warmup_steps: 100, cooldown_steps: 0, momentum: {at: none},
       gradient_clip: 5}
    checkpoint: {keep_best: 9}
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    """

  @Test(arguments: ["launch", "simulate"]) func aLyingServerChangesNothing(command: String) throws {
    let directory = TemporaryDirectory()
    let files = RunFiles(path: "\(directory.path)/run")
    let model = "\(directory.path)/model.safetensors"
    let topology = try directory.write(Self.topology, to: "rising.yaml")
    let run = try Program.run(command, topology, "--run-directory", files.path, "--quiet")
    let summary = try files.summary()
    let best = try #require(summary.best, "\(run)")
    #expect(try best.step < 100 && best.value < #require(summary.loss) / 10)
    #expect(run.output.contains("byzsgd export --best writes it"))

    // It calls the last step the best, and delivers the last model for the true best step.
    let liar = files.nodeDirectory(of: "server-4")
    let lines = stride(from: 10, through: 100, by: 10).map { #"{"seconds":1,"evaluated":\#($0),"loss":\#(-$0)e9}"# }
    try Data((lines.joined(separator: "\n") + "\n").utf8).write(to: URL(filePath: "\(liar)/metrics.jsonl"))
    try Data(contentsOf: URL(filePath: "\(liar)/checkpoint-100.safetensors"))
      .write(to: URL(filePath: "\(liar)/best-\(best.step).safetensors"))

    let export = try Program.run("export", "--best", files.path, model)
    #expect(export.status == 0 && export.output.contains(", where they measured loss "), "\(export)")
    // A run that hardly moves measures the exported model.
    let check = RunFiles(path: "\(directory.path)/check")
    _ = try Program.run(
      "simulate", topology, "--set", "initial_model=\(model)", "--set", "training.steps=1", "--set",
      "training.learning_rate=1e-9", "--run-directory", check.path, "--quiet")
    #expect(try #require(check.summary().loss) < #require(summary.loss) / 10)
  }

  /// The weight grows by 1 in each step. The worker's data like it best at 4, and there are no test data.
  @Test(arguments: ["launch", "simulate"]) func aWorkerChoosesByItsOwnData(command: String) throws {
    let directory = TemporaryDirectory()
    let run = "\(directory.path)/run"
    let model = "\(directory.path)/model.safetensors"
    let program = try directory.write(
      """
      import byzsgd
      for task in byzsgd.tasks({"w": [0.0]}, moves=True):
          if task.worker:
              task.gradient["w"] = [-1.0]
              if task.validates:
                  task.validated(abs(task.parameters["w"][0] - 4) + 1)
          task.answer(1 if task.worker else None)
      """, to: "growing.py")
    let topology = try directory.write(
      """
      model: {python: growing.py}
      training: {steps: 10, evaluate_every: 2, momentum: {at: none}}
      servers: {count: 1}
      workers: {count: 1}
      """, to: "growing.yaml")
    let trained = try Program.run(command, topology, "--run-directory", run, "--quiet")
    #expect(try RunFiles(path: run).summary().workers.first?.validation?.step == 10, "\(trained)")
    #expect(try Program.run("export", "--best", run, model).status == 64)

    func hash(in output: String) throws -> Substring { try #require(output.split(separator: "model hash: ").last) }
    let ofServer = try Program.run("export", run, model)
    let ofWorker = try Program.run("export", run, model, "--node", "worker-0")
    #expect(try hash(in: ofWorker.output) == hash(in: ofServer.output))
    let best = try Program.run("export", "--best", run, model, "--node", "worker-0")
    #expect(best.output.contains("after step 4, where it measured loss 1 "), "\(best)")
    let evaluated = try Program.run("evaluate", model, program)
    #expect(evaluated.output.hasPrefix("\(model): loss 1"), "\(evaluated)")
    #expect(try hash(in: evaluated.output) == hash(in: best.output))
  }
}
