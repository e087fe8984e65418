import ByzNumerics
import Foundation

/// A model with its data, which ByzSGD can train.
///
/// You load the examples, and compute gradients and metrics. ByzSGD holds the parameters, samples the mini-batches, and
/// applies the topology's learning rate, momentum, clipping and weight decay.
///
/// Parameters and gradients are flat arrays of the same length d. They contain the elements of all ``tensors`` in that
/// order, each tensor in row-major order.
///
/// A simulation may call the methods on several threads at once. It is repeatable if their results depend only on their
/// arguments.
public protocol TrainableModel: Sendable {
  /// One training or test example. If the data do not fit into memory, use a reference to one, such as a file name.
  associatedtype Example

  /// The name by which a topology selects this model, as in `model: {swift: houses}`.
  var name: String { get }

  /// A number from 1, which you raise whenever a change of your code changes what the parameters mean.
  ///
  /// Nodes train together, and resume a run, only if their names, versions and tensors are equal. They cannot compare
  /// compiled code.
  var version: Int { get }

  /// The trainable tensors. There must be at least one, and their names must be unique.
  var tensors: [ParameterShape] { get }

  /// Returns the d finite parameters with which the training starts.
  ///
  /// - Parameter seed: The topology's seed. Equal seeds must give equal bits on all servers.
  /// - Throws: Any error. The node then fails, and reports it.
  func initialParameters(seed: UInt64) throws -> [Float]

  /// Loads a worker's training examples, at least one. A worker calls this once, when it starts.
  ///
  /// - Throws: Any error. The worker then fails, and reports it.
  func trainingExamples(for worker: Worker) throws -> [Example]

  /// Loads the examples on which a server evaluates its model. Without examples, the server evaluates nothing.
  ///
  /// - Parameter directory: The server's own `data` in the topology, or else `data.path`.
  /// - Throws: Any error, which the server reports.
  func testExamples(in directory: URL) throws -> [Example]

  /// Returns the mean loss over `batch` at the d `parameters`, and its gradient.
  ///
  /// A worker skips a gradient that is infinite or NaN, and the run's summary counts these steps. Return one for
  /// unusable `parameters`, and do not throw or trap: attackers influence them, and could then end the worker.
  ///
  /// - Throws: Any error. The worker then fails, and reports it. So it does if the gradient does not have d elements.
  func gradient(at parameters: [Float], for batch: Batch<Example>) throws -> Gradient

  /// Measures the quality of the d `parameters` on `examples`, of which there is at least one.
  ///
  /// - Throws: Any error, which the server reports.
  func evaluate(_ parameters: [Float], on examples: [Example]) throws -> Evaluation
}

extension TrainableModel {
  /// By default, each element is uniformly random within ±1 / sqrt(`fanIn`) of its tensor, as in PyTorch's `nn.Linear`.
  public func initialParameters(seed: UInt64) -> [Float] { tensors.initialParameters(seed: seed).elements }
}

/// The worker for which a model loads training examples.
public struct Worker: Sendable {
  /// The number in the worker's id, such as 3 for `worker-3`.
  public let index: Int
  /// The highest index in the run plus one. To divide a common data set, make this many shares.
  public let count: Int
  /// The worker's own `data` in the topology, or else `data.path`.
  public let directory: URL

  /// Creates a worker, for a test of your model.
  public init(index: Int, count: Int, directory: URL) {
    self.index = index
    self.count = count
    self.directory = directory
  }
}

/// A mini-batch of one worker.
public struct Batch<Example> {
  /// Up to `training.batch` examples, and at least one. They are sampled with replacement, and uniformly unless a
  /// classifier's labels are balanced.
  public let examples: [Example]
  /// A seed for random choices such as dropout. It differs between batches, and follows from the topology's seed, so
  /// it is not secret.
  public let seed: UInt64
  /// For a ``TrainableClassifier`` whose labels are adjusted: what the cross-entropy must add to the logit of each
  /// class. Otherwise it is empty. You need it only if you write the classifier's `gradient(at:for:)` yourself.
  public let logitOffsets: [Float]

  /// Creates a batch, for a test of your model.
  public init(examples: [Example], seed: UInt64 = 0, logitOffsets: [Float] = []) {
    self.logitOffsets = logitOffsets
    self.examples = examples
    self.seed = seed
  }
}

extension Batch: Sendable where Example: Sendable {}

/// The gradient of the mean loss over a mini-batch.
public struct Gradient: Sendable {
  /// One partial derivative for each parameter, in the parameters' order.
  public let values: [Float]
  /// The mean loss over the batch, at the same parameters.
  public let loss: Double

  /// Creates a gradient from its d `values`, before any clipping or weight decay.
  public init(_ values: [Float], loss: Double) {
    self.values = values
    self.loss = loss
  }
}
