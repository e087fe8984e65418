import ByzLaunch
import ByzOperations
import ByzSystem
import ByzSites
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSchema
import ByzText
import ByzTopology

extension EvaluateCommand {
  /// Reads the exported file, and starts the program with the file's seed, names, and frozen and local tensors.
  func readFile() throws -> (file: ExportedFile, parameters: Vector, topology: Topology) {
    try require(
      !choice.needsRun && !compareAlone,
      "\(model) is a file; --best, --step, --site, --topology, --keys and --compare-alone need a run directory")
    return try checkingUsage {
      let file = try ExportedFile(path: model)
      guard let program else {
        note(try file.text())
        throw UsageFailure(
          description:
            "after \(model), name the topology of its run, or its Python program, with --sandbox if others wrote it")
      }
      var topology = try self.topology(at: program, seed: file.seed)
      if topology.model.hasProcess {
        let names = topology.model.names.completed(by: file.names)
        if file.names == DataNames() || !file.names.isComparable(with: names) {
          note(
            "note: the file lacks names of columns or classes, so check yourself that yours are in the order of its "
              + "run. If the run knew them, export it again")
        }
        topology = topology.computing(with: topology.model.named(names))
      }
      let parameters = try file.parameters(of: topology)
      try file.checkAllTensors(in: topology)
      return (file, parameters, topology)
    }
  }

  /// The node of `--node`, whose data are meant; nil without that option.
  func ownNodes(in topology: Topology) throws -> [NodeID]? { try choice.query.trustedNodes(ofSite: nil, in: topology) }

  /// The topology in the file `path`, or one with a single worker for the program `path`.
  private func topology(at path: String, seed: UInt64) throws -> Topology {
    // No node runs, so a proposal needs no keys.
    let settings = ["seed=\(seed)", "security=none"]
    let program = ProgramSource(named: RunDirectory.absolute(path))
    let isApp = program.isFlowerApp
    let alone = """
      model: {\(program.key): \(program.path.yamlScalar)}
      servers: {count: 1}
      workers: {count: 1}
      """
    let text = try path.hasSuffix(".py") || isApp ? alone : TopologyFile(path: path).text()
    var topology = try withNamedData(Topology(yaml: text, file: path, overriding: settings))
    topology.initialModel = RunDirectory.absolute(model)
    let consent = try code.choice().consent(beside: isApp ? program.mainFiles[0] : path, assignments: [])
    try consent.checkNeed(in: [topology], from: path)
    // Of all code that the topology names, only the program runs.
    let honest = try consent.permit(topology.with { $0.faults = [:] }, for: topology.quorums.workerIDs, from: path)
    var admission = try Admission(isApp ? program.path : path, code.sandbox)
    admission.namedPaths = [dataPath, topology.initialModel].compactMap(\.self)
    try admission.confine(
      honest, for: topology.quorums.workerIDs, reading: programData(in: honest, of: ownNodes(in: honest)))
    announceArguments(of: [topology], at: \.quorums.workerIDs)
    return try topology.computing(with: honest.model(of: nil).described(seed: seed))
  }
}
