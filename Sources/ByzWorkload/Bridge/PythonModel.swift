import ByzFields
import ByzNumerics
import ByzProtocol
import ByzText
import Glibc
import Synchronization

/// A model and its data, defined by a user's Python program.
///
/// A topology that describes what the program trains can be read and compared without running it. `CodeConsent` decides
/// whether the program may run.
public struct PythonModel: Hashable, Sendable {
  private(set) var program: PythonProgram
  /// The absolute path of the data directory. Nodes can have their own.
  package var dataPath: String
  /// What the program trains; nil until `described(seed:)` has found out.
  private(set) var description: PythonDescription?
  /// How the program's `worker.share` divides a common data set.
  var partition = DataPartition.equal
  /// Whether one process serves all workers of a host.
  public private(set) var isShared = false
  /// How the program is started at all nodes.
  package private(set) var options = ProgramOptions()
  /// The arguments that follow those of a node.
  package private(set) var lastArguments: [String] = []

  /// Gets a message when a program of this process died and is restarted. If nil, the message goes to standard error.
  package static let restartListener = Mutex<(@Sendable (String) -> Void)?>(nil)

  /// The same model with its program at `path`.
  public func running(_ path: String) -> PythonModel {
    var model = self
    model.program = PythonProgram(path, program.options)
    return model
  }

  /// The same model with the program that the user has named on the command line, and has thereby permitted.
  ///
  /// - Parameter path: an absolute path.
  package func running(permitted path: String) -> PythonModel {
    PermittedCode.add([path])
    return running(path)
  }

  /// The same model, whose program is started with `options`. It keeps its process if they are the present ones.
  package func started(with options: ProgramOptions) -> PythonModel {
    var model = self
    if options != program.options { model.program = PythonProgram(program.path, options) }
    return model
  }

  /// The same model with the description of `other`.
  package func described(as other: PythonModel) -> PythonModel {
    var model = self
    model.description = other.description
    return model
  }

  /// The number of optimizer steps that a script takes alone, with the data of `worker`; nil if it does not say, as
  /// for a stream without a length. The script computes one gradient for this, in a process of its own.
  ///
  /// - Throws: an error in the program, such as missing data.
  package func stepsAlone(of worker: Int, in run: WorkloadRun) throws -> Int? {
    // Enough steps for any number of epochs, but few enough for a schedule that is computed in advance. The second
    // local step shows whether an epoch has several.
    let probe = WorkloadRun(
      seed: run.seed, workers: run.workers, batch: run.batch, dataPath: run.dataPath, localSteps: 2, steps: 500_000,
      threads: run.threads)
    let model = running(program.path)
    defer { model.release() }
    let source = try PythonGradientSource(model: model, worker: worker, run: probe)
    let answer = try source.compute(at: model.initialParameters(seed: run.seed), step: 0, draw: 0, poison: nil).answer
    return answer.stepsAlone.flatMap { 1...NumberBounds.largest ~= $0 ? $0 : nil }
  }

  /// The fields of the section `model` that describe what the program trains. Empty if that is unknown.
  package var descriptionFields: [String] {
    guard let description else { return [] }
    func list(_ tensors: some Sequence<ParameterShape>) -> String {
      "{\(tensors.map { "\($0.name.yamlScalar): \($0.shape)" }.joined(separator: ", "))}"
    }
    return (description.hasOwnOptimizer ? ["optimizer: own"] : []) + (description.hasOwnLoop ? ["loop: own"] : []) + [
      "loss: \(description.loss.yamlScalar)", "tensors: \(list(tensors.dropLast(description.statistics)))",
      "statistics: \(list(tensors.suffix(description.statistics)))",
    ]
  }

  /// The same model with a new description by its program.
  ///
  /// - Throws: an error in the program.
  package func redescribed(seed: UInt64) throws -> PythonModel {
    var model = self
    model.description = try program.describe(seed: seed)
    return model
  }

