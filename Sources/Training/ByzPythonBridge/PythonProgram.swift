import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import ByzVectorStore
import Foundation

/// A user's Python program, in its own process. Documentation/internals.md#a-node-and-its-program has the protocol.
///
/// The process starts when it is needed, and restarts after it died. Results depend on each request alone.
final class PythonProgram: @unchecked Sendable {  // Safe: everything that changes is behind the lock.
  let source: ProgramSource
  let options: ProgramOptions
  private let lock = NSLock()
  private var running: Running?
  /// `options`, with the directories of the node for which the program works.
  private var placed: ProgramOptions
  private var startCount = 0
  /// Tasks that succeeded once. If the program dies at one of them, it is restarted. An exception would only occur
  /// again.
  private var succeeded: Set<PythonRequest.Task> = []

  private struct Running {
    let process: PythonProcess
    let seed: UInt64
    let description: PythonDescription
    /// The names that the process has got. They can be too many to send with each request.
    var names: DataNames?
    /// The settings that it has got, by worker. Those of servers are under nil.
    var settings: [Int?: ProgramSettings] = [:]
    /// Whether an error has ended the process. The other nodes of a simulation then need a new one.
    var hasFailed = false
  }

  var path: String { source.path }

  init(_ source: ProgramSource, _ options: ProgramOptions = ProgramOptions()) {
    self.source = source
    self.options = options
    placed = options
  }

  /// How many processes have been started so far.
  var starts: Int { lock.withLock { startCount } }

  /// Starts the program with this `seed`, and returns what it trains.
  func describe(seed: UInt64) throws -> PythonDescription {
    try lock.withLock { try retrying(hasSucceeded: false) { try start(seed: seed).description } }
  }

  /// Whether the program accepts requests with a `Descent`; false if it has not been started.
  var descends: Bool { lock.withLock { running?.process.descends ?? false } }

  /// Whether the program draws its batches as `byzsgd.train` does; false if it has not been started.
  var obeysPrivacy: Bool { lock.withLock { running?.process.protects ?? false } }

  /// Whether the program may have test data; true if it has not been started.
  var mayTest: Bool { lock.withLock { running?.process.tests ?? true } }

  /// Whether the program may have validation data; true if it has not been started.
  var mayValidate: Bool { lock.withLock { running?.process.validates ?? true } }

  /// Whether the process runs.
  var isRunning: Bool { lock.withLock { running?.process.isRunning ?? false } }

  /// Why the process failed; nil if it runs, or has ended without an error.
  var failure: PythonError? { lock.withLock { running?.process.failure } }

  /// Ends the process. It restarts when it is needed again.
  func stop() { lock.withLock { running = nil } }

  /// Ends a sandboxed program with a lasting working directory, which appears only then. It may still be writing there.
  func publishOutput() {
    lock.withLock {
      guard let process = running?.process, process.isSandboxed, placed.workspace?.output != nil else { return }
      let _: PythonAcknowledgement? = try? process.ask(["task": "end"], within: ChildProcess.saveTimeout)
      running = nil
    }
  }

  /// Sets these fields of the `Workspace`, if there is one, and ends a process that has others.
  func place(output: String? = nil, log: String? = nil, state: String?, threads: Int = 1) {
    var new = options
    new.workspace?.output = output
    new.workspace?.log = log
    new.workspace?.state = state
    new.workspace?.threads = threads
    if lock.withLock({ exchange(&placed, with: new) != new }) { stop() }
  }

