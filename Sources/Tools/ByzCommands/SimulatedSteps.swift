/// With more steps, the checker's history of a dozen nodes would take over a gigabyte.
private let maxSimulatedSteps = 1_000_000

/// - Throws: `UsageFailure` if a simulated run cannot have so many `steps`, which `field` sets.
package func requireSimulable(_ steps: Int, of field: String) throws {
  try require(
    steps <= maxSimulatedSteps, "\(field): a simulated run has at most \(maxSimulatedSteps) steps, not \(steps)")
}
