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
  let display: Display

  /// Writes the `LocalResults` that are missing. An error is only a warning, since the run itself has completed.
  func complete(comparesAlone: Bool) {
    defer { topology.model.release() }
    for worker in workers where topology.training.privacy != nil && results(of: worker).joint == nil {
      attempt("the final model was not validated for \(worker)") { try validateFinalModel(of: worker) }
    }
    if comparesAlone { attempt("there is no comparison with training alone", trainAlone) }
  }

  private var workers: [NodeID] { directory.ownNodes(in: topology).filter { $0.role == .worker } }

  private func results(of worker: NodeID) -> LocalResults { directory.localResults(of: worker, in: topology) }

  private func attempt(_ consequence: String, _ work: () throws -> Void) {
    // A new process has no optimizer and no local layers of an earlier measurement.
    topology.model.release()
    do { try work() } catch { note("warning: \(consequence): \(error.inWords.harmless(atMost: 4_000))") }
  }

  private func validateFinalModel(of worker: NodeID) throws {
    let model = try directory.finalModel(of: worker, in: topology)
    let state = try directory.makeProgramState(of: worker, isKept: true)
    let source = try GradientPlan.source(of: worker, in: topology, keepingIn: state, staysAtSite: true)
    guard let result = try source.finish(with: model) else { return }
    try directory.updateLocalResults(of: worker, in: topology) {
      $0.joint = Validation(result, step: topology.training.steps)
    }
  }

  private func trainAlone() throws {
    let validating = workers.filter { results(of: $0).joint ?? directory.lastValidation(of: $0, in: topology) != nil }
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
