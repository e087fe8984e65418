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
    try refuse("simulation", because: "this is for simulated runs; use \(executableName) simulate, or omit it")
  }

  /// - Throws: `UsageFailure` if an assignment sets `field` or a part of it.
  func refuse(_ field: String, because reason: String) throws {
    let idle = assignments.first { $0.hasPrefix("\(field).") || $0.hasPrefix("\(field)=") }
    try require(idle == nil, "--set \(idle ?? ""): \(reason)")
  }
}
