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
  var threads: Int?
  var worker, workers, batch, step, draw, localSteps: Int?
  /// The run's batch and local steps, which are larger if the worker has the field `work`.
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
  /// True if the program should count its classes, so that they can be adjusted.
  var countsClasses: Bool?
  /// The numbers of a `LabelAdjustment`, if there is one.
  var classWeights: [Double]?
  var logitOffsets: [Float]?
  /// The run's public examples: how many to draw, or the absolute path of their file.
  var publicCount: Int?
  var publicPath: String?
  /// For equal work: the number of examples within which a Flower app repeats its training, and how often at most.
  var examplesPerRound, maxTrainCalls: Int?
  /// True if the work serves only a site's evaluation. A script must then not replace the files of the federated run.
  var staysAtSite: Bool?
  /// The node's data directory, or the file or directory of a model.
  var path: String?
  /// How to divide a common data set, with the parameter of that method.
  var partition: String?
  var partitionValue: Double?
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
