import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText

/// A worker's requests to one process of its program, and the meaning of the answers.
///
/// `ProgramGradients` and `ScriptGradients` decide which process gets which request.
final class PythonWorker {
  struct Answer: Decodable {
    /// Missing if the loss is infinite or NaN.
    let loss: Double?
    /// The worker's number of examples by class, or in total. Missing if the program has not divided a common data set.
    let examples: [Int]?
    /// Checksums of the rows that `worker.share` has returned.
    let shares: [Int]?
    let trainingExamples: Int?
    let weight: Double?
    /// By class of the model, if the request has asked for them, and the program can adjust its labels.
    let classCounts, publicCounts: [Int]?
    /// Why there are no counts, unless the program does not ask for the adjustment.
    let labelObstacle: LabelStatus?
    /// The answer to `PythonRequest.needsLogits`, by example and class.
    let logits: [[Float]]?
    /// The answer to `PythonRequest.dataCheck`; nil if the program has no examples to measure.
    let measured: DataCheck.Measurement?
    let skippedExamples: Int?
    /// How often this process has reset the optimizer.
    let resets: Int?
    let stepsAlone: Int?
    /// After a dry run: checksums by name of what an app's server may have decided by its clients' metrics.
    let decisions: [String: Int]?
    /// Whether the program's own loop has ended early. It has then written no vector.
    let hasLeft: Bool?
    let validation: PythonEvaluator.Answer?
    let warnings: [String]?
    let epsilon, ledgerEpsilon: Double?
    /// Whether the ledger lacks the beginning of the run, so that no `epsilon` can be stated.
    let isEpsilonUnknown: Bool?

    enum CodingKeys: String, CodingKey {
      case loss, examples, shares, decisions, validation, resets, warnings, epsilon, weight, measured, logits
      case skippedExamples = "left_out", stepsAlone = "steps_alone", hasLeft = "left"
      case isEpsilonUnknown = "is_epsilon_unknown", trainingExamples = "training_examples"
      case classCounts = "class_counts", publicCounts = "public_counts", ledgerEpsilon = "ledger_epsilon"
      case labelObstacle = "label_obstacle"
    }
  }

  typealias Reply = (answer: Answer, vector: Vector)

  let model: PythonModel
  let index: Int
  private(set) var run: WorkloadRun
  let labels: LabelAdjuster?
  private let settings: ProgramSettings
  private let check: DataCheck?
  /// What the last request has asked `check` to measure.
  private var dataTask: DataCheck.Task?
  private var validation: ValidationSchedule?
  /// The resets of the optimizer that the program has reported, and the process that did.
  private var reported = (resets: 0, start: 0)
  /// Which of the program's processes has computed the previous gradient, as a value of its `starts`.
  private var previousStart: Int?
  /// See ``GradientSource/finalWarnings``.
  private(set) var finalWarnings: [String] = []

  /// - Throws: if the site does not permit such gradients.
  init(_ index: Int, of model: PythonModel, in run: WorkloadRun) throws {
    if !run.staysAtSite { try Ledger.admit(run.privacy?.settings) }
    let session = run.common?.session
    var run = run
    run.privacy?.ledger = try Ledger.current().path
    run.privacy?.session = session
    self.model = model
    self.index = index
    self.run = run
    validation = run.validation
    settings = ProgramSettings(of: model, in: run)
    check = DataCheck(in: run)
    labels = LabelAdjuster(
      run.training.balance, hasPublicExamples: run.training.publicExamples != nil, schedule: TrialSchedule(in: run))
  }

  /// Makes the request for a gradient. If it includes a validation, that is no longer due.
  func makeRequest(step: Int, draw: Int = 0, poison: Poison? = nil, work: WorkSize? = nil) -> PythonRequest {
    dataTask = check?.task(at: step, draw: draw)
    return PythonRequest(
      task: .gradient, settings: settings, worker: index, batch: work?.batch ?? run.batch, step: step, draw: draw,
      localSteps: work?.localSteps ?? run.localSteps, fullLocalSteps: run.localSteps,
      targetExamples: work?.targetExamples, poison: poison.map(PythonPoison.init),
      validates: draw == 0 && validation?.isDue(before: step) == true,
      savesState: run.state.map { $0.every > 0 && draw == 0 && (step + 1) % $0.every == 0 }, privacy: run.privacy,
      classWeights: labels?.adjustment?.weights, logitOffsets: labels?.offsets,
      needsLogits: labels?.needsLogits(at: step, draw: draw, poison: poison), dataCheck: dataTask,
      limitMilliseconds: run.stepLimitMilliseconds)
  }

