import ByzLaunch
import ByzModels
import ByzPrograms
import ByzPythonBridge
import ByzRunStore
import ByzSchema
import ByzSimulation
import ByzSites
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Makes and admits the topology with which `try` trains a model.
package struct SingleWorkerTrial {
  /// The path of a Python program or a Flower app, or the name of a Swift model.
  let program: String
  let assignments: [String]
  let sandbox: SandboxChoice
  /// The data directories of the worker and of the server; nil for the defaults.
  package var data: String?
  package var testData: String?

  package init(of program: String, assignments: [String], sandbox: SandboxChoice) {
    self.program = program
    self.assignments = assignments
    self.sandbox = sandbox
  }

  /// A topology with one server and one worker, whose section `model` has the field `model`.
  private func readTopology(named name: String, model: String, serverData: String?, defaultData: String) throws
    -> Topology
  {
    // The common data directory is that of the server.
    let workerPath = (data.map(RunDirectory.absolute) ?? defaultData).yamlScalar
    let workers = data == serverData ? "count: 1" : "nodes: [{id: worker-0, data: \(workerPath)}]"
    let text = """
      name: \(RunName.isGood(name) ? name : "try")
      model: {\(model)}
      data: {path: \((serverData.map(RunDirectory.absolute) ?? defaultData).yamlScalar)}
      servers: {count: 1, byzantine: 0}
      workers: {\(workers), byzantine: 0}
      """
    return try checkingUsage {
      try Topology(yaml: text, file: program, overriding: assignments)
    }
  }

  package func prepare(_ model: any TrainableModel) throws -> Topology {
    let given = try readTopology(
      named: model.name, model: "swift: \(model.name.yamlScalar)", serverData: testData ?? data,
      defaultData: FileManager.default.currentDirectoryPath)
    try Admission(program, choice: sandbox).checkSwiftModel(of: given, for: given.quorums.nodeIDs)
    try requireSimulable(given, at: nil)
    return try CodeConsent(beside: nil, files: []).prepare(program, running: \.quorums.nodeIDs) { given }
  }

  /// The described topology, and for a script its length alone. The run has that length unless the user has set one.
  package func prepare() throws -> (Topology, ScriptLength?) {
    let source = ProgramSource(named: RunDirectory.absolute(program))
    let path = source.path
    let isApp = source.isFlowerApp
    try require(!isApp || testData == nil, "--test-data: a Flower app finds all its files in the directory of --data")
    let given = try readTopology(
      named: runName(ofProgram: path), model: "\(source.key): \(path.yamlScalar)", serverData: isApp ? data : testData,
      defaultData: source.directory)
    var admission = try Admission(path, choice: sandbox)
    admission.namedPaths = [data, testData].compactMap { $0.map(RunDirectory.absolute) }
    try admission.confine(
      given, for: given.quorums.nodeIDs,
      reading: given.programData(of: testData == nil ? [.worker(0)] : given.quorums.nodeIDs))
    var topology = try CodeConsent(beside: nil, files: [path]).prepare(program, running: \.quorums.nodeIDs) {
      given.with { if !isApp { $0.leftToProgram.remove(.steps) } }
    }
    // An app has had its dry run by now.
    let length = try isApp ? nil : ScriptLength(in: topology, noting: note)
    if !given.knowsSteps, let steps = length?.steps { topology.setSteps(steps) }
    try requireSimulable(topology, at: nil)
    return (topology, length)
  }
}

/// The name of the program at the absolute `path` without its extension, or that of an app's directory.
package func runName(ofProgram path: String) -> String {
  URL(filePath: path).deletingPathExtension().lastPathComponent
}