  /// Sends `request` to the program, and returns its answer with the vector that it wrote.
  ///
  /// - Parameters:
  ///   - seed: the run's seed, from which the program makes its model.
  ///   - description: what the program must train.
  ///   - parameters: the model for the request, if it needs one.
  /// - Throws: an error in the program, after a few attempts if it died at a task that succeeded before.
  func perform<Answer: Decodable>(
    _ request: PythonRequest, seed: UInt64, training description: PythonDescription, at parameters: Vector? = nil
  ) throws -> (answer: Answer, vector: Vector) {
    try lock.withLock {
      // There is only one final model, so gradients show that the program works.
      let hasSucceeded = succeeded.contains(request.task == .finish ? .gradient : request.task)
      // Servers could provoke a lack of memory with a model, and learn about private examples from the delay. The run
      // does not need an evaluation, and its result must not wait for several.
      let mayExceedLimits = request.privacy == nil && (request.task == .gradient || request.limitMilliseconds == nil)
      return try retrying(hasSucceeded: hasSucceeded, afterLimits: mayExceedLimits) {
        let running = try start(seed: seed)
        if let difference = description.difference(from: running.description) {
          let advice =
            "all nodes need the same model, whatever their arguments and data; see "
            + "Documentation/wrong-site.md#programs-that-fail"
          throw PythonError(program: path, problem: "\(difference); \(advice)")
        }
        if request.descent != nil, !running.process.descends {
          throw PythonError(program: path, problem: "its parameters have other types than before its restart")
        }
        if request.privacy != nil, !running.process.protects {
          throw PythonError(program: path, problem: "training.privacy needs a program that calls byzsgd.train")
        }
        if request.task != .evaluate, request.settings?.balancesClasses == true, !running.process.protects {
          throw PythonError(
            program: path,
            problem: "training.balance needs a program that calls byzsgd.train, as does training.public_examples; "
              + "this one draws its own batches: leave the field out, and let it draw its classes equally often"
          )
        }
        var request = request
        if running.names != description.names { request.names = description.names }
        self.running?.names = description.names
        if let settings = request.settings,
          self.running?.settings.updateValue(settings, forKey: request.worker) == settings
        {
          request.settings = nil
        }
        let result: (Answer, Vector) = try ask(request, at: parameters, of: running)
        succeeded.insert(request.task)
        return result
      }
    }
  }

  private static let maxAttempts = 3

  /// Runs `body`. Repeats it in a new process if the program was killed, ran out of memory or time, or died at a task
  /// that succeeded before.
  ///
  /// - Parameter afterLimits: whether to repeat it for lack of memory or time.
  private func retrying<Result>(hasSucceeded: Bool, afterLimits: Bool = true, _ body: () throws -> Result) throws
    -> Result
  {
    func mayPass(_ error: PythonError) -> Bool {
      error.wasKilled || (error.hasDied && hasSucceeded) || (error.isOverLimit && afterLimits)
    }
    for _ in 1..<Self.maxAttempts {
      do { return try body() } catch let error as PythonError where mayPass(error) {
        running = nil
        ProgramEvent.restarting(cause: "\(error)").send()
      }
    }
    return try body()
  }

  private func ask<Answer: Decodable>(
    _ request: PythonRequest, at parameters: Vector?, of running: Running
  ) throws -> (Answer, Vector) {
    let vectors = try RequestVectors(parameters?.decoded, count: running.description.dimension, for: running.process)
    var request = request
    request.parameters = vectors.parameters
    request.result = vectors.result
    if let store = VectorStore.current?.settings, store.spillsVectors {
      request.scratch = running.process.isSandboxed ? placed.workspace?.state : store.directory
    }
    do {
      let files = vectors.files.map(\.path)
      let answer: Answer = try running.process.ask(request, attaching: files, within: request.limitMilliseconds)
      return (answer, try withExtendedLifetime(vectors) { try vectors.readResult() })
    } catch let error as PythonError where !error.continues {
      self.running?.hasFailed = true
      throw error
    }
  }

  private func start(seed: UInt64) throws -> Running {
    if let running, running.seed == seed, !running.hasFailed { return running }
    // The new process needs the working directory of the previous one.
    running = nil
    let (process, description) = try PythonProcess.start(source, placed, seed: seed)
    startCount += 1
    ProgramEvent.started.send()
    let started = Running(process: process, seed: seed, description: description)
    running = started
    return started
  }
}

extension PythonProgram: Hashable {
  static func == (left: PythonProgram, right: PythonProgram) -> Bool { left.source == right.source }

  func hash(into hasher: inout Hasher) { hasher.combine(path) }
}

/// What a program trains: its tensors and its loss.
struct PythonDescription: Hashable, Sendable {
  /// The trained tensors, then the statistics.
  var tensors: [ParameterShape]
  /// The number of tensors at the end that are statistics, such as running means.
  var statistics: Int
  var loss: String
  /// See ``Workload/hasOwnOptimizer``.
  var hasOwnOptimizer = false
  var loop = TrainingLoop.node
  /// The program compares these itself, since a topology also has names that only the data show.
  var names = DataNames()
  /// Nil if the model has no frozen tensors, or if an earlier release has described it.
  var frozen: FrozenSamples?

