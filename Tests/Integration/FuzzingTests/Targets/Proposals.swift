import ByzTopology

@testable import ByzSites
@testable import ByzLaunch

extension FuzzTarget {
  /// A proposal without its last line. The target adds the checksum, or no changed input would reach the parser.
  static let proposal = FuzzTarget(name: "proposal", seeds: { [try proposalBody()] }) { input in
    guard let accepted = try? Proposal(Proposal.addingChecksum(to: Array(input)), name: "fuzzed") else { return }
    for name in accepted.program.keys {
      let parts = name.split(separator: "/", omittingEmptySubsequences: false)
      let isSafe = parts.allSatisfy { !$0.isEmpty && !$0.hasPrefix(".") && $0 != "__pycache__" }
      try demand(isSafe, "the file '\(name)' is hidden, or outside of the program's directory")
      try demand(name.utf8.allSatisfy { 32...126 ~= $0 }, "the name '\(name)' is not printable ASCII")
    }
    let proposed = accepted.topology
    try demand(proposed == proposed.asProposed, "this topology has a choice of a host:\n\(proposed.yaml)")
    let fields = try proposed.fieldLines().map { line in line.prefix { $0 != ":" } }
    try demand(Set(fields).count == fields.count, "two fields of this topology have one name:\n\(proposed.yaml)")
  }
}

private func proposalBody() throws -> [UInt8] {
  let text = """
    run_id: first
    model: {python: model.py, tensors: {w: [2]}}
    servers: {nodes: [{id: server-0, host: alpha, address: "tcp://alpha:7000"}]}
    workers: {nodes: [{id: worker-0, host: beta}]}
    """
  let yaml = try TopologyDraft(yaml: text, file: "/seed.yaml").topology.asProposed.yaml
  let files = "4 program/model.py\npass\n0 program/parts/__init__.py\n\n"
  return Array("\(Proposal.heading)\(files)\(yaml.utf8.count) topology\n\(yaml)\n".utf8)
}
