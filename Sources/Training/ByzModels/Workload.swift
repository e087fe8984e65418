// ByzModels defines what a run trains. A `Workload` is a model with its data. It gives each worker a `GradientSource`,
// and each server an `Evaluator`. The protocol sees a model only as one vector of parameters.
//
// `NeuralNetwork` is the workload of the built-in networks, `AnalyticProblem` that of problems with a formula for their
// gradients, and `SwiftModel` that of a user's `TrainableModel`. ByzPythonBridge adds models in Python.
//
// Mini-batches do not depend on earlier ones. So a worker that restarts or skips steps computes the same gradients,
// unless they are private, and simulations are repeatable. `DataPartition` is deterministic, too, so each worker finds
// its share of the examples without communication.

import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// The model that a run trains, with its data.
///
/// To add a kind of model, conform to `WorkloadKind` and add the type to `Workloads.kinds`.
package protocol Workload: Hashable, Sendable {
  /// The parameter tensors, in the order of the flat vector.
  var tensors: [ParameterShape] { get }

  /// The number of statistics, such as running means, at the end of the vector. Workers send their values in place of
  /// gradients, and servers take the coordinate-wise median.
  var statistics: Int { get }

  /// Whether the model's output depends on any statistic. Otherwise, they only serve to compare models.
  var usesStatistics: Bool { get }

  /// Whether the workload has its own optimizer. It then returns a pseudo-gradient, the initial minus the final
  /// parameters, and the topology's learning rate, clipping and weight decay do not apply.
  var hasOwnOptimizer: Bool { get }

  /// Whether the node or the user's program drives a worker's training loop.
  var loop: TrainingLoop { get }

  /// Whether a user's program computes in a process of its own. It then needs consent, and keeps a state.
  var hasProcess: Bool { get }

  /// Whether the program brings its own server, as a Flower app does. It then declares its number of rounds, and it
  /// decides what a worker does in a round. Only workers evaluate, and they do so in each round.
  var hasOwnRounds: Bool { get }

  /// The columns and classes, as far as they are known.
  var names: DataNames { get }

  /// The same workload with other names, if it keeps any.
  func named(_ names: DataNames) -> Self

  /// How the workers divide a data set.
  var partition: DataPartition { get }

  /// Whether the names and shapes of the tensors are known.
  var isDescribed: Bool { get }

  /// Returns the workload with its tensors described. Only this function may run a program to discover them.
  func described(seed: UInt64) throws -> Self

  /// Ends the workload's processes. They restart when they are needed again.
  func release()

  /// The initial parameters theta_0 of every honest node.
  func initialParameters(seed: UInt64) throws -> Vector

  /// The source of a worker's gradients. It must be used on one thread.
  ///
  /// - Parameters:
  ///   - worker: the worker's index, from 0.
  ///   - run: the run's settings.
  /// - Throws: an error in the data or in the library that computes gradients.
  func gradientSource(of worker: Int, in run: WorkloadRun) throws -> any GradientSource

  /// The number of a worker's training examples by class, or in total if classes are unknown. Nil if shares are equal,
  /// or unknown before training.
  ///
  /// - Throws: an error in the data.
  func examples(of worker: Int, in run: WorkloadRun) throws -> [Int]?

  /// Why `poison` cannot be applied to the examples, as a phrase that follows the fault's name. Nil if it can, or if
  /// only the user's program can tell.
  func violation(of poison: Poison) -> String?

  /// The evaluator of models, on a test set or by a formula.
  func evaluator(in run: WorkloadRun) throws -> any Evaluator

  /// The data files that are missing on this host, as sentences that begin with the topology field.
  ///
  /// - Parameters:
  ///   - trainingPaths: the data directories of this host's workers; nil for the workload's own.
  ///   - testPaths: the data directories of its servers.
  func missingFiles(trainingPaths: Set<String?>, testPaths: Set<String?>) -> [String]

  /// The settings on which all nodes must agree, one per line.
  var digestInput: [String] { get }

  /// The values of a topology's sections `model` and `data`.
  var yaml: (model: String, data: String?) { get }
}

