import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Short runs in real processes.
@Suite(.slow, .serialized) struct LaunchTests {
  let mnist = "\(Repository.root)/topologies/mnist.yaml"
  let directory = TemporaryDirectory()
  var files: RunFiles { RunFiles(path: directory["run"]) }

  private func start(steps: Int, _ options: String...) throws -> Running {
    try Running(["launch", mnist, "--set", "training.steps=\(steps)", "--run-directory", files.path] + options)
  }

  /// A run whose processes start quickly, for tests that do not depend on the model.
  private func startQuadratic(steps: Int, _ options: String...) throws -> Running {
    let topology = "\(Repository.root)/topologies/quadratic.yaml"
    return try Running(
      ["launch", topology, "--set", "training.steps=\(steps)", "--run-directory", files.path] + options)
  }

  /// Without any data: every node computes its gradients and evaluations from formulas.
  @Test(arguments: ["quadratic", "logistic"]) func analyticProblems(name: String) throws {
    let topology = try directory.write(
      """
      model: {analytic: \(name)}
      training: {steps: 30, learning_rate: 0.3, evaluate_every: 10}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      faults: {server-4: reversed, worker-3: reversed}
      """, to: "analytic.yaml")
    let result = try Running(["launch", topology, "--run-directory", files.path]).wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 30 && summary.modelSpread != nil)
    if name == "quadratic" {
      #expect(summary.accuracy == nil && !result.output.contains("accuracy") && !result.errors.contains("accuracy"))
      #expect(files.log(of: "server-0").contains("step 30: loss "))
    } else {
      #expect((summary.accuracy ?? 0) > 0.8)
    }
    // The initial losses are about 5 and 1.
    #expect((summary.loss ?? 9) < 0.6, "\(result.output)")
  }

  /// Each of four workers has two of the ten digits, so no digit has more than f holders.
  @Test func aSiteHearsOfItsScarceClassesBeforeTheSummary() throws {
    let nodes = [
      "faults={}", "servers={count: 1, byzantine: 0}", "workers={count: 4, byzantine: 1}",
      "data.partition=classes:count=2",
    ]
    let options = (nodes + ["training.steps=30"]).flatMap { ["--set", $0] } + ["--run-directory", files.path]
    let result = try Running(["launch", "\(Repository.root)/topologies/mnist.yaml"] + options).wait()
    #expect(result.errors.contains("warning: worker-0: classes of the sites: too few have the class"), "\(result)")
  }

  @Test func aCorruptTestSetCausesAWarning() throws {
    let data = "\(directory.path)/mnist"
    try FileManager.default.copyItem(atPath: "\(Repository.root)/Datasets/mnist", toPath: data)
    try Data("no labels".utf8).write(to: URL(filePath: "\(data)/t10k-labels-idx1-ubyte.gz"))
    let result = try start(
      steps: 10, "--set", "data.path=\(data)", "--set", "training.evaluate_every=5", "--set", "faults={}"
    ).wait()
    #expect(result.status == 0)
    #expect(result.output.contains("\(data)/t10k-labels-idx1-ubyte.gz"), "\(result)")
    #expect(try files.summary().accuracy == nil)
  }

  /// One bad example is in one of thirteen mini-batches. NaNs are skipped; a huge value costs the steps in which it
  /// occurs.
  @Test func oneBadExampleEndsNoWorker() throws {
    try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      def data(node):
          x = torch.randn(400, 4, generator=torch.Generator().manual_seed(getattr(node, "index", 100)))
          y = (x.sum(1) > 0).long()
          if getattr(node, "index", 0) > 0:
              x[17, 2] = [1e38, float("nan")][node.index - 1]
          return x, y

      byzsgd.train(lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2)), nn.functional.cross_entropy, data, data)
      """, to: "table.py")
    let topology = try directory.write(
      "model: {python: table.py}\ntraining: {steps: 100}\nservers: {count: 1}\nworkers: {count: 3}\n", to: "table.yaml")
    let result = try Program.run("launch", topology, "--run-directory", files.path)
    #expect(result.status == 0 && result.errors.contains("of 4 nodes are ready"), "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.lost == [] && (summary.accuracy ?? 0) > 0.8)
    #expect((1..<50).contains(summary.workers[1].nonfinite ?? 0) && summary.workers[0].nonfinite == nil)
    #expect(files.log(of: "worker-1").contains("the loss or the gradient is not finite"))
    #expect(summary.workers.map(\.unusableExamples) == [nil, nil, 1] && summary.workers[2].nonfinite == nil)
    #expect(files.log(of: "worker-2").contains("skipping example 17, which holds nan in part 1 at [2]"))
    #expect(result.output.contains("worker-2: 1 of its examples could not be used; its log names them"))
  }

  @Test func divergenceEndsARunWithStatus1() throws {
    // Weight decay times this learning rate makes the model a billion times as long in every step.
    let result = try start(
      steps: 100, "--set", "training.learning_rate=1e9", "--set", "training.weight_decay=1",
      "--set", "training.gradient_clip=null", "--set", "faults={}"
    ).wait()
    let summary = try files.summary()
    #expect(result.status == 1 && summary.outcome == .diverged)
    #expect(summary.reasons.first?.contains("non-finite at step") == true, "\(summary.reasons)")
  }

  @Test func moreLossesThanDeclaredEndIt() throws {
    let run = try startQuadratic(steps: 1_000_000, "--set", "faults={}", "--no-restart")
    #expect(run.waitsForSteps())
    for victim in ["server-1", "server-3"] { kill(try #require(files.process(of: victim)), SIGKILL) }
    let result = try run.wait()
    #expect(result.status == 1)
    let summary = try files.summary()
    #expect(summary.outcome == .failed)
    #expect(summary.reasons.first == "lost server-1, server-3: a step needs 4 of 5 servers")
    // The run had made progress, and no other node was lost.
    #expect(summary.lost == ["server-1", "server-3"] && summary.steps > 0)
  }

  /// Closed outputs must not end a run.
  @Test func closedOutputsDoNotEndARun() throws {
    let shell = Process()
    shell.executableURL = URL(filePath: "/bin/sh")
    let quadratic = "\(Repository.root)/topologies/quadratic.yaml"
    let launch = "'\(Program.path)' launch '\(quadratic)' --set training.steps=20 --run-directory '\(files.path)'"
    shell.arguments = ["-c", "\(launch) 2>&- >/dev/null"]
    try shell.run()
    shell.waitUntilExit()
    #expect(shell.terminationStatus == 0)
    #expect(try files.summary().outcome == .completed)
  }

  /// Output for a closed descriptor must not go to a file or socket with the same number.
  @Test func aClosedStandardOutputIsAnError() throws {
    let shell = Process()
    let errors = Pipe()
    shell.executableURL = URL(filePath: "/bin/sh")
    let quadratic = "\(Repository.root)/topologies/quadratic.yaml"
    let launch = "'\(Program.path)' launch '\(quadratic)' --set training.steps=5 --run-directory '\(files.path)'"
    shell.arguments = ["-c", "\(launch) --quiet >&-"]
    shell.standardError = errors
    try shell.run()
    let text = String(decoding: try errors.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    shell.waitUntilExit()
    #expect(
      shell.terminationStatus == 1 && text.contains("cannot write to standard output: Bad file descriptor"), "\(text)")
    #expect(try files.summary().outcome == .completed)
  }
}