  func perform(_ request: PythonRequest, at parameters: Vector) throws -> Reply {
    let reply: Reply = try model.perform(request, seed: run.seed, at: parameters)
    if request.task == .finish || reply.answer.hasLeft == true { finalWarnings = reply.answer.warnings ?? [] }
    return reply
  }

  /// Hands the program the last model that it gets, that of `step`, and returns its validation.
  func finish(with parameters: Vector, of step: Int) throws -> Evaluation? {
    var request = makeRequest(step: step)
    request.task = .finish
    request.dataCheck = nil
    if step == run.steps { request.validates = true }
    request.savesState = request.savesState.map { _ in false }
    return try perform(request, at: parameters).answer.validation?.evaluation(by: model.program.path)
  }

  /// What the program says of itself and its data with its first gradient.
  func firstAnswer(at start: Vector, draw: Int = 0) throws -> Answer {
    var request = makeRequest(step: 0, draw: draw)
    request.measuresLength = true
    return try perform(request, at: start).answer
  }

  /// The sample in the reply to a request with this `draw` and `work`.
  func sample(in reply: Reply, draw: Int, work: WorkSize?) throws -> GradientSample {
    let answer = reply.answer
    var gradient = reply.vector
    if let work, work.localSteps < run.localSteps {
      // Extrapolates the optimizer's steps, so that the vector is as long as other workers'.
      gradient = gradient.dropLast(model.statistics).scaled(by: Float(run.localSteps) / Float(work.localSteps))
        .joined(withLast: model.statistics, of: gradient)
    }
    var sample = GradientSample(
      gradient: gradient, loss: answer.loss ?? .nan, skippedExamples: max(0, answer.skippedExamples ?? 0),
      validation: try answer.validation?.evaluation(by: model.program.path))
    sample.trainingExamples = answer.trainingExamples.flatMap { 1...NumberBounds.maxValue ~= $0 ? $0 : nil }
    sample.warnings = answer.warnings ?? []
    sample.weight = answer.weight
    sample.shareChecksums = answer.shares ?? []
    if let logits = answer.logits { labels?.fit(to: logits) }
    labels?.count(
      answer.classCounts.flatMap { ClassCounts(own: $0, public: answer.publicCounts) }, obstacle: answer.labelObstacle)
    labels?.complete(&sample)
    if let dataTask, let measured = answer.measured { check?.note(measured, of: dataTask, labels) }
    sample.dataReport = check?.report
    if run.isWeighted, sample.weight == nil, sample.trainingExamples == nil, previousStart == nil {
      sample.warnings.append(
        "it does not tell its number of training examples, so fedavg gives it the weight 1; see "
          + "Documentation/rules.md")
    }
    sample.epsilon = answer.isEpsilonUnknown == true ? Double.nan : answer.epsilon
    sample.ledgerEpsilon = answer.ledgerEpsilon
    // The program may be restarted while its node runs on.
    if sample.epsilon != nil { run.privacy?.start = .resumed }
    if run.common != nil, model.hasOwnOptimizer, let previousStart, previousStart != model.program.starts {
      sample.warnings.append(
        "its process was restarted, and a simulation saves no state, so its optimizer and local layers have begun "
          + "anew; \(executableName) launch would keep them")
    }
    previousStart = model.program.starts
    if draw == 0 { sample.resets = newResets(in: answer) }
    return sample
  }

  /// The resets since the previous answer. A restarted program counts from 0.
  private func newResets(in answer: Answer) -> Int {
    guard let resets = answer.resets, 0...NumberBounds.maxValue ~= resets else { return 0 }
    let start = model.program.starts
    defer { reported = (resets, start) }
    return max(0, resets - (start == reported.start ? reported.resets : 0))
  }
}

extension GradientSample {
  /// The sample for a step that is repeated: without what must be reported only once.
  var repeated: GradientSample {
    var sample = GradientSample(gradient: gradient, loss: loss)
    sample.trainingExamples = trainingExamples
    sample.weight = weight
    sample.classShares = classShares
    sample.dataReport = dataReport
    return sample
  }
}