  var dimension: Int { tensors.dimension }
  var statisticTensors: ArraySlice<ParameterShape> { tensors.suffix(statistics) }

  /// Why the description is invalid, as the end of a sentence; nil if it is valid.
  var problem: String? { tensors.problem(statistics: statistics) }

  /// How another description differs, as a sentence about its program; nil if it does not.
  func difference(from other: PythonDescription) -> String? {
    if let (expected, found) = zip(tensors, other.tensors).first(where: { $0 != $1 }) {
      return "its tensor \(found.text) must be \(expected.text), as in the topology"
    }
    if tensors.count != other.tensors.count || statistics != other.statistics {
      return
        "it has \(other.tensors.count - other.statistics) trained tensors and \(other.statistics) statistics, and must "
        + "have \(tensors.count - statistics) and \(statistics), as in the topology"
    }
    if hasOwnOptimizer != other.hasOwnOptimizer {
      return "it must have \(hasOwnOptimizer ? "its own" : "no") optimizer, as in the topology"
    }
    if loop != other.loop {
      return "it must call \(loop.function), as in the topology"
    }
    if let theirs = other.frozen, let name = frozen?.difference(from: theirs, among: statisticTensors) {
      return "its frozen tensor \(name) has other values than model.frozen in the topology, which \(executableName) "
        + "describe writes for one seed and initial_model"
    }
    return loss == other.loss ? nil : "its loss is \(other.loss) and must be \(loss), as in the topology"
  }
}

extension PythonDescription: Decodable {
  private enum Key: String, CodingKey {
    case tensors, statistics, loss, hasOwnOptimizer = "moves", joins, names
  }

  /// Accepts invalid values, which `problem` reports.
  init(from decoder: any Decoder) throws {
    let fields = try decoder.container(keyedBy: Key.self)
    let trained = try fields.decode([DescribedTensor].self, forKey: .tensors).map(\.shape)
    let statistics = try fields.decode([DescribedTensor].self, forKey: .statistics).map(\.shape)
    self.init(
      tensors: trained + statistics, statistics: statistics.count, loss: try fields.decode(String.self, forKey: .loss),
      hasOwnOptimizer: try fields.decodeIfPresent(Bool.self, forKey: .hasOwnOptimizer) ?? false,
      loop: try fields.decodeIfPresent(Bool.self, forKey: .joins) == true ? .script : .node,
      names: try fields.decodeIfPresent(DataNames.self, forKey: .names) ?? DataNames())
  }
}

/// A tensor as a program describes it: `[name, [size, ...]]`.
private struct DescribedTensor: Decodable {
  let shape: ParameterShape

  init(from decoder: any Decoder) throws {
    var parts = try decoder.unkeyedContainer()
    shape = try ParameterShape(parts.decode(String.self), parts.decode([Int].self), fanIn: 1)
  }
}

extension ParameterShape {
  fileprivate var text: String { "\(name) \(shape)" }
}

/// The reason why a program returned no result.
struct PythonError: NodeError, CustomStringConvertible {
  let program: String
  /// An explanation, or Python's text of an exception.
  let problem: String
  var hasDied = false
  /// Whether the process got SIGKILL, which comes from a user or from a system without free memory.
  var wasKilled = false
  /// Whether the program has run out of memory, or of the time for a step. A new process may succeed.
  var isOverLimit = false
  /// Whether the program says that a new process would fail in the same way.
  var isFinal = false
  /// Whether the process goes on to serve other nodes.
  var continues = false

  var nodeStatus: Int32 { isFinal ? ExitStatus.unrecoverable : wasKilled ? ExitStatus.temporary : ExitStatus.failed }

  /// Fit for a terminal, although a hostile program may have written `problem`.
  var description: String {
    let lines = problem.split(separator: "\n", omittingEmptySubsequences: false)
    return "\(program): " + lines.map { String($0).sanitized(atMost: .max) }.joined(separator: "\n")
  }
}
