import ByzSystem
import ArgumentParser
import ByzText
import ByzTopology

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
    let path = field.split(separator: ".").map(String.init)
    let idle = assignments.first { fieldPaths(namedIn: $0).contains { $0.starts(with: path) } }
    try require(idle == nil, "--set \(idle ?? ""): \(reason)")
  }
}