  /// Saves the model in a directory, in the format of the model's library.
  ///
  /// - Parameters:
  ///   - parameters: the model's parameters.
  ///   - seed: the run's seed.
  ///   - path: the absolute path of the directory.
  /// - Throws: an error in the program, or the reason why it cannot save the model.
  public func save(_ parameters: Vector, seed: UInt64, to path: String) throws {
    let _: (answer: PythonAcknowledgement, vector: Vector) = try perform(
      PythonRequest(task: .save, path: path), seed: seed, at: parameters)
  }

  /// Sends `request` to the program, and returns its answer with the vector that it wrote. The model must be described.
  fileprivate func perform<Answer: Decodable>(
    _ request: PythonRequest, seed: UInt64, at parameters: Vector? = nil
  ) throws -> (answer: Answer, vector: Vector) {
    guard let description else {
      throw PythonError(program: program.path, problem: "its tensors are not known yet")
    }
    return try program.perform(request, seed: seed, training: description, at: parameters)
  }
}

extension PythonModel: Workload {
  /// The trained tensors, then the statistics.
  public var tensors: [ParameterShape] { description?.tensors ?? [] }

  /// The number of elements of the statistics.
  public var statistics: Int { description?.statisticTensors.reduce(0) { $0 + $1.count } ?? 0 }

  /// True if the program has buffers that affect the output.
  public var usesStatistics: Bool { description?.statisticTensors.contains { !$0.isPlaceholder } ?? false }

  /// True if the program has its own optimizer.
  public var hasOwnOptimizer: Bool { description?.hasOwnOptimizer ?? false }

  /// True if the program calls `byzsgd.join`.
  public var hasOwnLoop: Bool { description?.hasOwnLoop ?? false }

  /// True if the topology or the program has described the tensors.
  public var isDescribed: Bool { description != nil }

  /// Starts the program, unless the tensors are known.
  public func described(seed: UInt64) throws -> PythonModel { try isDescribed ? self : redescribed(seed: seed) }

  /// The program.
  public var sources: [String] { [program.path] }

  /// Ends the program's process.
  public func release() { program.stop() }

  /// The program's initial parameters.
  public func initialParameters(seed: UInt64) throws -> Vector {
    let result: (answer: PythonAcknowledgement, vector: Vector) = try perform(PythonRequest(task: .start), seed: seed)
    return result.vector
  }

  /// The source of the gradients that the program computes.
  public func gradientSource(of worker: Int, in run: WorkloadRun) throws -> any GradientSource {
    // A program with its own loop serves one worker.
    let model = hasOwnLoop && run.common != nil ? running(program.path) : self
    let source = try PythonGradientSource(model: model, worker: worker, run: run)
    // Starts the program now, and not with the first gradient.
    _ = try model.program.describe(seed: run.seed)
    return source
  }

  /// The worker's share after the program's first gradient. A private worker does not tell.
  public func examples(of worker: Int, in run: WorkloadRun) throws -> [Int]? {
    if partition == .equal || run.privacy != nil { return nil }
    let start = try initialParameters(seed: run.seed)
    // A program with its own loop serves one worker.
    let model = hasOwnLoop ? running(program.path) : self
    let source = try PythonGradientSource(model: model, worker: worker, run: run)
    return try source.compute(at: start, step: 0, draw: 0, poison: nil).answer.examples
  }

  /// Nil, since only the program knows its examples.
  public func violation(of poison: Poison) -> String? { nil }

  /// The program's evaluation.
  public func evaluator(in run: WorkloadRun) throws -> any Evaluator { PythonEvaluator(model: self, run: run) }

  /// What the program trains. The program itself can differ between nodes.
  public var agreement: [String] {
    guard let description else { return ["model python"] + partition.agreement }
    return partition.agreement + ["model python loss \(description.loss) statistics \(description.statistics)"]
      + (description.hasOwnOptimizer ? ["optimizer own"] : []) + (description.hasOwnLoop ? ["loop own"] : [])
      + tensors.map { "tensor \($0.name) \($0.shape)" }
  }

