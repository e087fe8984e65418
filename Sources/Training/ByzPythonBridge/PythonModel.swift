// ByzPythonBridge runs a user's Python code: programs, Flower apps, aggregation rules and attacks. `PythonModel` is the
// `Workload` of a program or an app. `PythonProgram` sends it requests and restarts it if it dies, and `PythonWorker`
// and `PythonEvaluator` turn its answers into gradients and evaluations. `CustomFunctions` calls rules and attacks. The
// other side is in Sources/Python, and Documentation/internals.md#a-node-and-its-program lists the messages.
//
// Python always runs in a separate process, a `PythonProcess`, which ends with this one. A file is passed to Python
// only if `PermittedCode` allows it. `Confinement` runs a program that another site has proposed from a sealed copy,
// and in a `Sandbox` unless this site has turned that off.

import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText

/// A model and its data, defined by a user's Python program or Flower app.
///
/// A topology that describes what the program trains can be read and compared without running it. `CodeConsent` decides
/// whether the program may run.
package struct PythonModel: Hashable, Sendable {
  private(set) var program: PythonProgram
  /// The absolute path of the data directory. Nodes can have their own.
  package var dataPath: String
  /// What the program trains; nil until `described(seed:)` has found out.
  var description: PythonDescription?
  /// How the program's `worker.share` divides a common data set.
  package var partition = DataPartition.equal
  /// How the program is started at all nodes.
  package internal(set) var options = ProgramOptions()
  /// The arguments that follow those of a node.
  package internal(set) var lastArguments: [String] = []

  package var source: ProgramSource { program.source }

  var isFlowerApp: Bool { source.isFlowerApp }

  /// The same model with its program at `path`.
  package func running(_ path: String) -> PythonModel {
    var model = self
    model.program = PythonProgram(source.moved(to: path), program.options)
    return model
  }

  /// The same model, which shares neither its process nor the files that it writes with this one.
  func withNewProcess() -> PythonModel { running(program.path) }

  /// Workers share a process unless they have a state in it. Only `byzsgd.train` keeps an optimizer for each worker.
  private func forOneOfSeveralWorkers(seed: UInt64) throws -> PythonModel {
    if loop.needsOwnProcess { return withNewProcess() }
    guard hasOwnOptimizer else { return self }
    _ = try program.describe(seed: seed)
    return program.obeysPrivacy ? self : withNewProcess()
  }

  /// The same model, whose program is started with `options`. It keeps its process if they are the present ones.
  package func started(with options: ProgramOptions) -> PythonModel {
    var model = self
    if options != program.options { model.program = PythonProgram(source, options) }
    return model
  }

  /// The same model with the options of `ProgramOptions.withoutChoicesOfHosts`.
  package var withoutChoicesOfHosts: PythonModel {
    var model = self
    model.options = options.withoutChoicesOfHosts
    return model
  }

  /// The same model with the description of `other`.
  package func described(as other: any Workload) -> PythonModel {
    var model = self
    model.description = other.python?.description ?? description
    return model
  }

  /// Whether the program has said that no node can measure a model during a run. Private workers never do.
  package func measuresNothing(isPrivate: Bool) -> Bool { !program.mayTest && (isPrivate || !program.mayValidate) }

  /// The columns and classes, as far as they are known.
  package var names: DataNames { description?.names ?? DataNames() }

  package func named(_ names: DataNames) -> PythonModel {
    var model = self
    model.description?.names = names
    return model
  }

  /// The number of optimizer steps that a script takes alone, with the data of `worker`; nil if it does not say, as
  /// for a stream without a length. The script computes one gradient for this, in a process of its own.
  /// A Flower app makes a dry run, and says how many rounds it has declared, and what will differ from Flower.
  ///
  /// - Throws: an error in the program, such as missing data.
  package func stepsAlone(of worker: Int, in run: WorkloadRun) throws -> (steps: Int?, warnings: [String]) {
    // Enough steps for any number of epochs, but few enough for a schedule that is computed in advance. The second
    // local step shows whether an epoch has several.
    let probe = WorkloadRun(
      seed: run.seed, workers: run.workers, batch: run.batch, dataPath: run.dataPath, localSteps: 2, steps: 500_000,
      threads: run.threads)
    // An app goes on to serve afterwards, which saves a start.
    let model = isFlowerApp ? self : withNewProcess()
    defer { if !isFlowerApp { model.release() } }
    let answer = try PythonWorker(worker, of: model, in: probe).firstAnswer(at: model.initialParameters(seed: run.seed))
    if let decisions = answer.decisions { try compare(decisions, withAnotherDryRunOf: worker, in: probe) }
    return (answer.stepsAlone.flatMap { 1...NumberBounds.maxValue ~= $0 ? $0 : nil }, answer.warnings ?? [])
  }

  /// Repeats an app's dry run with other metrics of its clients.
  ///
  /// - Throws: if its server then makes other `decisions`.
  private func compare(_ decisions: [String: Int], withAnotherDryRunOf worker: Int, in run: WorkloadRun) throws {
    func differing(withDraw draw: Int) throws -> Set<String> {
      let model = withNewProcess()
      defer { model.release() }
      let start = try model.initialParameters(seed: run.seed)
      let others = try PythonWorker(worker, of: model, in: run).firstAnswer(at: start, draw: draw).decisions ?? [:]
      return Set(decisions.keys.filter { decisions[$0] != others[$0] })
    }
    let changed = try differing(withDraw: 1)
    // A time or an id differs with the same metrics, too.
    let names = try changed.isEmpty ? [] : changed.subtracting(differing(withDraw: 0)).sorted()
    if names.isEmpty { return }
    let problem =
      "what the app's server sends depends on its clients' metrics (\(shortList(names))), but each site's copy of it "
      + "gets only the metrics of that site: decide by the round's number, or by the results of evaluate_fn"
    throw PythonError(program: program.path, problem: problem, isFinal: true)
  }

  /// The same model with a new description by its program.
  ///
  /// - Throws: an error in the program.
  package func redescribed(seed: UInt64) throws -> PythonModel {
    var model = self
    model.description = try program.describe(seed: seed)
    return model
  }

  /// Sends `request` to the program, and returns its answer with the vector that it wrote. The model must be described.
  func perform<Answer: Decodable>(
    _ request: PythonRequest, seed: UInt64, at parameters: Vector? = nil
  ) throws -> (answer: Answer, vector: Vector) {
    guard let description else {
      throw PythonError(program: program.path, problem: "its tensors are not known yet")
    }
    return try program.perform(request, seed: seed, training: description, at: parameters)
  }
}