extension Workload {
  /// The number d of parameters.
  package var dimension: Int { tensors.dimension }

  /// The trainable tensors, which excludes the statistics.
  package var trainedTensors: [ParameterShape] {
    var rest = dimension - statistics
    return tensors.prefix { tensor in
      rest -= tensor.count
      return rest >= 0
    }
  }

  /// The size of the trainable part as text, for example `5 parameters in 2 tensors`.
  package var trainedText: String {
    let count = trainedTensors.count
    return "\(dimension - statistics) parameters in \(count) tensor\(count == 1 ? "" : "s")"
  }

  /// 0 by default.
  package var statistics: Int { 0 }

  /// False by default.
  package var usesStatistics: Bool { false }

  /// False by default.
  package var hasOwnOptimizer: Bool { false }

  /// The node by default.
  package var loop: TrainingLoop { .node }

  /// False by default.
  package var hasProcess: Bool { false }

  /// False by default.
  package var hasOwnRounds: Bool { false }

  /// None by default.
  package var names: DataNames { DataNames() }

  /// By default, a workload keeps no names.
  package func named(_ names: DataNames) -> Self { self }

  /// The same workload with the columns and classes with which `previous` was trained, if it has any.
  package func keepingNames(of previous: any Workload) -> Self {
    previous.names == DataNames() ? self : named(previous.names)
  }

  /// Equal shares by default.
  package var partition: DataPartition { .equal }

  /// True by default.
  package var isDescribed: Bool { true }

  /// By default, the tensors are known.
  package func described(seed: UInt64) -> Self { self }

  /// By default, there are no processes.
  package func release() {}

  /// By default, all workers have equal shares.
  package func examples(of worker: Int, in run: WorkloadRun) throws -> [Int]? { nil }

  /// By default, label flipping is the only supported poison.
  package func violation(of poison: Poison) -> String? {
    poison != .flippedLabels ? "needs a classifier with examples: use model.architecture or model.python" : nil
  }

  /// By default, uniform in ±1 / sqrt(fan-in), with the same bits on every platform.
  package func initialParameters(seed: UInt64) -> Vector { tensors.initialParameters(seed: seed) }

  /// Empty by default.
  package func missingFiles(trainingPaths: Set<String?>, testPaths: Set<String?>) -> [String] { [] }
}

