import ByzSites
import ByzSystem
import ByzText
import ByzTopology

/// How the settings of a run change when it continues.
package struct Continuation {
  let previous: Topology
  let next: Topology

  package init(from previous: Topology, to next: Topology) {
    self.previous = previous
    self.next = next
  }

  /// The fields that differ, in the form of `changedLines`, without those that a launcher chooses.
  func changes() throws -> [String] {
    let ofLauncher = #/(run_id|security|(server|worker)-\d+\.(public_key|address|bind|bus)):/#
    func lines(_ topology: Topology) throws -> [String] {
      try topology.fieldLines().filter { !$0.starts(with: ofLauncher) }
    }
    return try changedLines(from: lines(previous), to: lines(next))
  }

  /// - Throws: `UsageFailure` if the new settings would claim more than holds for the run, or escape its checks.
  func checkConsistency() throws {
    try require(
      previous.training.privacy != nil || next.training.privacy == nil,
      "training.privacy: the run's steps so far had no noise, so no epsilon would hold for it. Start a new run, with "
        + "an export of this one as initial_model if its data are public")
    try require(
      next.format == Topology.formatVersion || previous.format < Topology.formatVersion,
      "format: a run cannot return to that of an earlier release; leave the field out")
  }

  /// - Parameter assignments: the user's arguments of `--set`.
  /// - Throws: `UsageFailure` if the run would be shorter, or protected less, than the user knows.
  package func checkProtection(naming assignments: [String]) throws {
    try checkConsistency()
    try require(
      next.training.steps >= previous.training.steps
        || assignments.flatMap(fieldPaths(namedIn:)).contains(["training", "steps"]),
      "the topology has \(next.training.steps) steps, but the run has \(previous.training.steps); state its length "
        + "with --set training.steps=...")
    let weakened = next.weakenedFields(since: previous, unlessNamedIn: assignments)
    try require(
      weakened.isEmpty,
      "the change of \(weakened.listed(or: "and")) would weaken the run's privacy or its defence. Keep the run's "
        + "value, or confirm the new one by its name, as in --set \(weakened.first ?? "")=VALUE; null removes a field")
  }
}
