import ByzNumerics
import ByzProtocol
import Foundation
import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzModels
@testable import ByzPythonBridge

/// Python programs that need only NumPy, each in its own process.
@Suite(.needsNumPy) struct PythonModelTests {
  private let directory = TemporaryDirectory()

  private func model(_ text: String) throws -> PythonModel {
    let path = try directory.write(text, to: "program.py")
    PermittedCode.add([path])
    return PythonModel(program: PythonProgram(.file(path)), dataPath: directory.path, description: nil)
  }

  private let run = WorkloadRun(seed: 5, workers: 7, batch: 4).reproducible

  /// Python gets the library path of its host, without the libraries that were copied there with the program.
  @Test(arguments: [("/a/lib", nil), ("/a/lib:/cuda:/mpi", "/cuda:/mpi"), ("/a/lib64", "/a/lib64")])
  func theLibraryPathIsThatOfTheHost(path: String, expected: String?) {
    #expect(PythonProcess.libraryPath(path, without: "/a/lib") == expected)
  }

  @Test(arguments: [
    ("CrossEntropyLoss", [String](), true), ("binary_cross_entropy_with_logits", [], true), ("nll_loss", [], true),
    ("cross_entropy", ["healthy", "ill"], false), ("MSELoss", [], false), ("GaussianNLLLoss", [], false),
  ])
  func onlyAClassifierNeedsClassNames(loss: String, classes: [String], lacksNames: Bool) throws {
    var model = try model("")
    model.description = PythonDescription(tensors: [], statistics: 0, loss: loss)
    #expect(model.named(DataNames(classes: classes)).lacksClassNames == lacksNames)
  }

  /// Returns the fields of each request in the gradient.
  private static let reporting = """
    import byzsgd, numpy as np
    start = lambda random: {"w": random.normal(size=(2, 3)), "b": np.zeros(())}
    for task in byzsgd.tasks(start, {"seen": np.ones(2)}, loss="reported", poisons=["label-flip"]):
        if task.gradient:
            task.gradient["w"][...] = 2 * task.parameters["w"]
            task.gradient["b"][...] = task.worker.index + 10 * task.step + 100 * task.draw + 1000 * bool(task.poison)
            task.gradient["seen"][...] = [task.batch, task.worker.count]
        task.answer(loss=task.random.random() if task.gradient else 0.5, accuracy=0.25, path=len(task.server.path) if \
    task.server else 0)
    """

