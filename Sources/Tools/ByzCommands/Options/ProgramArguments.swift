import ArgumentParser
import ByzProtocol
import ByzSchema
import ByzTopology

/// What follows `--`. A command declares it after its other positional arguments.
package struct ProgramArguments: ParsableArguments {
  @Argument(
    parsing: .postTerminator,
    help: ArgumentHelp(
      "After --: arguments for the Python program, appended to those in the topology.", valueName: "argument"))
  private var values: [String] = []

  package init() {}

  /// The arguments as values of `--set`, so that they become a part of the run's topology.
  package var assignments: [String] { values.isEmpty ? [] : ["model.last_arguments=\(values.yamlList)"] }
}