/// The settings of a run that a workload needs.
package struct WorkloadRun: Sendable {
  /// The seed of all random numbers in the run.
  package let seed: UInt64
  /// The number of shares into which the examples are partitioned: the highest worker index plus one. If ids have gaps,
  /// the shares of the missing workers stay unused, so that the others keep theirs.
  package let workers: Int
  /// The number of examples in a mini-batch.
  package let batch: Int
  /// The absolute path of the node's own data directory; nil for the workload's.
  package let dataPath: String?
  /// The number of optimizer steps for each requested gradient, if the workload has its own optimizer.
  package let localSteps: Int
  /// The number of gradients that a worker requests in the whole run.
  package let steps: Int
  /// The number of threads for the user's program.
  package let threads: Int
  /// The directory in which the user's program keeps a worker's secret and state; nil outside of real workers.
  package let state: StateDirectory?
  /// Examples that the workers of this process share. Nil for a single worker, which loads only its own share.
  package let common: CommonExamples?
  /// When a worker evaluates the global model on its own data; nil for never.
  package var validation: ValidationSchedule?
  /// The first gradient with which a worker measures its misfit (`DataCheck`). It is nil if sites compare no data, and
  /// beyond the run if they compare only sizes.
  package var misfitGradient: Int?
  /// Whether a worker's `DataReport` has the sizes of its inputs.
  package var disclosesSizes = true
  /// The section `training` of the topology.
  package var training = TrainingParameters()
  /// Whether the rule needs the worker's weight.
  package var isWeighted = false
  /// Whether the worker gets all examples of its directory, whatever the partition is. Only for attackers.
  package var usesAllExamples = false
  /// The attack whose success an evaluator measures; nil for none.
  package var targetedPoison: Poison?
  /// Whether a user's program draws batches and noise from `seed`, which all nodes know. Only for simulations.
  package var isReproducible = false
  /// The worker's differential privacy settings; nil without privacy.
  package var privacy: PrivateRun?
  /// Whether gradients are used only for a site's evaluation, and never sent. If so, a ledger's limit does not apply.
  package var staysAtSite = false
  /// Whether this is a trial before a stopped run continues. A program then skips the checks that only new runs get.
  package var precedesResumption = false
  /// How long a program may take for a step before it is restarted; nil for no limit.
  package var stepLimitMilliseconds: Int?
  /// Where a worker's Flower app writes its results; nil to discard them.
  package var output: Output?

  package struct Output: Sendable {
    /// The absolute path of the directory for the app's files.
    package let directory: String
    /// The absolute path of the file for what it prints; nil for standard error.
    package let log: String?

    package init(directory: String, log: String? = nil) {
      self.directory = directory
      self.log = log
    }
  }

  /// A directory for state that a worker's program restores after a restart, such as the optimizer's.
  package struct StateDirectory: Sendable {
    /// An absolute path.
    package let path: String
    /// The number of gradients between two writes; 0 for never.
    package let every: Int

    /// The directory at `path`, in which the state is saved after every `every` gradients.
    package init(path: String, every: Int) {
      self.path = path
      self.every = every
    }
  }

  /// The settings of one node's run.
  package init(
    seed: UInt64, workers: Int, batch: Int, dataPath: String? = nil, localSteps: Int = 1, steps: Int = 1,
    threads: Int = 1, state: StateDirectory? = nil, common: CommonExamples? = nil
  ) {
    self.seed = seed
    self.workers = workers
    self.batch = batch
    self.dataPath = dataPath
    self.localSteps = localSteps
    self.steps = steps
    self.threads = threads
    self.state = state
    self.common = common
  }
}

/// The result of a worker's mini-batch.
package struct GradientSample: Sendable {
  /// The gradient of the mean loss over the batch, of length d, before clipping and weight decay.
  package let gradient: Vector
  /// The mean loss over the batch, at the same parameters.
  package let loss: Double
  /// The number of the worker's own training examples; nil if that is unknown or private.
  package var trainingExamples: Int?
  /// The worker's weight for `fedavg`; nil for `trainingExamples`, or 1 without them.
  package var weight: Double?
  /// The number of the worker's examples that were skipped so far because they cannot be used.
  package let skippedExamples: Int
  /// Whether the worker's own training loop has ended early (`TrainingLoop.mayEndEarly`). The gradient is then NaN.
  package let hasLeft: Bool
  /// The quality of the global model on the worker's own validation data, if it was measured.
  package var validation: Evaluation?
  /// The shares of the worker's classes, if it adjusts its labels to the servers' reference.
  package var classShares: ClassShares?
  /// Whether the worker adjusts its labels; nil unless the run has `Balance.adjusted`.
  package var labelStatus: LabelStatus?
  /// What the worker has measured on its data so far, if sites compare them.
  package var dataReport: DataReport?
  /// Checksums of the rows that the user's program has taken from common data sets.
  package var shareChecksums: [Int] = []
  /// How often the user's program has reset its optimizer since the previous sample.
  package var resets = 0
  /// New warnings from the user's program.
  package var warnings: [String] = []
  /// The privacy budget that the worker has spent on the run so far; nil if unchanged, and NaN if unknown.
  package var epsilon: Double?
  /// What all runs in the site's ledger have spent; nil if `epsilon` is.
  package var ledgerEpsilon: Double?

  /// A gradient with its loss.
  package init(
    gradient: Vector, loss: Double, skippedExamples: Int = 0, hasLeft: Bool = false, validation: Evaluation? = nil
  ) {
    self.validation = validation
    self.gradient = gradient
    self.loss = loss
    self.skippedExamples = skippedExamples
    self.hasLeft = hasLeft
  }

  /// The answer to a machine's request for this gradient.
  package func events(step: Int, draw: Int) -> [Event] {
    let weight = Float(weight ?? Double(trainingExamples ?? 1))
    let shares = draw == 0 ? classShares.map(Event.classShares) : nil
    let report = draw == 0 ? dataReport.map(Event.measured) : nil
    let size = draw == 0 ? trainingExamples.map(Event.examples) : nil
    let result = Event.gradient(step: step, draw: draw, gradient, loss: loss, weight: weight)
    return [shares, report, size, result].compactMap(\.self)
  }
}

