import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// With more steps, the checker's history of a dozen nodes would take over a gigabyte.
package let maxSimulatedSteps = 1_000_000

/// - Throws: `UsageFailure` if a simulated run cannot have so many `steps`, which `field` sets.
package func requireSimulable(_ steps: Int, of field: String) throws {
  try require(
    steps <= maxSimulatedSteps, "\(field): a simulated run has at most \(maxSimulatedSteps) steps, not \(steps)")
}

/// - Throws: `UsageFailure` if `topology`, from the file at `path`, has too many steps, cannot fit into this process,
///   or has an unusable initial model.
package func requireSimulable(_ topology: Topology, at path: String?) throws {
  let prefix = path.map { "\($0): " } ?? ""
  try requireSimulable(topology.training.steps, of: "\(prefix)training.steps")
  let available = Double(HostLimits.current.processMemoryBytes)
  try require(
    topology.simulationBytes <= available,
    "\(prefix)the simulation needs about \(byteSize(topology.simulationBytes)) of memory, and can get "
      + "\(byteSize(available)); use fewer workers, parameters or examples in a batch, or launch the run")
  try checkingUsage { try InitialModel(of: topology).checkFit() }
}