extension Workload {
  /// This workload as a user's Python program, with its arguments, data and description; nil if it is built in.
  package var python: PythonModel? { self as? PythonModel }

  /// Whether a user has written the model, in Python or in Swift. Its code may then have errors, or differ by host.
  package var isUserDefined: Bool { hasProcess || self is SwiftModel }

  /// Where the user's program is; nil if the workload has none.
  package var code: ProgramSource? { python?.source }

  /// How the program is started at all nodes.
  package var programOptions: ProgramOptions { python?.options ?? ProgramOptions() }

  /// The arguments that all nodes get, unless they have their own.
  package var commonArguments: [String] { programOptions.allArguments + (python?.lastArguments ?? []) }

  /// The same workload after `change`, if it has a program.
  package func changingProgram(_ change: (PythonModel) -> PythonModel) -> any Workload { python.map(change) ?? self }
}

extension PythonModel: Workload {
  /// The trained tensors, then the statistics.
  package var tensors: [ParameterShape] { description?.tensors ?? [] }

  /// The number of elements of the statistics.
  package var statistics: Int { description?.statisticTensors.reduce(0) { $0 + $1.count } ?? 0 }

  /// True if the program has buffers that affect the output.
  package var usesStatistics: Bool { description?.statisticTensors.contains { !$0.isPlaceholder } ?? false }

  /// True if the program has its own optimizer.
  package var hasOwnOptimizer: Bool { description?.hasOwnOptimizer ?? false }

  /// `script` if the program calls `byzsgd.join`.
  package var loop: TrainingLoop { description?.loop ?? .node }

  package var hasProcess: Bool { true }

  package var hasOwnRounds: Bool { isFlowerApp }

  /// True if the topology or the program has described the tensors.
  package var isDescribed: Bool { description != nil }

  /// Starts the program, unless the tensors are known, and the frozen ones are known for this seed and initial model.
  package func described(seed: UInt64) throws -> PythonModel {
    guard let description else { return try redescribed(seed: seed) }
    guard description.frozen?.isStale(seed: seed, areFromFile: program.options.initialModel != nil) == true else {
      return self
    }
    var model = self
    model.description?.frozen = try program.describe(seed: seed).frozen
    return model
  }

  /// Ends the program's process.
  package func release() { program.stop() }

  /// The program's initial parameters.
  package func initialParameters(seed: UInt64) throws -> Vector {
    let result: (answer: PythonAcknowledgement, vector: Vector) = try perform(PythonRequest(task: .start), seed: seed)
    return result.vector
  }

  /// The source of the gradients that the program computes.
  package func gradientSource(of worker: Int, in run: WorkloadRun) throws -> any GradientSource {
    // The workers of a simulation share this model.
    let model = try (run.common == nil ? self : forOneOfSeveralWorkers(seed: run.seed))
    if let problem = missingFiles(trainingPaths: [run.dataPath], testPaths: []).first {
      throw Failure(description: problem)
    }
    if run.common == nil || model.program !== program {
      model.program.place(
        output: run.output?.directory, log: run.output?.log, state: run.state?.path, threads: run.threads)
    }
    let worker = try PythonWorker(worker, of: model, in: run)
    // Starts the program now, and not with the first gradient.
    _ = try model.program.describe(seed: run.seed)
    switch loop {
    case .node: return ProgramGradients(worker)
    case .script: return ScriptGradients(worker)
    }
  }

  /// The worker's share after the program's first gradient. A private worker does not tell.
  package func examples(of worker: Int, in run: WorkloadRun) throws -> [Int]? {
    if partition == .equal || run.privacy != nil { return nil }
    let start = try initialParameters(seed: run.seed)
    let model = try forOneOfSeveralWorkers(seed: run.seed)
    return try PythonWorker(worker, of: model, in: run).firstAnswer(at: start).examples
  }

  /// The data directories of a Flower app that do not exist. It would find its own files instead.
  package func missingFiles(trainingPaths: Set<String?>, testPaths: Set<String?>) -> [String] {
    let paths = Set(trainingPaths.union(testPaths).map { $0 ?? dataPath })
    return paths.filter { isFlowerApp && !isDirectory($0) }.sorted().map { "data: there is no directory \($0)" }
  }

  /// Nil, since only the program knows its examples.
  package func violation(of poison: Poison) -> String? { nil }

  /// The program's evaluation.
  package func evaluator(in run: WorkloadRun) throws -> any Evaluator { PythonEvaluator(model: self, run: run) }
}
