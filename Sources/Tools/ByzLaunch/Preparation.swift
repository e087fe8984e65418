import ByzSites
import ByzPrograms
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

extension CodeConsent {
  /// Reads a topology whose nodes will run. Checks that their files exist and may run, and finds out what is trained.
  /// This may start a Python program.
  ///
  /// - Parameters:
  ///   - path: the file of the topology, for messages.
  ///   - here: returns the nodes that run on this host.
  ///   - read: reads the topology.
  /// - Throws: `UsageFailure` with all problems.
  package func prepare(
    _ path: String, running here: (Topology) -> [NodeID], _ read: () throws -> Topology
  ) throws -> Topology {
    let topology = try checkingUsage(read)
    let nodes = here(topology)
    let served = nodes.isEmpty ? topology.quorums.nodeIDs : nodes
    let running = try checkingUsage { try permit(topology, for: served, from: path) }
    announceArguments(of: [running]) { _ in served }
    let missingData = Preflight.missingData(for: nodes, in: running)
    let problems = (missingData + Preflight.problemsOfCode(for: nodes, in: running)).map { "\(path): \($0)" }
    guard problems.isEmpty else {
      let nodeStatus = missingData.isEmpty ? ExitStatus.failed : ExitStatus.temporary
      throw UsageFailure(description: problems.joined(separator: "\n"), nodeStatus: nodeStatus)
    }
    // A single node uses one process for everything.
    let model = running.model(of: nodes.count == 1 ? nodes[0] : nil)
    // Nodes that start on their own would each find their own names and frozen tensors, and so compare none.
    let servesAll = served.count == topology.quorums.nodeIDs.count
    let keepsDescription = !servesAll && model.hasProcess && model.isDescribed
    let described: any Workload
    do {
      described = try keepsDescription ? model : model.described(seed: running.seed)
    } catch {
      throw UsageFailure(description: error.inWords, nodeStatus: ExitStatus.ofNode(after: error))
    }
    let whole = try checkingUsage {
      let known = running.computing(with: described)
      let needsDryRun = servesAll && !(running.isDescribed && running.knowsSteps)
      return try (needsDryRun ? known.afterDryRun(noting: note) : known).described(by: described)
    }
    if whole.model.hasOwnRounds, whole.quorums.workers.count > 1 {
      let weights = whole.rule.isWeighted ? "" : ", and the rule does not weight the workers by their sizes"
      note("note: the app's history, and any schedule that follows from it, has only its site's metrics\(weights)")
    }
    if whole.equalizesWork {
      note(
        "note: sites report their sizes, and small ones train several times in a round, unless they use LocalDpMod or "
          + "Opacus; if the app adds other noise for privacy, set training.examples_per_round to 1")
    }
    if served.contains(where: { $0.role == .worker && whole.getsPartitionKeys($0) }) {
      note(
        "note: clients get partition-id, as in Flower's simulation. If the app then uses demonstration data, state a "
          + "node_config, which replaces it")
    }
    if let caveat = whole.equalWorkCaveat { note("warning: \(caveat)") }
    // A survey can reorder names, and so change what sites have compared.
    let warnsOfNoise = whole.training.privacy != nil && Confinement.current == nil
    let named = try servesAll && (!running.isDescribed || warnsOfNoise) ? survey(whole) : whole
    if named.model.hasProcess, InitialModel(of: named).names()?.isComparable(with: named.model.names) == false {
      note(
        "warning: initial_model: the file or this run lacks names of columns or classes, so check yourself that both "
          + "have the same order")
    }
    return named
  }
}

/// Returns the topology with the names in its data, and prints what its program says of these data.
///
/// - Parameter nodes: the nodes whose data are meant; nil for all.
/// - Throws: `UsageFailure` for an error in the program.
package func survey(_ topology: Topology, at nodes: [NodeID]? = nil) throws -> Topology {
  let nodes = nodes ?? topology.quorums.nodeIDs
  let workers = nodes.filter { $0.role == .worker }.map { (index: $0.index, run: WorkloadRun(of: $0, in: topology)) }
  let servers = nodes.filter { $0.role == .server }.map { WorkloadRun(of: $0, in: topology) }
  guard let model = topology.model.python, !workers.isEmpty else { return topology }
  let result = try checkingUsage { try model.survey(workers: workers, servers: servers) }
  Display.newLines(forWarnings: result.warnings).forEach(note)
  // The initial model decides the order of the names that the program does not declare.
  let found = result.model.names.ordered(asIn: InitialModel(of: topology).names() ?? DataNames())
  return topology.computing(with: result.model.named(model.names.completed(by: found)))
}

extension AdmittedTopology {
  /// Checks the files of the `nodes` that run on this host, and finds out what is trained. This may start the program.
  ///
  /// Without `nodes`, other hosts get their Python files from here.
  package func prepare(running nodes: [NodeID]) throws -> Topology {
    try consent.prepare(path, running: { _ in nodes }, { topology })
  }
}

extension CodeChoice {
  /// Reads, admits and prepares a topology whose nodes all run in this process.
  package func prepare(
    _ path: String, overriding assignments: [String], faults: [String] = [], hasLauncher: Bool = false
  ) throws -> Topology {
    let (topology, consent) = try read(path, overriding: assignments, faults: faults)
    var admission = try Admission(path, choice: sandbox)
    admission.hasLauncher = hasLauncher
    return try admission.confine(topology, by: consent).prepare(running: topology.quorums.nodeIDs)
  }
}

/// Prints the arguments that the programs of `nodes` get on standard error, each line once. Call it before a program
/// starts.
///
/// - Parameter nodes: returns the nodes that run from here; none for a process that belongs to no node.
package func announceArguments(of topologies: [Topology], at nodes: (Topology) -> [NodeID] = { _ in [] }) {
  var seen: Set<String> = []
  for line in topologies.flatMap({ $0.argumentLines(of: nodes($0)) }) where seen.insert(line).inserted { note(line) }
}