  /// The program with its tensors, so that a reader need not run it.
  public var yaml: [String] {
    let last = lastArguments.isEmpty ? [] : ["last_arguments: \(lastArguments.yamlList)"]
    let start = (isShared ? ["process: host"] : []) + options.yaml + last
    let fields = ["python: \(program.path.yamlScalar)"] + start + descriptionFields
    return [
      "model: {\(fields.joined(separator: ", "))}",
      "data: {path: \(dataPath.yamlScalar), partition: \("\(partition)".yamlScalar)}",
    ]
  }
}

extension PythonModel: WorkloadKind {
  package static let keys = [
    "python", "loss", "optimizer", "loop", "tensors", "statistics", "process", "processes", "arguments",
    "last_arguments",
  ]
  package static let hasData = true

  package static var schema: JSONValue {
    let shapes = JSONValue.mapping(from: ".*", to: .items(.integer(in: 1...Int(Int32.max))))
    let written = " `byzsgd describe` writes it here.\(FieldAgreement.sentence)"
    return [
      "python": .anyText.described(
        "A Python program that calls `byzsgd.train`, with your own model and data. Each node runs its own copy, beside "
          + "the topology or named with `--code`."
      ),
      "process": .choice(of: ["worker", "host"]).described(
        "With `host`, one Python process serves all workers of a host in turns, which saves memory.",
        defaultValue: "worker"),
      "processes": .integer(in: ProgramOptions.processCounts).described(
        "For a program that calls `byzsgd.join`: each worker runs it under `torchrun` with this number of ranks."),
      "arguments": ProgramOptions.argumentsSchema.described("The program's command-line arguments, at all nodes."),
      "last_arguments": ProgramOptions.argumentsSchema.described(
        "Arguments that follow those of the model and of the node. What follows `--` in a command replaces them."),
      "loss": .anyText.described("The name of the program's loss.\(written)"),
      "optimizer": .choice(of: ["own"]).described("Set to `own` if the program has its own optimizer.\(written)"),
      "loop": .choice(of: ["own"]).described(
        "Set to `own` if the program has its own training loop, and calls `byzsgd.join`.\(written)"),
      "tensors": shapes.described("The trained tensors: shapes by name.\(written)"),
      "statistics": shapes.described(
        "Tensors that are measured and not trained, such as running means: shapes by name.\(written)"),
    ]
  }

  package static func read(_ model: Section<String>, data: Field, directory: String) -> PythonModel? {
    let section = Section<String>(data, known: ["dataset", "path", "partition"])
    if section["dataset"].value != nil {
      section["dataset"].report("a Python program loads its own data set; leave it out")
    }
    let dataPath = section["path"].path(in: directory) ?? directory
    guard let path = model["python"].path(in: directory) else { return nil }
    if !path.hasSuffix(".py") {
      model["python"].report("must be a Python program, whose name ends in .py, not '\(path.shown())'")
    }
    var description: PythonDescription?
    if model["tensors"].value == nil {
      for key in ["loss", "optimizer", "loop", "statistics"] where model[key].value != nil {
        model[key].report(
          "has no effect without tensors; leave it out, or run byzsgd describe, which writes all of them")
      }
    } else {
      let statistics = shapes(in: model["statistics"])
      description = PythonDescription(
        tensors: shapes(in: model["tensors"]) + statistics, statistics: statistics.count,
        loss: model["loss"].text() ?? "loss",
        hasOwnOptimizer: model["optimizer"].choice(of: [("own", true)]) ?? false,
        hasOwnLoop: model["loop"].choice(of: [("own", true)]) ?? false)
      if let problem = description?.problem { model["tensors"].report(problem) }
    }
    return PythonModel(
      program: PythonProgram(path), dataPath: dataPath, description: description,
      partition: DataPartition.read(section["partition"]),
      isShared: model["process"].choice(of: [("worker", false), ("host", true)]) ?? false,
      options: ProgramOptions(arguments: model["arguments"], processes: model["processes"]),
      lastArguments: model["last_arguments"].programArguments())
  }

