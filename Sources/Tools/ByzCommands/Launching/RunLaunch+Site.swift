import ByzCrypto
import ByzLaunch
import ByzNode
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a launcher does in addition if it runs only one site's nodes.
extension RunLaunch {
  static let missingTerms = "your keys have no terms; run \(executableName) keys TOPOLOGY --site NAME"

  func checkOwnKeys() throws {
    // Without all keys, only a draft can be read.
    let draft = try checkingUsage { try TopologyDraft(file: topologyPath, overriding: options.assignments) }
    try admission().checkOwnKeys(in: draft.topology)
  }

  func admission() throws -> Admission {
    let run = previous?.directory ?? RunDirectory(path: RunDirectory.absolute(directoryPath))
    var admission = try Admission(topologyPath, options.code.sandbox, site: site, keys: options.hosts.keys, run: run)
    admission.hasLauncher = isPartOfSweep
    return admission
  }

  /// Checks the keys, the terms and the run's id, and confines the program. No code of the topology has run before.
  func admitSite(to topology: Topology, by consent: CodeConsent) throws -> AdmittedTopology {
    let admission = try admission()
    let nodes = try topology.nodes(ofSite: site)
    let admitted = try admission.admit(
      topology, for: nodes, by: consent, continuing: previous?.directory.path,
      advice: isResuming ? "Then resume with --topology TOPOLOGY" : nil)
    let terms = try unwrap(admitted.terms, Self.missingTerms)
    if !isResuming { try checkIDIsNew(in: topology, for: nodes, admission.keys()) }
    announce(terms, of: topology, for: nodes)
    try admission.storeGrants()
    return admitted
  }

  private func checkIDIsNew(in topology: Topology, for nodes: [NodeID], _ keys: KeyDirectory) throws {
    for node in nodes {
      try require(
        !RestartRecord.mayHaveSigned(in: keys.signingRecords(of: "\(node)"), run: topology.digestText),
        "\(topologyPath): \(node) has already signed vectors of the run \(topology.runName), and signing its steps "
          + "again would look like an attack. Continue that run with \(executableName) resume. For a new run, all "
          + "sites write a new id into their topology, as in run_id: second-run, and compare the terms again")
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
      "\(path) is not empty; continue its run with \(executableName) resume \(path), "
        + "or name a new directory with --run-directory"
    )
    return RunDirectory(path: RunDirectory.absolute(path))
  }
}
