import ByzSystem
import ArgumentParser
import ByzReport
import ByzText
import ByzTopology

struct TopologyOverrides: ParsableArguments {
  @OptionGroup var fields: FieldOverrides

  @Option(
    name: .customLong("fault"),
    help: ArgumentHelp(
      "Make a node attack or fail, as in worker-3=reversed:scale=10. \(executableName) faults lists the names, and "
        + "'none' removes a node's faults. Repeated options add up.", valueName: "node=fault"))
  var faults: [String] = []

  /// Never executes code that the topology names. `TopologyFile.read` explains the parameters.
  func read(_ path: String, assuming defaults: [String] = [], preferring isOfRun: ((Topology) -> Bool)? = nil) throws
    -> Topology
  {
    try checkingUsage {
      try TopologyFile(path: path)
        .read(overriding: fields.assignments, faults: faults, assuming: defaults, preferring: isOfRun)
    }
  }

  /// - Throws: `UsageFailure` if the topology does not describe its Python model, which its digest includes.
  func readDescribed(_ path: String, assuming defaults: [String] = [], preferring isOfRun: ((Topology) -> Bool)? = nil)
    throws -> Topology
  {
    let topology = try read(path, assuming: defaults, preferring: isOfRun)
    try require(
      topology.isDescribed, "\(path): \(topology.programField): \(TopologyReport.howToDescribe(topology, at: path))")
    return topology
  }
}

struct TopologyOptions: ParsableArguments {
  @Argument(
    help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String

  @OptionGroup var overrides: TopologyOverrides

  /// Never executes code that the topology names.
  func read() throws -> Topology { try overrides.read(topology) }
}