  private static func shapes(in field: Field) -> [ParameterShape] {
    field.entries(wanted: "shapes by name, such as {weight: [10, 784]}").map { entry in
      let lengths = field.member(entry).items() ?? []
      return ParameterShape(
        name: entry.key, shape: lengths.map { $0.integer(in: 1...Int(Int32.max), defaultValue: 1) }, fanIn: 1)
    }
  }

  package func check(_ model: Section<String>, workers: Int) {}
}

/// A request to a program. The result depends on it and the seed alone.
struct PythonRequest: Encodable {
  enum Task: String, Encodable {
    /// Write the initial parameters.
    case start
    case gradient
    /// Take the model after the last step, and end the training loop.
    case finish
    case evaluate
    /// Save a model in a directory, in its library's format.
    case save
  }

  var task: Task
  var threads: Int?
  var worker, workers, batch, step, draw, localSteps: Int?
  /// The run's batch and local steps, which are larger if the worker has reduced its work.
  var fullBatch, fullLocalSteps: Int?
  /// The number of the program's steps in the whole run, including local steps.
  var steps: Int?
  /// Set if the program has no optimizer, and must take `localSteps` steps itself.
  var descent: Descent?
  /// How to change the examples of a gradient, or the attack whose success an evaluation measures.
  var poison: PythonPoison?
  /// Whether to measure the model on the worker's validation data first.
  var validates: Bool?
  /// The directory of the worker's state, and whether to write it after this gradient.
  var state: String?
  var savesState: Bool?
  /// True if random numbers follow from the seed, and not from a secret of the site.
  var reproducible: Bool?
  var privacy: PrivateRun?
  /// True if the worker must draw its classes equally often.
  var balancesClasses: Bool?
  /// The node's data directory, or the directory to write to.
  var path: String?
  /// How to divide a common data set, with the parameter of that method.
  var partition: String?
  var partitionValue: Double?
  /// Where the model and the result are.
  var parameters, result: Location?
  /// Where the program should keep its initial model, if memory is short.
  var scratch: String?

  enum Location: Encodable {
    /// In the shared memory, in bytes.
    case offset(Int)
    /// The path of a `VectorFile`.
    case file(String)

    func encode(to encoder: any Encoder) throws {
      switch self {
      case .offset(let offset): try offset.encode(to: encoder)
      case .file(let path): try path.encode(to: encoder)
      }
    }
  }
}

private final class PythonGradientSource: DescendingSource {
  let model: PythonModel
  let worker: Int
  let run: WorkloadRun
  /// The processes for an attacker's further mini-batches, which a program with its own loop cannot draw.
  private var others: [Int: PythonModel] = [:]
  /// By draw, the last step that was requested.
  private var lastSteps: [Int: Int] = [:]
  /// The last result of the worker's own loop, or of a private worker.
  private var lastSample: GradientSample?
  /// The draws whose loops have ended, by leaving or with the final model. Their processes get no more tasks.
  private var endedDraws: Set<Int> = []
  private lazy var validation = run.validation
  /// The resets of the optimizer that the program has reported, and the process that did.
  private var reported = (resets: 0, start: 0)

  /// - Throws: if the site does not permit such gradients.
  init(model: PythonModel, worker: Int, run: WorkloadRun) throws {
    try Ledger.admit(run.privacy?.settings)
    var run = run
    run.privacy?.ledger = try Ledger.current().path
    self.model = model
    self.worker = worker
    self.run = run
  }

  struct Answer: Decodable {
    /// Missing if the loss is infinite or NaN.
    let loss: Double?
    /// The worker's number of examples by class, or in total. Missing if the program has not divided a common data set.
    let examples: [Int]?
    let skippedExamples: Int?
    /// How often this process has reset the optimizer.
    let resets: Int?
    let stepsAlone: Int?
    /// Whether the program's own loop has ended early. It has then written no vector.
    let hasLeft: Bool?
    let validation: PythonEvaluator.Answer?
    /// Those of `batch` and `local_steps` that were reduced, and that the program has not read.
    let unread: [String]?
    let warnings: [String]?
    let epsilon: Double?

