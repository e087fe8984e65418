import ByzProtocol
import ByzRunStore
import ByzText
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs with Python models.
@Suite(.slow, .serialized) struct OwnModelTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }
  private let digits = "\(Repository.root)/topologies/examples/digits"

  /// The Python process of `node`.
  private func program(of node: String) throws -> pid_t {
    let process = try #require(files.process(of: node))
    let threads = try FileManager.default.contentsOfDirectory(atPath: "/proc/\(process)/task")
    let children = threads.flatMap { thread in
      ((try? String(contentsOfFile: "/proc/\(process)/task/\(thread)/children", encoding: .utf8)) ?? "")
        .split(separator: " ").compactMap { pid_t($0) }
    }
    return try #require(children.first)
  }

  /// The convolutional network, with a Byzantine server and worker. The Python process of an honest worker
  /// is killed. PyTorch can load the trained model.
  @Test func digitsWithAProgramKilled() throws {
    let run = try Running([
      "launch", "\(digits)/digits.yaml", "--set", "training.steps=100", "--set", "training.evaluate_every=100",
      "--set", "workers={count: 4, byzantine: 1}", "--set", "faults={}",
      "--set", "faults={server-4: reversed, worker-3: little-is-enough}",
      // Long enough to wait for the worker whose program restarts, even on a busy host.
      "--set", "quorum.linger_ms=60000",
      // Workers compare initial models only in the first step, so it waits for nodes that start late.
      "--set", "quorum.start_grace_ms=60000",
      "--run-directory", files.path,
    ])
    #expect(
      eventually(in: files.nodeDirectory(of: "worker-1")) { files.log(of: "worker-1").contains("completed step") })
    kill(try program(of: "worker-1"), SIGKILL)
    let result = try run.wait()
    let summary = try files.summary()
    #expect(result.status == 0 && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.accuracy ?? 0 > 0.8)
    #expect(
      files.log(of: "worker-1").contains("digits.py: its process was killed by signal 9 (Killed); restarting it"))

    // server-4 sends a wrong model from the first step on.
    let warnings = files.log(of: "worker-0").components(
      separatedBy: " differs from that of the program here: ")
    #expect(warnings.count == 2 && warnings[0].hasSuffix("server-4"), "\(warnings)")

    let model = "\(directory.path)/model.safetensors"
    let export = try Program.run("export", files.path, model)
    #expect(export.output.hasPrefix("\(model): the median of 5 servers' models after step 100\n"), "\(export.errors)")
    let evaluation = try Program.run("evaluate", files.path, "\(digits)/digits.py")
    #expect(evaluation.output.hasPrefix("step 100: accuracy "), "\(evaluation.errors)")
    let measured = try python(
      """
      import digits, torch
      model = byzsgd.load(digits.model(), "\(model)")
      images, labels = digits.read("\(Repository.root)/Datasets/mnist", "t10k")
      print(float((model(torch.tensor(images)).argmax(1) == torch.tensor(labels)).double().mean()))
      """)
    // The accuracy of the servers' median model, and the median of their accuracies.
    #expect(Double(measured).map { abs($0 - (summary.accuracy ?? 0)) < 5e-3 } == true, "\(measured)")
    let printed = try python(
      """
      run = byzsgd.Run("\(files.path)")
      print(len(run.nodes), run.summary["steps"], run.evaluations()[0]["step"], max(step["step"] for step in \
      run.steps()))
      """)
    #expect(printed == "9 100 100 100")
    // A program that only the run directory names is not started.
    let unnamed = try Program.run("evaluate", files.path)
    #expect(unnamed.status == 64 && unnamed.errors.contains("name the Python program"))
  }

  /// A node that was started by hand has its standard error elsewhere, so its log must contain the restart.
  @Test func theLogNotesTheRestartOfAProgram() throws {
    try directory.write(
      """
      import byzsgd, numpy as np, os
      marker = "\(directory.path)/killed"
      for task in byzsgd.tasks({"w": np.ones(5)}):
          if task.gradient:
              if not os.path.exists(marker):
                  open(marker, "w").close()
                  os.kill(os.getpid(), 9)
              task.gradient["w"][...] = task.parameters["w"]
          task.answer(loss=1)
      """, to: "program.py")
    let topology = try directory.write(
      """
      model: {python: program.py}
      training: {steps: 5}
      servers: {byzantine: 0, nodes: [{id: server-0, address: "ipc://\(directory.path)/socket"}]}
      workers: {count: 1, byzantine: 0}
      """, to: "topology.yaml")
    func start(_ node: String) throws -> Running {
      try Running(["node", node, topology, "--run-directory", files.path, "--quiet"])
    }
    for node in try [start("server-0"), start("worker-0")] {
      let result = try node.wait()
      #expect(result.status == 0 && !result.errors.contains("restarting it"), "\(result.errors)")
    }
    let notice = "program.py: its process was killed by signal 9 (Killed); restarting it"
    #expect(files.log(of: "worker-0").contains(notice))
  }

  /// `describe` adds the model to a topology, and prints which worker has which data.
  @Test func describeShowsModelAndPartition() throws {
    try directory.write(String(contentsOfFile: "\(digits)/digits.py", encoding: .utf8), to: "digits.py")
    func describe(_ partition: String) throws -> String {
      let topology = try directory.write(
        """
        model: {python: digits.py}
        data: {path: \(Repository.root)/Datasets/mnist, partition: "\(partition)"}
        servers: {count: 5, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        """, to: "digits.yaml")
      let unknown = try Program.run("check", "--all", topology)
      #expect(unknown.status == 0 && unknown.output.contains("digest: not known: "), "\(unknown.errors)")
      let result = try Program.run("describe", topology)
      #expect(
        result.status == 0 && result.output.contains("the description of its program to \(topology): 18378 parameters"),
        "\(result)")
      let check = try Program.run("check", "--all", topology)
      #expect(
        check.status == 0 && check.output.contains("a step with d = 18378") && !check.output.contains("not known"))
      return result.output
    }
    #expect(try !describe("equal").contains("training data:"))
    #expect(try describe("sizes:exponent=1").contains("\n  worker-1: 11"))
    let classes = try describe("classes:count=1")
    #expect(classes.contains("training data:\n  worker-0: 857"), "\(classes)")
  }

  /// Runs Python with this package and the examples.
  private func python(_ text: String) throws -> String {
    let path = try directory.write(
      """
      import sys
      sys.path += ["\(Repository.root)/Sources/Python", "\(digits)"]
      import byzsgd
      \(text)
      """, to: "program.py")
    let result = try Running(
      [path], program: Python.interpreter
    ).wait()
    #expect(result.status == 0, "\(result.errors)")
    return result.output.trimmingCharacters(in: .whitespacesAndNewlines)
  }

  /// As in PyTorch: frozen layers are not trained, tied parameters are sent once, and running means are shared.
  @Test func trainAlone() throws {
    let program = try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      class Model(nn.Module):
          def __init__(self):
              super().__init__()
              self.frozen, self.norm = nn.Linear(4, 8).requires_grad_(False), nn.BatchNorm1d(8)
              self.first, self.second = nn.Linear(8, 8), nn.Linear(8, 8)
              self.second.weight = self.first.weight
              self.output = nn.Linear(8, 2)

          def forward(self, x):
              return self.output(self.second(self.first(self.norm(self.frozen(x)).relu()).relu()))

      def data(node):
          x = torch.randn(2000, 4, generator=torch.Generator().manual_seed(getattr(node, "index", 100)))
          return x, (x.sum(1) > 0).long()

      byzsgd.train(Model, nn.functional.cross_entropy, data, test=data, metrics={"half": lambda output, target: 0.5})
      """, to: "own.py")
    let result = try Program.run("try", program, "--run-directory", files.path)
    #expect(result.status == 0 && result.errors.contains("own.py trains "), "\(result.errors)")
    #expect(result.output.hasPrefix("500 steps in ") && result.output.contains(", half 0.5"), "\(result.output)")
    #expect(try files.summary().accuracy ?? 0 > 0.9)
    let topology = try String(contentsOfFile: "\(files.path)/topology.yaml", encoding: .utf8)
    #expect(
      topology.contains(
        "tensors: {norm.weight: [8], norm.bias: [8], first.weight: [8, 8], first.bias: [8], second.bias: [8], "
          + "output.weight: [2, 8], output.bias: [2]}, statistics: {norm.running_mean: [8], norm.running_var: [8], "
          + "norm.num_batches_tracked: [], \"frozen:frozen.weight\": [8], \"frozen:frozen.bias\": [8]}"
      ), "\(topology)")
  }

  /// Random values that are not trained are not sent. Loading the model creates the same values, or fails.
  @Test func frozenParametersAreRecreated() throws {
    let program = try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      class Model(nn.Module):
          def __init__(self):
              super().__init__()
              self.drawn = nn.Parameter(torch.randn(4, 8), requires_grad=False)
              self.register_buffer("mask", nn.Transformer.generate_square_subsequent_mask(32))
              self.output = nn.Linear(8, 2)

          def forward(self, x):
              return self.output((x @ self.drawn).relu())

      def data(node):
          x = torch.randn(500, 4, generator=torch.Generator().manual_seed(getattr(node, "index", 100)))
          return x, (x.sum(1) > 0).long()

      if __name__ == "__main__":
          byzsgd.train(Model, nn.functional.cross_entropy, data, test=data)
      """, to: "drawn.py")
    let topology = try directory.write(
      "model: {python: \(program)}\ntraining: {steps: 20}\nservers: {count: 1}\nworkers: {count: 2}\n",
      to: "drawn.yaml")
    let result = try Program.run("launch", topology, "--run-directory", files.path)
    #expect(result.status == 0, "\(result.errors)")
    let model = "\(directory.path)/drawn.safetensors"
    #expect(try Program.run("export", files.path, model).status == 0)
    let measured = try python(
      """
      sys.path.append("\(directory.path)")
      import drawn
      x, y = drawn.data(None)
      print(float((byzsgd.load(drawn.Model, "\(model)")(x).argmax(1) == y).double().mean()))
      try:
          byzsgd.load(drawn.Model(), "\(model)")
      except byzsgd.ProgramError as error:
          print("drawn was not trained, and has other values" in str(error))
      """
    ).split(separator: "\n")
    #expect(measured.count == 2 && measured.last == "True", "\(measured)")
    #expect(try Double(measured[0]).map { abs($0 - (try files.summary().accuracy ?? 0)) < 1e-4 } == true, "\(measured)")
  }

  /// Workers with training loops of their own, a server and a worker of which are attackers. All scripts end with
  /// the final model.
  @Test func scriptsWithTheirOwnLoops() throws {
    let program = try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      def examples(seed):
          x = torch.randn(500, 4, generator=torch.Generator().manual_seed(seed))
          return x, (x.sum(1) > 0).long()

      def test():
          x, y = examples(100)
          with torch.no_grad():
              output = model(x)
          return nn.functional.cross_entropy(output, y), (output.argmax(1) == y).double().mean()

      # Without a seed, since nodes draw the same numbers until byzsgd.join.
      model = nn.Sequential(nn.Linear(4, 16), nn.ReLU(), nn.Linear(16, 2))
      run = byzsgd.join(model, test=test)
      x, y = examples(run.worker.index)
      optimizer = torch.optim.Adam(model.parameters(), 0.01)
      train = run.loader(torch.utils.data.DataLoader(range(500), batch_size=100, shuffle=True))
      for epoch in run.epochs(40, optimizer):
          for rows in train:
              loss = nn.functional.cross_entropy(model(x[rows]), y[rows])
              optimizer.zero_grad()
              loss.backward()
              optimizer.step()
              run.step(loss)
      print("the model at the end:", model[0].weight.flatten().tolist()[:3])
      """, to: "loop.py")
    let topology = try directory.write(
      """
      model: {python: \(program)}
      training: {steps: 40, local_steps: 5, evaluate_every: 10}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      faults: {server-4: reversed, worker-3: little-is-enough}
      """, to: "loop.yaml")
    func check(_ result: Program.Result) throws {
      let summary = try files.summary()
      #expect(result.status == 0 && summary.lost.isEmpty && summary.steps == 40, "\(result.errors)")
      #expect(summary.accuracy ?? 0 > 0.9, "\(summary)")
    }
    // The others wait at the end for a node whose PyTorch starts late.
    let launched = try Program.run("launch", topology, "--run-directory", files.path, "--set", "quorum.linger_ms=60000")
    func model(in text: String) -> [String] {
      text.split(separator: "\n").filter { $0.hasPrefix("the model at the end:") }.map(String.init)
    }
    try check(launched)
    // These medians may differ a little: on a busy host, servers and workers hear of different quorums.
    #expect((0..<3).allSatisfy { model(in: files.log(of: "worker-\($0)")).count == 1 })

    try FileManager.default.removeItem(atPath: files.path)
    let simulated = try Program.run("simulate", topology, "--run-directory", files.path)
    #expect(simulated.errors.contains("each of the 4 workers needs a Python process"))
    try check(simulated)
    // The attacker's script may print its model, too.
    let models = model(in: simulated.errors)
    #expect(models.count >= 3 && Set(models).count == 1, "\(models)")

    let flipped = try Program.run("launch", topology, "--fault", "worker-3=label-flip")
    #expect(
      flipped.status == 64 && flipped.errors.contains("faults.worker-3: label-flip needs a program"), "\(flipped)")
    let described = try Program.run("describe", topology)
    #expect(described.status == 0, "\(described.errors)")
    #expect(try String(contentsOfFile: topology, encoding: .utf8).contains("optimizer: own, loop: own"))
  }

  @Test func anErrorIsPrintedOnce() throws {
    let program = try directory.write(
      """
      import byzsgd, torch
      from torch import nn
      data = lambda _: (torch.zeros(50, 9), torch.zeros(50).long())
      byzsgd.train(lambda: nn.Linear(10, 2), nn.functional.cross_entropy, data, data)
      """, to: "wrong.py")
    let topology = try directory.write(
      "model: {python: \(program)}\nservers: {count: 2}\nworkers: {count: 3}\n",
      to: "wrong.yaml")
    let result = try Program.run("launch", topology, "--run-directory", files.path)
    #expect(result.status == 1)
    #expect(
      result.errors.components(separatedBy: "    RuntimeError: mat1 and mat2 shapes").count == 2, "\(result.errors)")
    #expect(result.output.components(separatedBy: "RuntimeError: mat1 and mat2 shapes").count == 2, "\(result.output)")
  }
}
