import ByzHistory
import ByzReport
import ByzRunStore
import ByzSystem
import ByzTopology

/// How the terminal shows a run's progress and its summary.
package struct RunOutput {
  let quiet: Bool
  let json: Bool

  package init(quiet: Bool, json: Bool) {
    self.quiet = quiet
    self.json = json
  }

  /// A display that already shows the warnings of the topology.
  package func display(for topology: Topology, isQuiet: Bool = false) -> Display {
    let display = Display(isQuiet: quiet || isQuiet)
    for warning in topology.warnings { display.warn(warning) }
    return display
  }

  /// The same for a run that starts now. It also shows what the run tolerates.
  package func displayAtStart(of topology: Topology, isQuiet: Bool = false) -> Display {
    let display = display(for: topology, isQuiet: isQuiet)
    if !display.isQuiet { display.show(topology.toleranceLine) }
    return display
  }

  package func report(_ summary: RunSummary, _ directory: RunDirectory) throws -> Int32 {
    try summary.print(asJSON: json, directory: directory)
    return summary.outcome.exitStatus
  }
}
