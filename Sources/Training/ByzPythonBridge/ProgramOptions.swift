import ByzProtocol
import ByzSchema
import ByzText

/// How a Python program is started: the fields `arguments`, `processes` and `step_limit_ms` of a model or of a node.
package struct ProgramOptions: Hashable, Sendable {
  /// The command-line arguments, which follow the program's path.
  package var arguments: [String] = []
  /// The number of ranks under torchrun, at least 1; nil if it is not stated.
  package var processes: Int?
  /// How long a step may take before the program is restarted; nil for no limit.
  package var stepLimitMilliseconds: Int?
  /// The absolute path of an exported file, from which the program takes its frozen and local tensors.
  package var initialModel: String?
  /// For a Flower app: the fields that become further arguments.
  package var settings: [FlowerSettings] = []
  /// Nil for the user's own script, which runs in the current directory.
  package var workspace: Workspace?

  package static let processCounts = 1...1024
  /// In milliseconds. A smaller number was probably meant as seconds.
  package static let stepLimits = 1_000...1_000_000_000

  package init(arguments: [String] = [], processes: Int? = nil, initialModel: String? = nil) {
    self.initialModel = initialModel
    self.arguments = arguments
    self.processes = processes
  }

  /// The same options without `processes` and the time limit, which each host of a consortium chooses for itself.
  package var withoutChoicesOfHosts: ProgramOptions {
    var options = self
    options.processes = nil
    options.stepLimitMilliseconds = nil
    return options
  }

  /// The arguments with those for `settings`.
  package var allArguments: [String] { settings.flatMap(\.arguments) + arguments }
}

/// Where a Flower app or a sealed program runs. `workspace.py` makes its working directory.
package struct Workspace: Encodable, Hashable, Sendable {
  /// The absolute path of the directory whose entries appear there; nil if this node has no data.
  package let data: String?
  /// The largest size of the program's copy.
  let maxMegabytes: Int
  /// Nil unless the program is a Flower app.
  let app: FlowerContext?
  let isSealed = Confinement.current != nil
  /// The working directory; nil for one that is thrown away.
  package var output: String?
  /// The file for what an app prints; nil for standard error.
  var log: String?
  /// The directory for the worker's state, or for an export.
  var state: String?
  /// The number of threads for an app's libraries, which read that when they are loaded.
  var threads = 1

  package init(data: String?, maxMegabytes: Int, app: FlowerContext?) {
    // A process that belongs to no node gets the data of any node here.
    let readable = Confinement.current?.data
    self.data = data.flatMap { readable?.contains($0) == false ? readable?.first : $0 }
    self.maxMegabytes = maxMegabytes
    self.app = app
  }

  package var writable: [String] { [output, log, state].compactMap(\.self) }
}

/// What a process of a Flower app must know of the run before it can describe its model.
package struct FlowerContext: Encodable, Hashable, Sendable {
  let server, client: FlowerScript?
  /// The number of workers, and the index of the one whose client the process makes.
  let workers, worker: Int
  /// See `Topology.getsPartitionKeys(_:)`.
  let getsPartitionKeys: Bool
  /// Decides, with the seed, what the client draws while it is loaded. All servers must draw the same initial model.
  let randomStream: Int
  /// The optimizer at the servers, which replaces that of FedAvgM, FedAdam or FedYogi. The momentum is nil without one.
  let serverMomentum: Momentum?
  let serverLearningRate: Double
  /// The name of the aggregation rule.
  let rule: String

  package init(
    scripts: FlowerScripts?, workers: Int, worker: Int, getsPartitionKeys: Bool, randomStream: Int,
    training: TrainingParameters, rule: String
  ) {
    server = scripts?.server
    client = scripts?.client
    self.workers = workers
    self.worker = worker
    self.getsPartitionKeys = getsPartitionKeys
    self.randomStream = randomStream
    serverMomentum = training.momentum?.location == .server ? training.momentum : nil
    serverLearningRate = training.learningRate.initial
    self.rule = rule
  }
}

extension Form<[String]> {
  /// Command-line arguments. Numbers keep their spelling.
  package static var arguments: Form {
    var argument = Form<String>.text { $0.text() }.checked { text, field in
      if text.unicodeScalars.contains("\0") { field.report("an argument cannot contain the character NUL") }
    }
    argument.schema = .either(.anyText, .number(in: .finite))
    return .list(of: argument, "an argument, in quotes if it is empty or null").omitting([])
  }
}
