import ArgumentParser
import ByzCommandLine
import ByzFields
import ByzLaunch
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzPython
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

struct EvaluateCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "evaluate", abstract: "Evaluate a trained model on test or validation data.",
    discussion: """
      Evaluates the model of a run, or an exported file, and prints its hash. For a Python model, pass the program, \
      since code is never executed just because a run directory names it:

        byzsgd evaluate runs/first model.py
        byzsgd evaluate model.safetensors model.py --data patients

      The second form also works at a site that did not take part. Add --sandbox if others wrote the program.

      A whole run is evaluated on the test data. One site's run, one node's model and an exported Python model are \
      evaluated on the validation data. If only one kind of data exists, it is used.

      Exit status: 0 if the model was evaluated; 1 or 64 after an error. With --require, as for byzsgd verdict.
      """)

  @Argument(help: "The run directory, or a file that export wrote.", completion: .file())
  var model: String

  @Argument(
    help: "The program of a Python model. For an exported file, you can pass the topology instead.",
    completion: .file(extensions: ["py", "yaml", "yml"]))
  var program: String?

  @Option(help: "The data directory. Default: the one that the run used.", completion: .directory)
  var data: String?

  enum DataKind: EnumerableFlag {
    case test, validation
  }

  @Flag(help: "Evaluate only on this kind of data.")
  var kind: DataKind?

  @Flag(help: "Print the result and its verdict as JSON.")
  var json = false

  @OptionGroup var needs: RequirementOption
  @OptionGroup var choice: ModelChoice
  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 {
    try require(data.map(isDirectory) != false, "--data: there is no directory \(data ?? "")")
    return try isFile ? evaluateFile() : evaluateRun()
  }

  private var isFile: Bool { access(model, F_OK) == 0 ? !isDirectory(model) : model.hasSuffix(".safetensors") }

  /// - Parameter path: the topology, or the program if there is none.
  func admission(at path: String, run: RunDirectory? = nil) throws -> Admission {
    var admission = try Admission(path, code.sandbox, run: run)
    admission.namedPaths = [data, isFile ? model : nil].compactMap { $0.map(RunDirectory.absolute) }
    return admission
  }

  /// `topology` with the directory of `--data` for all nodes.
  func withNamedData(_ topology: Topology) -> Topology {
    guard let path = data.map(RunDirectory.absolute) else { return topology }
    return topology.with {
      for node in topology.quorums.nodeIDs { $0.nodes[node]?.dataPath = path }
      guard var model = topology.model.python else { return }
      model.dataPath = path
      $0.model = model
    }
  }

  /// The data directories that `measure` may read.
  func programData(in topology: Topology, ofSite site: String?) throws -> [String] {
    if let own = try choice.trustedNodes(ofSite: site, in: topology) { return topology.programData(of: own) }
    // A topology whose nodes all name their own data need not have a common directory.
    let common = topology.nodes.values.contains { $0.dataPath == nil } ? topology.commonDataPath : nil
    return topology.programData(of: [topology.quorums.workerIDs[0]]) + [common].compactMap(\.self)
  }

  private func evaluateRun() throws -> Int32 {
    let directory = RunDirectory(path: RunDirectory.absolute(model))
    var topology = try withNamedData(checkingUsage { try directory.readTopology() })
    let found = try choice.model(in: directory, of: topology)
    try require(code.files.isEmpty, "--code: name the program after the run directory instead")
    if topology.model.python != nil || program != nil {
      let data = try programData(in: topology, ofSite: directory.site)
      let admission = try admission(at: directory.topology, run: directory)
      topology = topology.computing(with: try found.program(at: program, in: topology, reading: data, admission))
    }
    let isOwn = directory.site != nil || choice.node != nil
    var result = try measure(found.parameters, in: topology, at: isOwn ? directory : nil)
    let saved = result.worker.map { directory.finalResults(of: $0, in: topology) }
    if saved?.namedData == data.map(RunDirectory.absolute) { result.alone = saved?.alone }
    result.lacksLocalLayers = topology.hasLocalLayers && result.worker.map(directory.hasSavedState) != true
    let hash = topology.hash(ofModel: found.parameters)
    let details = "\(found.origin)\nmodel hash: \(hash)\n"
    return try report(result, in: topology, step: found.step, details: details, hash: hash)
  }

  private func evaluateFile() throws -> Int32 {
    let (file, parameters, topology) = try readFile()
    var result = try measure(parameters, in: topology, at: nil)
    result.lacksLocalLayers = topology.hasLocalLayers && file.lacksLocalTensors
    return try report(
      result, in: topology, step: nil, details: file.text(), hash: file.modelHash(),
      hashOfAllTensors: file.hashOfAllTensors())
  }

  /// The result on the first kind of data that gives one.
  ///
  /// - Parameter site: the directory of `launch --site`, whose nodes say where the data are.
  private func measure(_ parameters: Vector, in topology: Topology, at site: RunDirectory?) throws -> Measurement {
    try require(data == nil || !(topology.model is AnalyticProblem), "--data: this model needs no data")
    let own = try choice.trustedNodes(ofSite: site?.site, in: topology)
    let server = own?.first { $0.role == .server }
    let worker = (own ?? topology.quorums.workerIDs).first { $0.role == .worker }
    func tested() throws -> Measurement? {
      guard kind != .validation, let result = try test(parameters, at: server ?? own?.first, in: topology) else {
        return nil
      }
      return Measurement(result: result, data: result.sample.map { "\($0.examples) test examples" })
    }
    func validated() throws -> Measurement? {
      guard kind != .test, let worker, let result = try validate(parameters, at: worker, in: topology, site) else {
        return nil
      }
      let examples = result.sample.map { "\($0.examples) validation examples" } ?? "validation data"
      if own == nil { return Measurement(result: result, data: examples) }
      return Measurement(result: result, data: "\(examples) of \(worker)", worker: worker)
    }
    // A site asks how good the model is on its own data.
    let result =
      try own != nil || (isFile && topology.model.python != nil) ? validated() ?? tested() : tested() ?? validated()
    return try unwrap(
      result,
      "there are no \(kind.map { "\($0)" } ?? "test or validation") data, or they give no finite result. "
        + "A program passes test= or validate= to byzsgd.train or byzsgd.join; "
        + "a built-in data set has data.validation")
  }

  private func test(_ parameters: Vector, at node: NodeID?, in topology: Topology) throws -> Evaluation? {
    var run = WorkloadRun(
      seed: topology.seed, workers: topology.quorums.workers.indexLimit, batch: topology.training.batch,
      dataPath: data.map(RunDirectory.absolute) ?? node.flatMap { topology.nodes[$0]?.dataPath })
    run.staysAtSite = true
    run.targetedPoison = topology.targetedPoison
    let evaluator = try checkingUsage { try topology.model(of: node).evaluator(in: run) }
    let result = try evaluator.evaluate(parameters)
    return result.isEmpty ? nil : result
  }

  private func validate(
    _ parameters: Vector, at worker: NodeID, in topology: Topology, _ site: RunDirectory?
  ) throws -> Evaluation? {
    // The state has the worker's local layers.
    let state = try topology.model.python == nil ? nil : site?.makeProgramState(of: worker, isKept: true)
    let source = try checkingUsage {
      try GradientPlan.source(of: worker, in: topology, keepingIn: state, staysAtSite: true)
    }
    do {
      return try source.finish(with: parameters)
    } catch  where topology.model.loop.outlivesTraining {
      throw Failure(
        description: "\(error.inWords)\nA script validates at its first step. If you have no training data, let your "
          + "validation data stand in for them, or pass --test to use the script's test=")
    }
  }
}
