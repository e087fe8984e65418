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

      Exit status: 0 if the topology is valid, 64 if not.
      """)

  @OptionGroup var options: TopologyOptions

  @Flag(help: "Also print every field, the quorums, the proven guarantees, and the costs in detail.")
  var all = false

  func perform() throws -> Int32 {
    let topology = try read()
    // A node with its own data path may have the data on another host. A site checks a program before it has any.
    let here = topology.quorums.nodeIDs.filter { topology.nodes[$0]?.dataPath == nil && topology.model.python == nil }
    let missing = Preflight.missingData(for: here, in: topology).map { "\(options.topology): \($0)" }
    let areRemote = here.allSatisfy { topology.nodes[$0]?.host != nil }
    try require(missing.isEmpty || areRemote, missing.joined(separator: "\n"))
    if let first = missing.first { note("warning: \(first); the hosts need it") }
    let report = TopologyReport(topology, file: options.topology)
    return try finish(
      printing: all ? "\(report.tolerance)\n\n\(topology.yaml)\n\(report.text)\n" : "\(report.overview)\n")
  }

  /// Accepts a topology that lacks only keys: organisations check it before they create keys.
  private func read() throws -> Topology {
    do {
      return try options.read()
    } catch {
      let overrides = options.overrides
      let draft = try? TopologyDraft(
        file: options.topology, overriding: overrides.fields.assignments, faults: overrides.faults)
      guard let read = draft?.topology, read.nodes.values.contains(where: { $0.publicKey == nil }) else { throw error }
      return read.placing([:], security: .curve)
    }
  }
}
