import ByzSites
import ByzPrograms
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzSimulation
import ByzSystem
import ByzText
import ByzTopology

extension Membership {
  private static let trialSteps = 3

  /// Lets each node of this host compute once as in the federated run, and then trains its workers alone. Nothing is
  /// sent or saved, and no privacy budget is spent.
  ///
  /// - Parameter file: the proposal's file, for messages.
  /// - Returns: a line for each worker.
  package func tryProgram(of unpacked: Topology, from file: String, _ admission: Admission) throws -> [String] {
    PrivateRun.declareTerminal(of: "try")
    defer { PrivateRun.declareTerminal(of: nil) }
    let nodes = try unpacked.nodes(ofSite: choices.site)
    let topology = try checkingUsage { try prepare(unpacked, from: file, for: nodes, admission) }
    defer { topology.model.release() }
    let hasBegun = unpacked.runID.map { isDirectory("\(directory)/runs/\($0)") } ?? false
    let errors = Preflight.errors(of: nodes, in: topology, isResuming: hasBegun)
    let caution =
      "If this error is about your examples, then staying away, or telling others of it, reveals that outside of the "
      + "epsilon. Repair your data, or join with --no-trial, and such examples count as 0"
    guard errors.isEmpty else {
      throw Failure(description: (errors + (topology.training.privacy == nil ? [] : [caution])).joined(separator: "\n"))
    }
    _ = try survey(topology, at: nodes)
    topology.model.release()

    let steps = min(topology.training.steps, Self.trialSteps)
    let workers = nodes.filter { $0.role == .worker }
    var training = TrainingAlone(topology.with { $0.setSteps(steps) }, workers: workers)
    training.isStrict = true
    let results = try workers.isEmpty ? [:] : training.run()
    for worker in workers {
      guard let result = results[worker], result.hasLoss, !result.loss.isFinite else { continue }
      throw Failure(description: "\(worker) has no finite loss on its validation data; look for missing values there")
    }
    let lines = workers.map { worker in
      guard let result = results[worker] else {
        return "\(worker) has no validation data, so it cannot measure the model"
      }
      let data = result.sample.map { "\($0.examples) validation examples" } ?? "its validation data"
      return "\(worker) after \(steps) steps alone: \(result.text(naming: topology.classNames)), on \(data)"
    }
    return lines + ["the proposal runs on this host"]
  }

  private func prepare(_ topology: Topology, from file: String, for nodes: [NodeID], _ admission: Admission) throws
    -> Topology
  {
    let path = topologyPath
    let consent = CodeConsent(beside: path)
    let permitted = try consent.permit(topology, from: path)
    let sealed = try permitted.code().isEmpty ? nil : SealedProgram(of: permitted.code(), in: permitted, at: path)
    try admission.confine(permitted, for: nodes, as: sealed)
    let prepared = try consent.prepare(file, running: { _ in nodes }, { topology })
    return prepared.computing(with: prepared.model(of: nodes.last))
  }
}
