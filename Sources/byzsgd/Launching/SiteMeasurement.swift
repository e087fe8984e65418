import ByzCommandLine
import ByzNode
import ByzProtocol
import ByzPython
import ByzRecord
import ByzSimulation
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload

/// Measures what a site's verdict needs beyond its nodes' records. The nodes must have ended, so that no partner sees
/// how long it takes.
struct SiteMeasurement {
  /// With a program that may run.
  let topology: Topology
  let directory: RunDirectory
  /// The site's own nodes.
  let nodes: [NodeID]
  let display: Display
  /// The worker's data path in `topology`, if the user has named it. No earlier result counts then.
  var namedData: String?

  /// Writes the `LocalResults` that are missing. An error is only a warning, since the run itself has completed.
  ///
  /// - Returns: whether there was no error.
  @discardableResult func complete(comparesAlone: Bool) -> Bool {
    defer { topology.model.release() }
    var successes = workers.map { worker in
      attempt("the final model was not validated for \(worker)") { try validateFinalModel(of: worker) }
    }
    // Training alone must not be compared with a result on other data.
    if comparesAlone, workers.allSatisfy({ results(of: $0).namedData == namedData }) {
      successes.append(attempt("there is no comparison with training alone", trainAlone))
    }
    return !successes.contains(false)
  }

  private var workers: [NodeID] { nodes.filter { $0.role == .worker } }

  private func results(of worker: NodeID) -> LocalResults { directory.finalResults(of: worker, in: topology) }

  private func attempt(_ consequence: String, _ work: () throws -> Void) -> Bool {
    // A new process has no optimizer and no local layers of an earlier measurement.
    topology.model.release()
    do {
      try work()
      return true
    } catch {
      note("warning: \(consequence): \(error.inWords.sanitized(atMost: 4_000))")
      return false
    }
  }

  private func validateFinalModel(of worker: NodeID) throws {
    if namedData == nil {
      if results(of: worker).namedData != nil {
        try directory.updateLocalResults(of: worker, in: topology) { $0 = LocalResults() }
      }
      if results(of: worker).global != nil { return }
    }
    // A worker that has missed the end gets the model of another node of its site.
    let model = try directory.lastModel(of: [worker] + nodes, in: topology)
    try require(model.step == topology.training.steps, "no node of this site has it")
    try require(
      !topology.hasLocalLayers || directory.hasSavedState(of: worker),
      "its local layers are not here; copy the worker's \(NodeFile.programState.name) to "
        + RunDirectory.shown(directory.programState(of: worker)))
    try directory.makeDirectory(of: worker)
    let state = try topology.model.python == nil ? nil : directory.makeProgramState(of: worker, isKept: true)
    let source = try GradientPlan.source(of: worker, in: topology, keepingIn: state, staysAtSite: true)
    guard let result = try source.finish(with: model.parameters) else {
      return try require(namedData == nil, "--data: the worker has no validation data there")
    }
    try directory.updateLocalResults(of: worker, in: topology) {
      $0 = LocalResults(global: Validation(result, step: model.step), namedData: namedData)
    }
  }

  private func trainAlone() throws {
    let validating = workers.filter { results(of: $0).global != nil }
    if validating.isEmpty { throw Failure(description: "no worker of this site has validation data") }
    if validating.allSatisfy({ results(of: $0).alone != nil }) { return }
    let steps = topology.training.steps
    try requireSimulable(steps, of: "training.steps")
    display.show("the federated run has completed; now training alone for the comparison, which Ctrl-C skips")
    let interruption = Interruption()
    defer { interruption.cancel() }
    defer { display.finish() }
    let measured = try TrainingAlone(topology, workers: workers).run { step in
      if interruption.isRaised { throw Failure(description: "it was interrupted") }
      let isMilestone = step.isMultiple(of: max(1, steps / 4))
      if isMilestone || step.isMultiple(of: max(1, steps / 1000)) {
        display.show(progress: "training alone: step \(step) of \(steps)", isMilestone: isMilestone)
      }
    }
    for (worker, result) in measured {
      try directory.updateLocalResults(of: worker, in: topology) { $0.alone = Validation(result, step: steps) }
    }
  }
}
