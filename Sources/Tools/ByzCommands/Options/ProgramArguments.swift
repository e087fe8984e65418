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

/// Prints the arguments that the programs of `nodes` get on standard error, each line once. Call it before a program
/// starts.
///
/// - Parameter nodes: returns the nodes that run from here; none for a process that belongs to no node.
package func announceArguments(of topologies: [Topology], at nodes: (Topology) -> [NodeID] = { _ in [] }) {
  var seen: Set<String> = []
  for line in topologies.flatMap({ $0.argumentLines(of: nodes($0)) }) where seen.insert(line).inserted { note(line) }
}