    enum CodingKeys: String, CodingKey {
      case loss, examples, validation, unread, resets, warnings, epsilon
      case skippedExamples = "left_out", stepsAlone = "steps_alone", hasLeft = "left"
    }

    func sample(of gradient: Vector, by program: String) throws -> GradientSample {
      var sample = GradientSample(
        gradient: gradient, loss: loss ?? .nan, skippedExamples: max(0, skippedExamples ?? 0),
        validation: try validation?.evaluation(by: program), ignoresWork: unread?.isEmpty == false)
      sample.warnings = warnings ?? []
      sample.epsilon = epsilon
      return sample
    }
  }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    if let sample = repeated(step, draw: draw) { return sample }
    restartProgram(of: draw, unlessBefore: step)
    if endedDraws.contains(draw) { return leave(draw) }
    var (answer, gradient) = try compute(
      at: parameters, step: step, draw: draw, poison: poison, work: work)
    if answer.hasLeft == true, model.hasOwnLoop { return leave(draw) }
    if let work, work.localSteps < run.localSteps, answer.unread?.contains("local_steps") != true {
      // Extrapolates the optimizer's steps, so that the vector is as long as other workers'.
      gradient = gradient.dropLast(model.statistics).scaled(by: Float(run.localSteps) / Float(work.localSteps))
        .joined(withLast: model.statistics, of: gradient)
    }
    var sample = try answer.sample(of: gradient, by: model.program.path)
    if draw == 0 { sample.resets = newResets(in: answer) }
    return kept(sample, draw: draw)
  }

  /// A new generation of the run usually repeats only the last step. For that, a loop need not start again, and a
  /// private worker need not pay again: attackers that cause generations must not use up its reserve.
  private func repeated(_ step: Int, draw: Int) -> GradientSample? {
    draw == 0 && step == lastSteps[0] && !endedDraws.contains(0) ? lastSample : nil
  }

  private func kept(_ sample: GradientSample, draw: Int) -> GradientSample {
    if draw == 0, model.hasOwnLoop || run.privacy != nil {
      lastSample = GradientSample(gradient: sample.gradient, loss: sample.loss)
    }
    return sample
  }

  /// The resets since the previous answer. A restarted program counts from 0.
  private func newResets(in answer: Answer) -> Int {
    guard let resets = answer.resets, 0...NumberBounds.largest ~= resets else { return 0 }
    let start = model.program.starts
    defer { reported = (resets, start) }
    return max(0, resets - (start == reported.start ? reported.resets : 0))
  }

  func meanGradient(
    at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?, localSteps: Int,
    along descent: Descent
  ) throws -> GradientSample? {
    guard model.program.descends else { return nil }
    if let sample = repeated(step, draw: draw) { return sample }
    lastSteps[draw] = step
    // Validation and saving count gradients, and the step's last one stands for all.
    var request = request(step: (step + 1) * localSteps - 1, draw: draw, poison: poison, work: work)
    request.step = step
    request.descent = descent
    request.localSteps = work?.localSteps ?? localSteps
    request.fullLocalSteps = localSteps
    let (answer, gradient): (Answer, Vector) = try model.perform(request, seed: run.seed, at: parameters)
    return kept(try answer.sample(of: gradient, by: model.program.path), draw: draw)
  }

  func compute(
    at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize? = nil
  ) throws -> (answer: Answer, vector: Vector) {
    let request = request(step: step, draw: draw, poison: poison, work: work)
    return try process(for: draw).perform(request, seed: run.seed, at: parameters)
  }

  private func request(step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> PythonRequest {
    PythonRequest(
      task: .gradient, threads: run.threads, worker: worker, workers: run.workers, batch: work?.batch ?? run.batch,
      step: step,
      draw: draw, localSteps: work?.localSteps ?? run.localSteps, fullBatch: run.batch, fullLocalSteps: run.localSteps,
      steps: run.steps * run.localSteps, poison: poison.map(PythonPoison.init),
      validates: draw == 0 && validation?.isDue(before: step) == true,
      state: run.state?.path, savesState: run.state.map { $0.every > 0 && draw == 0 && (step + 1) % $0.every == 0 },
      reproducible: run.isReproducible ? true : nil, privacy: run.privacy,
      balancesClasses: run.balance == .classes ? true : nil,
      path: run.dataPath ?? model.dataPath, partition: (run.usesAllExamples ? .own : model.partition.kind).rawValue,
      partitionValue: model.partition.value)
  }

  /// A training loop cannot go back, so a step that it has passed needs a new process. So does an earlier step of a
  /// program with an optimizer of its own: the new process loads that of the step.
  private func restartProgram(of draw: Int, unlessBefore step: Int) {
    guard let last = lastSteps.updateValue(step, forKey: draw),
      model.hasOwnLoop ? step <= last : draw == 0 && step < last && run.state != nil && model.hasOwnOptimizer
    else { return }
    process(for: draw).program.stop()
    endedDraws.remove(draw)
  }

  private func leave(_ draw: Int) -> GradientSample {
    endedDraws.insert(draw)
    return GradientSample(gradient: Vector(repeating: .nan, count: model.dimension), loss: .nan, hasLeft: true)
  }

  func finish(with parameters: Vector) throws -> Evaluation? {
    guard model.hasOwnLoop, lastSteps[0] != run.steps else { return nil }
    restartProgram(of: 0, unlessBefore: run.steps)
    guard endedDraws.insert(0).inserted else { return nil }
    var request = request(step: run.steps, draw: 0, poison: nil, work: nil)
    request.task = .finish
    request.savesState = request.savesState.map { _ in false }
    let (answer, _): (Answer, Vector) = try model.perform(request, seed: run.seed, at: parameters)
    return try answer.validation?.evaluation(by: model.program.path)
  }

  func awaitEnd(unless isCancelled: () -> Bool) throws {
    guard endedDraws.contains(0) else { return }
    while model.program.isRunning {
      if isCancelled() { return }
      usleep(20_000)
    }
    if let failure = model.program.failure { throw failure }
  }

  private func process(for draw: Int) -> PythonModel {
    guard draw > 0, model.hasOwnLoop else { return model }
    let other = others[draw] ?? model.running(model.program.path)
    others[draw] = other
    return other
  }
}

