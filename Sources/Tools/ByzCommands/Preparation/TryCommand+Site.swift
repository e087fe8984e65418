import ByzLaunch
import ByzModels
import ByzProtocol
import ByzSimulation
import ByzSystem
import ByzText
import ByzTopology

extension TryCommand {
  private static let stepsAtSite = 3

  /// Lets each node of `site` compute once as in the federated run, and then trains its workers alone.
  func tryProposal(at site: String) throws -> Int32 {
    try require(
      data == nil && testData == nil && destination.runDirectory == nil && !terminal.json,
      "--site takes its data from the topology, and keeps no run; leave out --data, --test-data, --run-directory "
        + "and --json")
    let (proposal, nodes) = try checkingUsage { try readProposal(at: site) }
    note(proposal.ownChoices(of: nodes))
    let errors = Preflight.errors(of: nodes, in: proposal)
    guard errors.isEmpty else { throw Failure(description: errors.joined(separator: "\n")) }
    _ = try survey(proposal, at: nodes)
    proposal.model.release()

    let hasOwnLength = fields.assignments.contains { $0.hasPrefix("training.steps=") }
    let steps = hasOwnLength ? proposal.training.steps : min(proposal.training.steps, Self.stepsAtSite)
    try requireSimulable(steps, of: "training.steps")
    let workers = nodes.filter { $0.role == .worker }
    var training = TrainingAlone(proposal.with { $0.setSteps(steps) }, workers: workers)
    training.isStrict = true
    let results = try workers.isEmpty ? [:] : training.run()
    for worker in workers {
      guard let result = results[worker], result.hasLoss, !result.loss.isFinite else { continue }
      throw Failure(description: "\(worker) has no finite loss on its validation data; look for missing values there")
    }
    let lines = workers.map { worker in
      guard let result = results[worker] else {
        return "\(worker) has no validation data, so it cannot measure the model\n"
      }
      let data = result.sample.map { "\($0.examples) validation examples" } ?? "its validation data"
      return "\(worker) after \(steps) steps alone: \(result.text(naming: proposal.classNames)), on \(data)\n"
    }
    let advice = (proposal.model as? SwiftModel)?.caveat ?? "pass any grants to keys --site, too"
    return try finish(
      printing: lines.joined() + "the proposal runs at \(site.shown()); \(advice)\n")
  }

  private func readProposal(at site: String) throws -> (Topology, nodes: [NodeID]) {
    let draft = try TopologyDraft(file: program, overriding: fields.assignments + arguments.assignments).topology
    let nodes = try draft.nodes(ofSite: site)
    try Terms.checkUseBySites(of: draft, at: program)
    let consent = CodeConsent(beside: program)
    let permitted = try consent.permit(draft, from: program)
    let sealed = try permitted.code().isEmpty ? nil : SealedProgram(of: permitted.code(), in: permitted, at: program)
    try Admission(program, sandbox, site: site).confine(permitted, for: nodes, as: sealed)
    let prepared = try consent.prepare(program, running: { _ in nodes }, { draft })
    return (prepared.computing(with: prepared.model(of: nodes.last)), nodes)
  }
}
