import ByzHistory
import ByzLaunch
import ByzModels
import ByzRunStore
import ByzSites
import ByzSystem
import ByzTopology
import Foundation

extension Membership {
  /// - Throws: `UsageFailure` if this host has begun the run of `proposal`, and cannot continue it with `topology`.
  package func checkContinuation(by proposal: Proposal, as topology: Topology) throws {
    guard let run = try StoppedRun(ifAnyIn: run(of: proposal)) else { return }
    try ByzOperations.checkContinuation(ofSites: run.topology, to: topology)
    try run.checkSteps(of: topology)
    guard let summary = run.directory.readSummary(), summary.outcome == .completed else { return }
    try require(
      topology.training.steps > summary.steps,
      "the run \(proposal.runID) has completed its \(summary.steps) steps, so this proposal would train nothing; "
        + run.howToContinue)
  }

  /// Runs this host's nodes of an accepted `proposal`, or resumes them, and returns the exit status.
  ///
  /// - Parameter limit: how long to wait for other sites; nil for ever.
  package func launch(
    _ proposal: Proposal, after condition: StartCondition, within limit: Duration?, _ options: LaunchRequest
  ) throws -> Int32 {
    let hasStarted = try hasStarted(proposal)
    try checkingUsage { try claim(ending: hasStarted ? [] : servingProcesses()) }
    let directory = run(of: proposal)
    let previous = try StoppedRun(ifAnyIn: directory)
    // A service would repeat it for ever.
    try require(
      !hasStarted || directory.readSummary()?.outcome != .diverged,
      "the model of the run \(proposal.runID) has diverged; it needs a new proposal")
    if let summary = try previous?.completedSummary(for: options.read(topologyPath), options) {
      return try options.terminal.report(summary, directory)
    }
    var launch = RunLaunch(
      topologyPath: topologyPath, start: previous.map { .stopped($0) } ?? .new(NewRunDirectory(directory.path)),
      shell: nil, options: options, site: choices.site)
    if !hasStarted, try condition.needsOthers(than: proposal.topology.nodes(ofSite: choices.site)) {
      launch.wait = RunLaunch.Wait(condition: condition, limit: limit)
    }
    return try launch.run()
  }
}

extension StoppedRun {
  fileprivate init?(ifAnyIn directory: RunDirectory) throws {
    guard access(directory.topology, F_OK) == 0 else { return nil }
    try self.init(in: directory)
  }
}

/// - Throws: `UsageFailure` if sites that have run `previous` cannot continue that run with `next`.
package func checkContinuation(ofSites previous: Topology, to next: Topology) throws {
  let isSameModel = next.seed == previous.seed && next.model.tensors == previous.model.tensors
  let problem =
    isSameModel
    ? MemberChange(from: previous, to: next, usesHosts: false, isOfOneSite: true)?.problem
    : "its seed and the shapes of its model must stay the same"
  try require(problem == nil, "the run \(previous.runName) cannot continue like this: \(problem ?? "")")
  try Continuation(from: previous, to: next).checkConsistency()
}
