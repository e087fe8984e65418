import ByzLaunch
import ByzSystem
import ByzSites
import ByzPrograms
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzTopology

/// The model that a `ModelQuery` has found, with its run.
package struct ChosenModel {
  package let directory: RunDirectory
  package var topology: Topology
  package let parameters: Vector
  package let step: Int
  /// Where it comes from, as in `the median of 5 servers' models after step 100`.
  package let origin: String
  package var site: String?
  /// The node of `--node`, or else those of `site`; nil for the median of all servers.
  package var trustedNodes: [NodeID]?

  package var trustedWorkers: [NodeID] { trustedNodes?.filter { $0.role == .worker } ?? [] }

  /// The run's Python model with the program that the user has named, or else has accepted, as `node` runs it.
  ///
  /// - Throws: `UsageFailure` if there is none, if the site has agreed to another program, or if this model was trained
  ///   with different frozen tensors.
  package func program(at path: String?, of node: NodeID? = nil, reading data: [String], _ admission: Admission) throws
    -> PythonModel
  {
    let isNamed = path != nil
    let request =
      "name the \(topology.model.hasOwnRounds ? "directory of the Flower app" : "Python program") of this model"
    let path = try unwrap(path ?? (site == nil ? nil : topology.model.code?.path), request)
    let own = try unwrap(topology.model.python, "\(path): the model of this run is not a Python model")
    let program = ProgramSource(named: RunDirectory.absolute(path))
    let wanted = own.hasOwnRounds ? "the directory of its Flower app" : "the file of its Python program"
    try require(program.key == own.source.key, "\(path): this run needs \(wanted)")
    announceArguments(of: [topology]) { trustedNodes ?? [$0.quorums.workerIDs[0]] }
    // Only the program runs, but a site's terms also cover a Python rule beside it.
    let named = topology.with { $0.faults = [:] }.movingCode {
      $0 == own.source ? program.path : "\(program.directory)/\($0.name)"
    }
    let consent = CodeConsent(beside: nil, files: named.code().map(\.path))
    if site != nil, let trustedNodes {
      let admitted = try admission.admit(
        named, for: trustedNodes, by: consent, continuing: directory.path,
        advice: "For the model of a run that has ended, restore the files that it had", reading: data)
      // Only accepted terms let a run directory choose the program.
      try require(isNamed || admitted.terms != nil, request)
    } else {
      let workers = topology.quorums.workerIDs
      try admission.confine(consent.permit(named, for: workers, from: path), for: workers, reading: data)
    }
    let running = named.model(of: node).python ?? own
    try checkingUsage { try topology.computing(with: running).checkFrozenTensors(of: parameters) }
    return running
  }
}
