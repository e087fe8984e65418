import ByzCommandLine
import ByzKeys
import ByzLaunch
import ByzNode
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a launcher does in addition if it runs only one site's nodes.
extension RunLaunch {
  /// Checks the keys, the terms and the run's id. No code of the topology has run before, or runs for this.
  func checkTerms(of site: String) throws -> Terms {
    let keys = try localKeys()
    let faults = options.overrides.faults
    let draft = try TopologyDraft(file: topologyPath, overriding: options.assignments, faults: faults).topology
    try SiteKeys(site: site, topology: topologyPath, directory: keys).checkSecrets(in: draft)
    if let node = draft.quorums.nodeIDs.first(where: { draft.nodes[$0]?.publicKey == nil }) {
      throw UsageFailure(
        description: "\(topologyPath): \(node) has no public key; add the file of its site with byzsgd keys --import")
    }
    let consent = try options.code.consent(
      beside: topologyPath, assignments: options.assignments, faults: faults, isInRun: isTopologyOfRun)
    let read = try TopologyFile(path: topologyPath).read(overriding: options.assignments, faults: faults)
    let topology = try consent.permit(read, from: topologyPath)
    let terms = try Terms(of: topology, at: topologyPath)
    let nodes = try topology.nodes(ofSite: site)
    try checkingUsage(of: topologyPath) {
      try terms.admit(
        to: site, by: keys, continuing: previous?.directory.path,
        advice: isResuming ? "Then resume with --topology TOPOLOGY" : nil)
    }
    if !isResuming { try checkIDIsNew(in: topology, for: nodes, keys) }
    announce(terms, of: topology, for: nodes)
    return terms
  }

  private func checkIDIsNew(in topology: Topology, for nodes: [NodeID], _ keys: KeyDirectory) throws {
    for node in nodes {
      try require(
        !RestartRecord.mayHaveSigned(in: keys.signingRecords(of: "\(node)"), run: topology.digestText),
        "\(topologyPath): \(node) has already signed vectors of the run \(topology.runName), and signing its steps "
          + "again would look like an attack. Continue that run with byzsgd resume. For a new run, all sites write a "
          + "new id into their topology, as in run_id: second-run, and compare the terms again")
    }
  }
}

/// Prints what a site should see before its `nodes` start.
func announce(_ terms: Terms, of topology: Topology, for nodes: [NodeID]) {
  note("terms: \(terms.value)")
  note("addresses: \(Terms.addressValue(of: topology))")
  note(topology.ownChoices(of: nodes))
  for warning in topology.toleranceWarnings { note("warning: \(warning)") }
}

extension RunDirectoryOption {
  /// The directory of a site's new run. By default it has the run's name, so it is the same at all sites.
  func siteDirectory(for topology: Topology) throws -> RunDirectory {
    guard runDirectory == nil else { return try directory(for: topology) }
    let path = "runs/\(topology.runName)"
    try require(
      RunDirectory.isUnused(path),
      "\(path) is not empty; continue its run with byzsgd resume \(path), or name a new directory with --run-directory")
    return RunDirectory(path: RunDirectory.absolute(path))
  }
}
