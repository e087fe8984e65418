import ByzModels

/// A request to a program. The result depends on it and the seed alone.
struct PythonRequest: Encodable {
  enum Task: String, Encodable {
    /// Write the initial parameters.
    case start
    /// Find the names in the data of all nodes, and warn of data that do not suit the run.
    case survey
    case gradient
    /// Take the model after the last step, validate it, and end the training loop if there is one.
    case finish
    case evaluate
    /// Save a model in a directory, in its library's format.
    case save
    /// Write the tensors that an exported file needs beside the common ones.
    case add
    /// Check that all tensors of an exported file fit the module.
    case check
  }

  var task: Task
  /// Those of the node, unless the process has them already.
  var settings: ProgramSettings?
  var worker, batch, step, draw, localSteps: Int?
  /// The run's local steps, which are more if the worker has the field `work`.
  var fullLocalSteps: Int?
  /// `WorkSize.targetExamples`.
  var targetExamples: Int?
  /// Set if the program has no optimizer, and must take `localSteps` steps itself.
  var descent: Descent?
  /// How to change the examples of a gradient, or the attack whose success an evaluation measures.
  var poison: PythonPoison?
  /// Whether to measure the model on the worker's validation data first.
  var validates: Bool?
  /// Whether to write the worker's state after this gradient.
  var savesState: Bool?
  var privacy: PrivateRun?
  /// The numbers of a `LabelAdjustment`, if there is one.
  var classWeights: [Double]?
  var logitOffsets: [Float]?
  /// Whether the answer should have the logits of the first batches, to which the node fits those offsets.
  var needsLogits: Bool?
  /// What to measure on the training data first.
  var dataCheck: DataCheck.Task?
  /// The directory of a worker's state, and the file or directory of a model.
  var state, path: String?
  /// The time after which the node kills the program, unless it has answered.
  var limitMilliseconds: Int?
  /// Where the model and the result are.
  var parameters, result: Location?
  /// Where the program should keep its initial model, if memory is short.
  var scratch: String?
  /// The run's names, if the process does not know them yet.
  var names: DataNames?
  /// True if only the script's length is wanted, and `steps` is not that of a run.
  var measuresLength: Bool?
  /// The data directories for a survey.
  var workerData: [WorkerData]?
  var serverData: [String]?

  struct WorkerData: Encodable {
    let index: Int
    let path: String
  }

  enum Location: Encodable {
    /// In the shared memory, in bytes.
    case offset(Int)
    /// In a `VectorFile`, whose descriptor comes with the request.
    case attached

    func encode(to encoder: any Encoder) throws {
      switch self {
      case .offset(let offset): try offset.encode(to: encoder)
      case .attached: try "attached".encode(to: encoder)
      }
    }
  }
}
