import ByzHistory
import ArgumentParser
import ByzModels
import ByzOperations
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension ModelMeasurement.DataKind: EnumerableFlag {}

struct EvaluateCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "evaluate", abstract: "Evaluate a trained model on test or validation data.",
    discussion: """
      Evaluates the model of a run, or an exported file, and prints its hash. For a Python model, pass the program, \
      since code is never executed just because a run directory names it:

        \(executableName) evaluate runs/first model.py
        \(executableName) evaluate model.safetensors model.py --data patients

      The second form also works at a site that did not take part. Add --sandbox if others wrote the program.

      A whole run is evaluated on the test data. One site's run, one node's model and an exported Python model are \
      evaluated on the validation data. If only one kind of data exists, it is used.

      One site's run needs no program: the one that you have accepted for it runs, in its sandbox. If you have \
      started your site's nodes by hand, add --topology and --site.

      Exit status: 0 if the model was measured and meets all requirements, allowing for sampling error; 5 if it \
      clearly fails one; 6 if one is undecided; 1 or 64 after an error. Without --require, nothing is judged.
      """)

  @Argument(help: "The run directory, or a file that export wrote.", completion: .file())
  var model: String

  @Argument(
    help: "The program of a Python model. For an exported file, you can pass the topology instead.",
    completion: .file(extensions: ["py", "yaml", "yml"]))
  var program: String?

  @Option(help: "The data directory. Default: the one that the run used.", completion: .directory)
  var data: String?

  @Flag(help: "Evaluate only on this kind of data.")
  var kind: ModelMeasurement.DataKind?

  @Option(
    name: .customLong("require"),
    help: ArgumentHelp(
      "A requirement for the model: a bound on accuracy, loss, recall[CLASS], recall[*] or a metric of the program, as "
        + "in 'recall[ill]>=0.8'. Repeatable.", valueName: "bound"),
    transform: { try Requirement($0) })
  var requirements: [Requirement] = []

  @Flag(help: "Repeat the training with only your site's workers, and measure that model, too.")
  var compareAlone = false

  @Flag(help: "Measure nothing, and trust what your workers have recorded of the final model.")
  var recorded = false

  @Flag(help: "Print the results as JSON.")
  var json = false

  @OptionGroup var choice: ModelChoice
  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 {
    try require(data.map(isDirectory) != false, "--data: there is no directory \(data ?? "")")
    try require(
      !recorded || !isFile && program == nil && data == nil && kind != .test && !compareAlone,
      "--recorded only reads a run directory; leave out the program, --data, --test and --compare-alone")
    if data != nil { ProgramInputs.startListing() }
    return try isFile ? evaluateFile() : evaluateRun()
  }

  private var isFile: Bool { access(model, F_OK) == 0 ? !isDirectory(model) : model.hasSuffix(".safetensors") }

  var dataPath: String? { data.map(RunDirectory.absolute) }

  /// `topology` with the directory of `--data` for all nodes.
  func withNamedData(_ topology: Topology) -> Topology {
    guard let path = dataPath else { return topology }
    return topology.readingData(in: path).with {
      for node in topology.quorums.nodeIDs { $0.nodes[node]?.dataPath = path }
    }
  }

  /// The data directories that a `ModelEvaluator` may read.
  func programData(in topology: Topology, of own: [NodeID]?) -> [String] {
    if let own { return topology.programData(of: own) }
    // A topology whose nodes all name their own data need not have a common directory.
    let common = topology.nodes.values.contains { $0.dataPath == nil } ? topology.commonDataPath : nil
    return topology.programData(of: [topology.quorums.workerIDs[0]]) + [common].compactMap(\.self)
  }

  private func evaluateRun() throws -> Int32 {
    try require(code.files.isEmpty, "--code: name the program after the run directory instead")
    var found = try choice.query.model(inRun: model)
    try require(
      !compareAlone || !(found.topology.model is SwiftModel), "--compare-alone: a Swift model has no validation data")
    try require(
      !compareAlone || found.trustedNodes != nil && kind != .test,
      "--compare-alone needs one site's validation data; name the site with --site, and leave out --test")
    // Partners must not see how long a measurement takes, and it uses the state of the worker's program.
    if let site = found.site { try found.directory.checkEnded(found.topology.nodes(ofSite: site), in: found.topology) }
    try require(
      requirements.isEmpty || found.site == nil || choice.best || found.step == found.topology.training.steps,
      "--require needs the final model, and your nodes have only that of step \(found.step); let them complete the run")
    try require(
      data == nil || kind == .test || found.trustedWorkers.count <= 1,
      "--data replaces the data of one worker; name it with --node")
    let hash = found.topology.hash(ofModel: found.parameters)
    found.topology = withNamedData(found.topology)
    let measurements = try recorded ? recordedMeasurements(of: found) : measure(found)
    let lacksState = !recorded && measurements.contains { $0.worker.map(found.directory.hasSavedState) != true }
    let results = Results(
      measurements: measurements, hasUntrainedLayers: found.topology.hasLocalLayers && lacksState, modelHash: hash)
    return try report(results, of: "step \(found.step)", in: found.topology, "\(found.origin)\nmodel hash: \(hash)\n")
  }

  /// Whoever has sent a directory can forge these, so they are used only on request.
  private func recordedMeasurements(of found: ChosenModel) throws -> [ModelMeasurement] {
    let workers = found.trustedWorkers
    let results = found.directory.finalValidations(of: found.parameters, by: workers, in: found.topology) ?? [:]
    try require(
      !results.isEmpty,
      "--recorded needs workers of yours that have all ended with this model, and have validated it; name one with "
        + "--node, or leave the option out")
    for worker in workers where results[worker] == nil { note("note: \(worker) has validated nothing") }
    return workers.compactMap { worker in results[worker].map { ModelMeasurement($0, on: .validation, of: worker) } }
  }

  private func measure(_ found: ChosenModel) throws -> [ModelMeasurement] {
    var topology = found.topology
    if topology.model.hasProcess || program != nil {
      var admission = try choice.query.admission(for: found, code.sandbox.choice())
      admission.namedPaths = [dataPath].compactMap(\.self)
      let data = programData(in: topology, of: found.trustedNodes)
      topology = topology.computing(with: try found.program(at: program, reading: data, admission))
    } else if topology.model is SwiftModel {
      // Without own nodes, it reads the common data.
      let reading = found.trustedNodes == nil ? topology.with { $0.nodes = [:] } : topology
      try choice.query.admission(for: found, code.sandbox.choice())
        .checkSwiftModel(of: reading, for: found.trustedNodes ?? topology.quorums.serverIDs)
    }
    let evaluator = ModelEvaluator(
      parameters: found.parameters, step: found.step, topology: topology, dataPath: dataPath,
      ownNodes: found.trustedNodes, directory: found.trustedNodes == nil ? nil : found.directory)
    // A site asks how good the model is on its own data.
    let measurements = try evaluator.measure(on: kinds(validationFirst: found.trustedNodes != nil))
    return try compareAlone ? evaluator.addingTrainingAlone(to: measurements, Display(isQuiet: json)) : measurements
  }

  private func evaluateFile() throws -> Int32 {
    let (file, parameters, topology) = try readFile()
    let own = try ownNodes(in: topology)
    let evaluator = ModelEvaluator(
      parameters: parameters, step: 0, topology: topology, dataPath: dataPath, ownNodes: own, directory: nil)
    let results = try Results(
      measurements: evaluator.measure(on: kinds(validationFirst: own != nil || topology.model.hasProcess)),
      hasUntrainedLayers: topology.hasLocalLayers && file.lacksLocalTensors,
      modelHash: file.modelHash(), hashOfAllTensors: file.hashOfAllTensors())
    return try report(results, of: model, in: topology, file.text())
  }

  private func kinds(validationFirst: Bool) -> [ModelMeasurement.DataKind] {
    kind.map { [$0] } ?? (validationFirst ? [.validation, .test] : [.test, .validation])
  }

  /// What `--json` prints. Documentation/results.md#evaluate-at-your-site describes the fields.
  private struct Results: Encodable {
    var measurements: [ModelMeasurement]
    /// Whether the model has local layers that were not loaded. They can explain any failure.
    let hasUntrainedLayers: Bool
    let modelHash: String
    /// Only for a file with added tensors, for which `modelHash` does not vouch.
    var hashOfAllTensors: String?
    /// The worst of all requirements on all data; nil without requirements.
    var outcome: Requirement.Outcome?
  }

  /// Applies the requirements, prints the results, and returns the exit status.
  ///
  /// - Parameter origin: the lines that describe the model.
  private func report(_ measured: Results, of subject: String, in topology: Topology, _ origin: String) throws -> Int32
  {
    if measured.hasUntrainedLayers {
      note(
        "warning: the model was measured with untrained local layers. Evaluate a launched run with --node on the host "
          + "of a worker that has validation data, or a file of \(executableName) export RUN FILE PROGRAM --local")
    }
    let names = ClassNames(in: topology)
    var results = measured
    for (index, measurement) in measured.measurements.enumerated() {
      results.measurements[index].requirements = requirements.map {
        $0.judge(measurement.global, names, hasUntrainedLayers: measured.hasUntrainedLayers)
      }
    }
    results.outcome = .worst(of: results.measurements.flatMap(\.requirements).map(\.outcome))
    if json {
      note(origin)
      try StandardOutput.write(JSON.text(of: results))
    } else {
      let lines = results.measurements.flatMap {
        ["\(subject): \($0.headline(naming: topology.classNames))"] + $0.details(names)
      }
      let text = lines.map { "\($0.sanitized(atMost: 4_000))\n" }.joined() + origin
      try StandardOutput.write(Data(text.utf8))
    }
    return switch results.outcome {
    case nil, .met: ExitStatus.completed
    case .failed: ExitStatus.requirementFailed
    case .undecided: ExitStatus.requirementUndecided
    }
  }
}