struct PythonEvaluator: Evaluator {
  let model: PythonModel
  let run: WorkloadRun

  struct Answer: Decodable {
    let loss, accuracy: Double?
    let metrics: [String: Double?]
    var warnings: [String]?

    /// The evaluation in this answer.
    ///
    /// - Throws: an error for a value that no evaluation gives, which would invalidate the node's summary.
    func evaluation(by program: String) throws(PythonError) -> Evaluation {
      if let problem { throw PythonError(program: program, problem: problem) }
      var evaluation = Evaluation(accuracy: accuracy, loss: loss ?? .nan, metrics: metrics.compactMapValues(\.self))
      evaluation.warnings = warnings ?? []
      return evaluation
    }

    private var problem: String? {
      if let accuracy, !(0...1 ~= accuracy) {
        return "the accuracy must be from 0 to 1, not \(accuracy)"
      }
      if let name = metrics.keys.first(where: { !Evaluation.isMetricName($0) }) {
        return "the name of the metric '\(name.shown())' must have 1 to 64 printable ASCII characters"
      }
      let limit = Evaluation.maxMetrics
      return metrics.count > limit ? "there are \(metrics.count) metrics, more than the maximum of \(limit)" : nil
    }
  }

  func evaluate(_ parameters: Vector) throws -> Evaluation {
    let (answer, _): (Answer, Vector) = try model.perform(
      PythonRequest(
        task: .evaluate, threads: run.threads, batch: run.batch, poison: run.targetedPoison.map(PythonPoison.init),
        path: run.dataPath ?? model.dataPath),
      seed: run.seed, at: parameters)
    return try answer.evaluation(by: model.program.path)
  }
}
