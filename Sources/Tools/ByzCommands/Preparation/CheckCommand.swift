import ArgumentParser
import ByzLaunch
import ByzReport
import ByzTopology

struct CheckCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "check",
    abstract: "Show what a topology tolerates and costs.",
    discussion: """
      Validates a topology, and prints how many nodes may attack or fail, what the run trains, and how much traffic \
      and memory it needs. It never executes code that the topology names, so you can check a file that you do not \
      trust. Use --all for such a file, since the short form omits most fields.

      For an editor, save the output of --schema topology as schema.json, and start each topology beside it with the \
      line "# yaml-language-server: $schema=schema.json". A YAML language server then completes and checks its fields.

      Exit status: 0 if the topology is valid, 64 if not.
      """)

  enum Schema: String, ExpressibleByArgument, CaseIterable { case topology, grid, markdown }

  @Argument(
    help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String?

  @OptionGroup var overrides: TopologyOverrides

  @Flag(help: "Also print every field, the quorums, the proven guarantees, and the costs in detail.")
  var all = false

  @Option(help: "Instead, print the JSON Schema of topologies or of a sweep's grids, or a page on all fields.")
  var schema: Schema?

  func perform() throws -> Int32 {
    guard let schema else { return try check(unwrap(topology, "name the topology to check, a YAML file")) }
    let isAlone = topology == nil && !all && overrides.faults.isEmpty && overrides.fields.assignments.isEmpty
    try require(isAlone, "--schema takes no topology and no other option")
    let text = schema == .markdown ? Topology.reference : (schema == .grid ? Grid.schema : Topology.schema).description
    return try finish(printing: "\(text)\n")
  }

  private func check(_ path: String) throws -> Int32 {
    let topology = try read(path)
    // A node with its own data path may have the data on another host. A site checks a program before it has any.
    let here = topology.quorums.nodeIDs.filter { topology.nodes[$0]?.dataPath == nil && topology.model.python == nil }
    let missing = Preflight.missingData(for: here, in: topology).map { "\(path): \($0)" }
    let areRemote = here.allSatisfy { topology.nodes[$0]?.host != nil }
    try require(missing.isEmpty || areRemote, missing.joined(separator: "\n"))
    if let first = missing.first { note("warning: \(first); the hosts need it") }
    let report = TopologyReport(topology, file: path)
    return try finish(
      printing: all ? "\(report.tolerance)\n\n\(topology.yaml)\n\(report.text)\n" : "\(report.overview)\n")
  }

  /// Accepts a topology that lacks only keys: organisations check it before they create keys.
  private func read(_ path: String) throws -> Topology {
    do {
      return try overrides.read(path)
    } catch {
      let draft = try? TopologyDraft(
        file: path, overriding: overrides.fields.assignments, faults: overrides.faults)
      guard let read = draft?.topology, read.nodes.values.contains(where: { $0.publicKey == nil }) else { throw error }
      return read.placing([:], security: .curve)
    }
  }
}
