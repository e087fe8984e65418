import ByzSystem
import ArgumentParser
import ByzText

package struct FieldOverrides: ParsableArguments {
  @Option(
    name: .customLong("set"),
    help: ArgumentHelp("Set a field of the topology, as in training.steps=200. Repeatable.", valueName: "field=value"))
  package var assignments: [String] = []

  package init() {}

  package func checkForRealRun() throws {
    let idle = assignments.first { $0.hasPrefix("simulation.") || $0.hasPrefix("simulation=") }
    try require(
      idle == nil, "--set \(idle ?? ""): this is for simulated runs; use \(executableName) simulate, or omit it")
  }
}
