import ByzGrid
import ByzOperations
import ByzSystem
import ArgumentParser
import ByzLaunch
import ByzModels
import ByzReport
import ByzRunStore
import ByzText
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

      Exit status: 0 if the topology is valid, 64 if not, or if it is for this host, which lacks its files or memory.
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
    let text =
      schema == .markdown
      ? Topology.reference(with: limits) : (schema == .grid ? Grid.schema : Topology.schema).description
    return try finish(printing: "\(text)\n")
  }

  private func check(_ path: String) throws -> Int32 {
    let topology = try read(path)
    if topology.isDescribed { _ = try checkingUsage(of: path) { try topology.described(by: topology.model) } }
    let report = TopologyReport(topology, file: path)
    let problems = problems(of: topology).map { "\(path): \($0)" }
    // The report says what a run needs, also if this host lacks it.
    let status = try finish(
      printing: all ? "\(report.tolerance)\n\n\(topology.yaml)\n\(report.text)\n" : "\(report.overview)\n")
    let areRemote = topology.nodes.values.contains { $0.host != nil }
    try require(problems.isEmpty || areRemote, problems.joined(separator: "\n"))
    for problem in problems { note("warning: \(problem.sanitized(atMost: 1_000)); check that on the hosts") }
    return status
  }

  /// Why `launch` would refuse `topology` on this host, as far as that shows without running any code.
  private func problems(of topology: Topology) -> [String] {
    // Nodes with a host or a site may have their files and their memory elsewhere.
    let here = topology.namesOtherHosts ? [] : topology.quorums.nodeIDs
    let withCommonData = topology.quorums.nodeIDs.filter { topology.nodes[$0]?.dataPath == nil }
    var problems = Preflight.missingData(
      for: here.isEmpty && !topology.model.hasProcess ? withCommonData : here, in: topology)
    problems += Preflight.missingCode(for: here, in: topology)
    if here.isEmpty { return problems }
    do {
      if topology.model.hasProcess { try Ledger.admit(topology.training.privacy) }
      try InitialModel(of: topology).checkFit()
    } catch { problems.append("\(error)") }
    let shortage = topology.isDescribed ? VectorPlacement(topology).problem(running: here, in: "runs") : nil
    return problems + [shortage].compactMap(\.self)
  }

  /// Accepts a topology for several hosts that lacks only keys: organisations check it before they create keys.
  private func read(_ path: String) throws -> Topology {
    do {
      return try overrides.read(path)
    } catch {
      let draft = try? TopologyDraft(
        file: path, overriding: overrides.fields.assignments, faults: overrides.faults)
      guard let read = draft?.topology, read.namesOtherHosts, read.nodes.values.contains(where: { $0.publicKey == nil })
      else { throw error }
      return read.placing([:], security: .curve)
    }
  }
}
