import ByzSites
import ByzPrograms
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
  func admission() throws -> Admission {
    let run = previous?.directory ?? RunDirectory(path: RunDirectory.absolute(directoryPath))
    var admission = try Admission(
      topologyPath, choice: options.code.sandbox, site: site, keys: options.hosts.keys, run: run)
    admission.hasLauncher = isPartOfSweep
    return admission
  }

  /// Checks the keys, the terms and the run's id, and confines the program. No code of the topology has run before.
  func admitSite(to topology: Topology, by consent: CodeConsent) throws -> AdmittedTopology {
    let admission = try admission()
    let nodes = try topology.nodes(ofSite: site)
    let admitted = try admission.admit(topology, for: nodes, by: consent, continuing: nil, advice: nil)
    if !isResuming { try checkIDIsNew(in: topology, for: nodes, admission.keys()) }
    if let terms = admitted.terms { announce(terms, of: topology, for: nodes) }
    return admitted
  }

  private func checkIDIsNew(in topology: Topology, for nodes: [NodeID], _ keys: KeyDirectory) throws {
    for node in nodes {
      let records = keys.signingRecords(of: "\(node)")
      try require(
        !topology.areVectorsSigned || isDirectory(records) || !keys.hasMarkOfRecords("\(node)"),
        "the signing records \(records) are missing, so \(node) cannot tell a new run from one that it has signed. "
          + "For a new run, make a new key. To rejoin a run, make an empty directory in their place")
      try require(
        !RestartRecord.mayHaveSigned(in: records, run: topology.digestText),
        "\(node) has already signed vectors of the run \(topology.runName), and signing its steps again would look "
          + "like an attack. Restore runs/\(topology.runName), or ask for a proposal with another name")
    }
  }
}

/// Prints what a site should see before its `nodes` start.
func announce(_ terms: Terms, of topology: Topology, for nodes: [NodeID]) {
  note("terms: \(terms.value)")
  note(topology.ownChoices(of: nodes))
  for warning in topology.toleranceWarnings { note("warning: \(warning)") }
}