/// Computes a worker's stochastic gradients.
///
/// A source belongs to one worker of one run. Its mini-batches depend on (step, draw) and on `labels` alone. So a
/// worker that restarts or skips steps computes the same gradients, and simulations are repeatable. Only private
/// gradients never repeat.
package protocol GradientSource {
  /// The gradient at `parameters` on one mini-batch.
  ///
  /// - Parameters:
  ///   - parameters: a vector of d elements, like the gradient.
  ///   - step: the step of the protocol, from 0.
  ///   - draw: 0 for the worker's own batch of this step. Greater numbers select independent batches, with which an
  ///     attacker estimates honest gradients.
  ///   - poison: how an attacker changes the examples; nil for no change. It must pass `Workload.violation(of:)`.
  ///   - work: how much to compute; nil for the run's batch and local steps.
  /// - Returns: the gradient and the loss. Both can be infinite or NaN.
  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample

  /// Delivers the final model. A program with its own training loop ends that loop with this model.
  ///
  /// - Returns: the quality of that model on the worker's own validation data, if it was measured.
  func finish(with parameters: Vector) throws -> Evaluation?

  /// Waits for the program to exit after it has received the final model or left the run. It may still be evaluating
  /// and saving its model.
  ///
  /// - Parameter isCancelled: whether to return early. Polled about fifty times per second.
  /// - Throws: if the program failed.
  func awaitEnd(unless isCancelled: () -> Bool) throws

  /// Warnings from the user's program since its last gradient. The list is complete after `awaitEnd`.
  var finalWarnings: [String] { get }

  /// Adjusts the labels of later gradients; nil if this source never does.
  var labels: LabelAdjuster? { get }
}

extension GradientSource {
  /// By default, there are no validation data.
  package func finish(with parameters: Vector) -> Evaluation? { nil }

  /// By default, there is no such program.
  package func awaitEnd(unless isCancelled: () -> Bool) {}

  /// By default, there are none.
  package var finalWarnings: [String] { [] }

  /// Nil by default.
  package var labels: LabelAdjuster? { nil }

  /// The gradient at `parameters` on one mini-batch, without poison.
  package func gradient(at parameters: Vector, step: Int, draw: Int) throws -> GradientSample {
    try gradient(at: parameters, step: step, draw: draw, poison: nil, work: nil)
  }
}

/// The settings of a worker's local steps in one step of the protocol.
package struct Descent: Encodable, Equatable {
  /// The local learning rate.
  package let rate: Double
  /// The weight decay.
  package let decay: Double
  /// The norm to which each gradient is clipped; nil for none.
  package let clip: Double?

  package init(rate: Double, decay: Double, clip: Double?) {
    self.rate = rate
    self.decay = decay
    self.clip = clip
  }
}

/// A gradient source that can run all local steps itself, which saves copying a model and a gradient for each one.
package protocol DescendingSource: GradientSource {
  /// The mean of the clipped gradients over the local steps; nil if the caller must run these steps. The other
  /// parameters are as for `gradient`.
  ///
  /// - Parameter localSteps: the run's local steps, which `work` may reduce.
  func meanGradient(
    at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?, localSteps: Int,
    along descent: Descent
  ) throws -> GradientSample?
}

/// Evaluates models, each time on a whole test set or by a formula.
package protocol Evaluator {
  /// Evaluates the model with these `parameters`, a vector of length d.
  func evaluate(_ parameters: Vector) throws -> Evaluation
}