  @Test func theDescriptionOfAProgram() throws {
    let model = try model(Self.reporting).described(seed: 1)
    #expect(model.tensors.map(\.name) == ["w", "b", "seen"] && model.tensors.map(\.shape) == [[2, 3], [], [2]])
    #expect(model.dimension == 9 && model.statistics == 2)
    #expect(
      model.digestInput == [
        "model python loss reported statistics 1", "tensor w [2, 3]", "tensor b []", "tensor seen [2]",
      ])
    let start = try model.initialParameters(seed: 1)
    #expect(start.elements[6...] == [0, 1, 1] && Set(start.elements[..<6]).count == 6)
    #expect(try model.initialParameters(seed: 1) == start)
    #expect(try model.initialParameters(seed: 2) != start)
  }

  /// The loss is the number of the worker's examples, and the gradient their number by class.
  private static let sharing = """
    import byzsgd, numpy as np
    labels = np.arange(600) % 3
    for task in byzsgd.tasks({"classes": np.zeros(3)}):
        rows, mine = task.worker.share((np.arange(600), labels))
        assert (labels[rows] == mine).all()
        task.gradient["classes"][...] = np.bincount(mine, minlength=3)
        task.answer(loss=len(mine))
    """

  @Test func aProgramDividesItsDataByTheTopologysPartition() throws {
    func classes(_ partition: DataPartition) throws -> [Vector] {
      var model = try model(Self.sharing).described(seed: 5)
      model.partition = partition
      defer { model.release() }
      return try (0..<6).map { worker in
        let run = WorkloadRun(seed: 5, workers: 6, batch: 1)
        let source = try model.gradientSource(of: worker, in: run)
        let classes = try source.gradient(at: Vector([0, 0, 0]), step: 0, draw: 0).gradient
        // `examples(of:in:)` returns the same before training.
        let counts = classes.elements.map { Int($0) }
        switch partition.kind {
        case .equal: #expect(try model.examples(of: worker, in: run) == nil)
        case .classes, .dirichlet: #expect(try model.examples(of: worker, in: run) == counts)
        case .sizes, .own: #expect(try model.examples(of: worker, in: run) == [counts.reduce(0, +)])
        }
        return classes
      }
    }
    #expect(try classes(.equal).allSatisfy { $0.elements.reduce(0, +) == 100 })
    #expect(try classes(DataPartition(.own)).allSatisfy { $0 == Vector([200, 200, 200]) })
    #expect(try classes(DataPartition(.classes, 1)).allSatisfy { $0.elements.sorted() == [0, 0, 100] })
    #expect(try classes(DataPartition(.sizes, 1)).map { $0.elements.reduce(0, +) } == [244, 123, 81, 62, 49, 41])
    let drawn = try classes(DataPartition(.dirichlet, 0.1))
    #expect((0..<3).allSatisfy { label in drawn.reduce(0) { $0 + $1[label] } == 200 })
    #expect(drawn.contains { ($0.elements.max() ?? 0) > 100 })
  }

  @Test func gradients() throws {
    let model = try model(Self.reporting).described(seed: 5)
    let source = try model.gradientSource(of: 3, in: run)
    let theta = Vector([1, 2, 3, 4, 5, 6, 7, 8, 9])
    let sample = try source.gradient(at: theta, step: 4, draw: 2, poison: .flippedLabels, work: nil)
    #expect(sample.gradient == Vector([2, 4, 6, 8, 10, 12, 1243, 4, 7]))
    // Equal requests have equal results, whatever comes between them, also in another process.
    #expect(try source.gradient(at: theta, step: 5, draw: 2).loss != sample.loss)
    #expect(try model.gradientSource(of: 2, in: run).gradient(at: theta, step: 4, draw: 2).loss != sample.loss)
    model.release()
    let again = try source.gradient(at: theta, step: 4, draw: 2, poison: .flippedLabels, work: nil)
    #expect(again.loss == sample.loss && again.gradient == sample.gradient)
  }

  @Test func evaluations() throws {
    let model = try model(Self.reporting).described(seed: 5)
    let evaluation = try model.evaluator(in: run).evaluate(Vector(repeating: 0, count: 9))
    #expect(evaluation == Evaluation(accuracy: 0.25, loss: 0.5, metrics: ["path": Double(directory.path.utf8.count)]))
  }

  /// A program with its own optimizer gets the number of local steps. Each has its own random numbers.
  @Test func ownOptimizer() throws {
    let model = try model(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.zeros(3)}, moves=True):
          task.gradient["w"][...] = [task.local_steps, task.step, task.batch]
          draws = []
          for step in range(task.local_steps):
              task.begin(step)
              draws.append(task.random.random())
          task.answer(loss=len(set(draws)))
      """
    ).described(seed: 5)
    #expect(model.hasOwnOptimizer && model.digestInput.contains("optimizer own"))
    let source = try model.gradientSource(
      of: 1, in: WorkloadRun(seed: 5, workers: 7, batch: 4, localSteps: 6).reproducible)
    let sample = try source.gradient(at: Vector([0, 0, 0]), step: 9, draw: 0)
    #expect(sample.gradient == Vector([6, 9, 4]) && sample.loss == 6)
  }

  /// Of 15 gradients, every sixth ends with a checkpoint.
  @Test func gradientsAreCountedForCheckpoints() throws {
    let model = try model(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.zeros(3)}):
          task.gradient["w"][...] = [task.local_steps, task.steps, task.saves_state]
          task.answer(loss=1)
      """
    ).described(seed: 5)
    let state = WorkloadRun.StateDirectory(path: directory["state"], every: 6)
    let run = WorkloadRun(seed: 5, workers: 1, batch: 1, steps: 15, state: state)
    let source = try model.gradientSource(of: 0, in: run)
    let facts = try (0..<15).map { try source.gradient(at: Vector([0, 0, 0]), step: $0, draw: 0).gradient }
    #expect(facts.indices.allSatisfy { facts[$0] == Vector([1, 15, [5, 11].contains($0) ? 1 : 0]) })
  }

  /// A worker's state is available after a restart of the program.
  /// An optimizer whose state is the number of its steps.
  private static let counting = """
    import byzsgd, numpy as np, os
    count = None
    for task in byzsgd.tasks({"w": np.zeros(3)}, moves=True):
        if count is None:
            count = int(open(task.state).read()) if task.state else 0
        count += 1
        task.gradient["w"][...] = count
        if task.saves_state:
            task.save(lambda file: file.write(str(count).encode()))
        task.answer(loss=1)
    """

  @Test func savedState() throws {
    let model = try model(Self.counting).described(seed: 5)
    let state = WorkloadRun.StateDirectory(path: directory["state"], every: 2)
    let run = WorkloadRun(seed: 5, workers: 1, batch: 1, state: state)
    func counts(_ steps: Range<Int>) throws -> [Float] {
      let source = try model.gradientSource(of: 0, in: run)
      return try steps.map { try source.gradient(at: Vector([0, 0, 0]), step: $0, draw: 0).gradient[0] }
    }
    // The run directory may come from another person, and have a link here.
    let victim = directory["victim"]
    try #require(mkdir(state.path, 0o700) == 0)
    try #require(symlink(victim, "\(state.path)/new") == 0)
    #expect(try counts(0..<3) == [1, 2, 3])
    #expect(!FileManager.default.fileExists(atPath: victim))
    model.release()
    // The third count was not saved.
    #expect(try counts(3..<5) == [3, 4])
    // Without checkpoints, no state is written.
    let unsaved = WorkloadRun.StateDirectory(path: directory["unsaved"], every: 0)
    try #require(mkdir(unsaved.path, 0o700) == 0)
    let source = try model.gradientSource(of: 0, in: WorkloadRun(seed: 5, workers: 1, batch: 1, state: unsaved))
    _ = try source.gradient(at: Vector([0, 0, 0]), step: 0, draw: 0)
    #expect(try FileManager.default.contentsOfDirectory(atPath: unsaved.path).isEmpty)
  }

  /// After a restart of other nodes, the run can go back while this worker keeps running.
  @Test func anOptimizerGoesBackWithTheRun() throws {
    let model = try model(Self.counting).described(seed: 5)
    let state = WorkloadRun.StateDirectory(path: directory["state"], every: 2)
    try #require(mkdir(state.path, 0o700) == 0)
    let source = try model.gradientSource(of: 0, in: WorkloadRun(seed: 5, workers: 1, batch: 1, state: state))
    let counts = try [0, 1, 2, 3, 4, 2, 3].map { try source.gradient(at: Vector([0, 0, 0]), step: $0, draw: 0) }
    #expect(counts.map { $0.gradient[0] } == [1, 2, 3, 4, 5, 3, 4])
  }

  /// A killed program is restarted, even if it has not completed a task yet.
  @Test(arguments: [true, false]) func aProgramKilledAtItsStart(isLoading: Bool) throws {
    let killing = """
      marker = "\(directory.path)/killed"
      if not os.path.exists(marker):
          open(marker, "w").close()
          os.kill(os.getpid(), 9)
      """
    let text = """
      import byzsgd, numpy as np, os
      \(isLoading ? killing : "")
      for task in byzsgd.tasks({"w": np.zeros(3)}):
      \((isLoading ? "pass" : killing).split(separator: "\n").map { "    \($0)" }.joined(separator: "\n"))
          task.gradient["w"][...] = 4
          task.answer(loss=1)
      """
    let source = try model(text).described(seed: 5).gradientSource(of: 0, in: run)
    #expect(try source.gradient(at: Vector([0, 0, 0]), step: 0, draw: 0).gradient == Vector([4, 4, 4]))
    #expect(FileManager.default.fileExists(atPath: directory["killed"]))
  }

  /// A program that dies is restarted. One that raises an exception is not.
  @Test func aProgramThatDies() throws {
    let dying = """
      import byzsgd, numpy as np, os
      for task in byzsgd.tasks({"w": np.zeros(3)}):
          marker = os.path.join(task.worker.path, "died")
          if task.step == 1 and not os.path.exists(marker):
              open(marker, "w").close()
              os.kill(os.getpid(), 9)
          if task.step == 2:
              raise ValueError("two is too much")
          task.gradient["w"][...] = task.step
          task.answer(loss=1)
      """
    let source = try model(dying).described(seed: 5).gradientSource(of: 0, in: run)
    let theta = Vector([0, 0, 0])
    #expect(try source.gradient(at: theta, step: 0, draw: 0).gradient == Vector([0, 0, 0]))
    #expect(try source.gradient(at: theta, step: 1, draw: 0).gradient == Vector([1, 1, 1]))
    #expect(FileManager.default.fileExists(atPath: directory["died"]))
    let error = #expect(throws: PythonError.self) { try source.gradient(at: theta, step: 2, draw: 0) }
    #expect(error.map { "\($0)" } == "\(directory.path)/program.py: ValueError: two is too much (line 8)")
  }

  @Test(arguments: ["BudgetError", "ProgramError"]) func onlyASpentBudgetIsFinal(kind: String) throws {
    let refusing = """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.zeros(3)}):
          raise byzsgd._errors.\(kind)("no more")
      """
    let source = try model(refusing).described(seed: 5).gradientSource(of: 0, in: run)
    let error = #expect(throws: PythonError.self) { try source.gradient(at: Vector([0, 0, 0]), step: 0, draw: 0) }
    #expect(error?.nodeStatus == (kind == "BudgetError" ? 4 : 1))
  }

  /// The end of a program is noticed although its child, such as one that loads data, keeps the socket open.
  @Test func aProgramThatDiesBeforeItsChild() throws {
    let dying = """
      import byzsgd, numpy as np, os, signal
      for task in byzsgd.tasks({"w": np.zeros(3)}):
          child = os.fork()
          if child == 0:
              signal.pause()
              os._exit(0)
          open(os.path.join(task.worker.path, "child"), "w").write(str(child))
          os._exit(3)
      """
    let source = try model(dying).described(seed: 5).gradientSource(of: 0, in: run)
    let error = #expect(throws: PythonError.self) { try source.gradient(at: Vector([0, 0, 0]), step: 0, draw: 0) }
    #expect(error?.problem == "its process exited with status 3", "\(String(describing: error))")
    kill(try #require(pid_t(String(contentsOfFile: directory["child"], encoding: .utf8))), SIGKILL)
  }

  @Test(arguments: [
    ("print('hello')", "it did not call byzsgd.train, byzsgd.join or byzsgd.tasks"),
    ("import nowhere", "lacks the module nowhere: "),
    ("def model(:", "SyntaxError: invalid syntax"),
    ("import byzsgd\nbyzsgd.tasks({}).__next__()", "the model needs at least one tensor"),
    ("import os\nos.kill(os.getpid(), 9)", "its process was killed by signal 9 (Killed)"),
    (
      "import byzsgd, numpy as np\nfor task in byzsgd.tasks({'w': np.zeros(2)}): pass",
      "the loop continued with the next task without task.answer(...)"
    ),
    (
      "import byzsgd, numpy as np\nfor task in byzsgd.tasks({'w': np.zeros(2)}): task.answer(1)",
      "has not written all of task.gradient['w']"
    ),
    (
      "import byzsgd, numpy as np\nbyzsgd.tasks({'w': np.zeros(2)}, {'w': np.zeros(3)}).__next__()",
      "its tensors must have unique names, and two tensors are called 'w'"
    ),
    (
      "import byzsgd, numpy as np, os\nfor task in byzsgd.tasks({'w': np.zeros(2)}): "
        + "os.ftruncate(task._bridge.memory, 0)",
      "PermissionError"
    ),
    (
      "import byzsgd, numpy as np\nbyzsgd.tasks({1001 * 'w': np.zeros(2)}).__next__()",
      "its tensors must have shorter names than 'www"
    ),
  ]) func errorsAreReported(text: String, problem: String) throws {
    let error = #expect(throws: PythonError.self) {
      let model = try model(text).described(seed: 5)
      _ = try model.gradientSource(of: 0, in: run).gradient(at: Vector([0, 0]), step: 0, draw: 0)
    }
    #expect(error?.problem.contains(problem) == true, "\(String(describing: error))")
  }

  /// Each node runs its own copy of the program. One with other tensors cannot take part.
  @Test func anotherProgramThanExpected() throws {
    let expected = try model("import byzsgd, numpy as np\nbyzsgd.tasks({'w': np.zeros(2)}).__next__()").described(
      seed: 1)
    let other = PythonModel(
      program: try model("import byzsgd, numpy as np\nbyzsgd.tasks({'w': np.zeros(3)}).__next__()").program,
      dataPath: directory.path, description: expected.description)
    let error = #expect(throws: PythonError.self) { try other.initialParameters(seed: 1) }
    #expect(error?.problem.hasPrefix("its tensor w [3] must be w [2], as in the topology") == true)
  }
}

extension WorkloadRun {
  /// The same run with random numbers from its seed.
  fileprivate var reproducible: WorkloadRun {
    var run = self
    run.isReproducible = true
    return run
  }
}
