import ArgumentParser
import ByzCommandLine
import ByzFields
import ByzLaunch
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

struct EvaluateCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "evaluate", abstract: "Measure how good a trained model is.",
    discussion: """
      Measures the model of a run, or a file that export wrote, and prints its hash. For a Python model, name the \
      program, since code that only a run directory names is never executed:

        byzsgd evaluate runs/first model.py
        byzsgd evaluate model.safetensors model.py --data patients

      The second form needs no training data, so it also serves a site that has not taken part.

      A whole run is measured on the test data. One site's run, one node's model and the file of a Python model are \
      measured on the validation data, with a note if the model is clearly poor. If there is only one kind of data, \
      that is used.
      """)

  @Argument(help: "The run directory, or a file that export wrote.", completion: .file())
  var model: String

  @Argument(
    help: "The program of a Python model. After a file, it can also be the topology.",
    completion: .file(extensions: ["py", "yaml", "yml"]))
  var program: String?

  @Option(help: "The data directory. Default: the one of the run.", completion: .directory)
  var data: String?

  enum DataKind: EnumerableFlag {
    case test, validation
  }

  @Flag(help: "Measure only on this kind of data.")
  var kind: DataKind?

  @OptionGroup var choice: ModelChoice
  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 { try finish(printing: isFile ? evaluateFile() : evaluateRun()) }

  private var isFile: Bool {
    var isDirectory: ObjCBool = false
    let exists = FileManager.default.fileExists(atPath: model, isDirectory: &isDirectory)
    return exists ? !isDirectory.boolValue : model.hasSuffix(".safetensors")
  }

  private func evaluateRun() throws -> String {
    let directory = RunDirectory(path: RunDirectory.absolute(model))
    var topology = try checkingUsage { try directory.readTopology() }
    let found = try choice.model(in: directory, of: topology)
    try require(code.files.isEmpty, "--code: name the program after the run directory instead")
    if topology.model.python != nil || program != nil {
      topology = topology.computing(with: try found.program(at: program, in: topology))
    }
    let result = try measure(found.parameters, in: topology, at: directory.site == nil ? nil : directory)
    return "step \(found.step): \(result)\n\(found.origin)\nmodel hash: \(topology.hash(ofModel: found.parameters))\n"
  }

  private func evaluateFile() throws -> String {
    let (file, parameters, topology) = try readFile()
    let result = try measure(parameters, in: topology, at: nil)
    return "\(model): \(result)\n\(try file.text(for: topology.model))"
  }

  /// The result on the first kind of data that gives one, as text.
  ///
  /// - Parameter site: the directory of `launch --site`, whose nodes say where the data are.
  private func measure(_ parameters: Vector, in topology: Topology, at site: RunDirectory?) throws -> String {
    try require(data == nil || !(topology.model is AnalyticProblem), "--data: this model needs no data")
    let own = try choice.trustedNodes(ofSite: site?.site, in: topology)
    let server = own?.first { $0.role == .server }
    let worker = (own ?? topology.quorums.workerIDs).first { $0.role == .worker }
    func tested() throws -> String? {
      try kind == .validation ? nil : test(parameters, at: server ?? own?.first, in: topology)?.description
    }
    func validated() throws -> String? {
      guard kind != .test, let worker, let result = try validate(parameters, at: worker, in: topology, site) else {
        return nil
      }
      let checks = ModelChecks(joint: Validation(result, step: 0), names: ClassNames(in: topology))
      let examples = result.sample.map { "\($0.examples) validation examples" } ?? "validation data"
      let findings = checks.findings.map { "\nThe model is POOR on these data: it \($0)." }
      return "\(result), on \(examples)\(own == nil ? "" : " of \(worker)")\(findings.joined())"
    }
    // A site asks how good the model is on its own data.
    let result =
      try own != nil || (isFile && topology.model.python != nil) ? validated() ?? tested() : tested() ?? validated()
    return try unwrap(
      result,
      "there are no \(kind.map { "\($0)" } ?? "test or validation") data, or they give no finite result. "
        + "A program passes test= or validate= to byzsgd.train, or test= to byzsgd.join; "
        + "a built-in data set has data.validation")
  }

  private func test(_ parameters: Vector, at node: NodeID?, in topology: Topology) throws -> Evaluation? {
    var run = WorkloadRun(
      seed: topology.seed, workers: topology.quorums.workers.indexLimit, batch: topology.training.batch,
      dataPath: data.map(RunDirectory.absolute) ?? node.flatMap { topology.nodes[$0]?.dataPath })
    run.targetedPoison = topology.targetedPoison
    let evaluator = try checkingUsage { try topology.model(of: node).evaluator(in: run) }
    let result = try evaluator.evaluate(parameters)
    return result.loss.isNaN && result.accuracy == nil && result.metrics.isEmpty ? nil : result
  }

  private func validate(
    _ parameters: Vector, at worker: NodeID, in topology: Topology, _ site: RunDirectory?
  ) throws -> Evaluation? {
    // A script would take the model as the end of its loop, and then replace the files that it has saved.
    if topology.model.loop.outlivesTraining { return nil }
    // The state has the worker's local layers.
    let state = try topology.model.python == nil ? nil : site?.makeProgramState(of: worker, isKept: true)
    let here = topology.with { if let data { $0.nodes[worker]?.dataPath = RunDirectory.absolute(data) } }
    let source = try checkingUsage {
      try GradientPlan.source(of: worker, in: here, keepingIn: state, staysAtSite: true)
    }
    return try source.finish(with: parameters)
  }
}
