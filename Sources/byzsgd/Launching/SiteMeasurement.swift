import ByzCommandLine
import ByzNode
import ByzProtocol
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

  /// Writes the `LocalResults` that are missing. An error is only a warning, since the run itself has completed.
  ///
  /// - Returns: whether there was no error.
  @discardableResult func complete(comparesAlone: Bool) -> Bool {
    defer { topology.model.release() }
    var successes = workers.filter { results(of: $0).joint == nil }.map { worker in
      attempt("the final model was not validated for \(worker)") { try validateFinalModel(of: worker) }
    }
    if comparesAlone { successes.append(attempt("there is no comparison with training alone", trainAlone)) }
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
      note("warning: \(consequence): \(error.inWords.harmless(atMost: 4_000))")
      return false
    }
  }

  private func validateFinalModel(of worker: NodeID) throws {
    // A worker that has missed the end gets the model of another node of its site.
    let model = try directory.lastModel(of: [worker] + nodes, in: topology)
    try require(model.step == topology.training.steps, "no node of this site has it")
    let hasLocalLayers = topology.model.tensors.contains { $0.name.hasPrefix("local:") }
    try require(
      !hasLocalLayers || directory.names(of: worker).contains(NodeFile.programState.name),
      "its local layers are not here; copy the worker's \(NodeFile.programState.name) to "
        + RunDirectory.shown(directory.programState(of: worker)))
    try directory.makeDirectory(of: worker)
    let state = try topology.model.python == nil ? nil : directory.makeProgramState(of: worker, isKept: true)
    let source = try GradientPlan.source(of: worker, in: topology, keepingIn: state, staysAtSite: true)
    guard let result = try source.finish(with: model.parameters) else { return }
    try directory.updateLocalResults(of: worker, in: topology) { $0.joint = Validation(result, step: model.step) }
  }

  private func trainAlone() throws {
    let validating = workers.filter { results(of: $0).joint != nil }
    if validating.isEmpty { throw Failure(description: "no worker of this site has validation data") }
    if validating.allSatisfy({ results(of: $0).alone != nil }) { return }
    let steps = topology.training.steps
    try requireSimulable(steps, of: "training.steps")
    display.show("the joint run has completed; now training alone for the comparison, which Ctrl-C skips")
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
