import ByzCommandLine
import ByzKeys
import ByzLaunch
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a node checks before any code of its topology runs.
extension NodeCommand {
  /// The name of the Secret with the keys; nil unless the node runs in a pod.
  private var secretName: String? { ProcessInfo.processInfo.environment[Pod.secretVariable] }

  func keyDirectory(for topology: Topology) throws -> KeyDirectory {
    try require(keys?.isEmpty != true, "--keys is empty; name a directory")
    if let keys { return KeyDirectory(path: keys) }
    if topology.security == .curve { return try .find(for: options.topology) }
    // The node needs no key then, but those of a site still demand their terms.
    return (try? KeyDirectory.find(for: options.topology)) ?? .beside(topology: options.topology)
  }

  /// Returns the terms; nil if the keys need none.
  func checkKeyAndTerms(of topology: Topology, _ consent: CodeConsent) throws -> Terms? {
    let node = try findNode(in: topology)
    let keys = try keyDirectory(for: topology)
    let terms = try keys.isOfSite ? checkingUsage { try checkTerms(of: topology, for: node, by: keys, consent) } : nil
    guard topology.security == .curve else { return terms }
    // In a pod, a missing key is no wrong usage: the next pod finds the Secret once it exists.
    if let secretName, !keys.holdsSecretKey(of: "\(node)") {
      throw Failure(
        description: "the Secret \(secretName) is missing, or has no \(node).secret; create it in this namespace with: "
          + "kubectl create secret generic \(secretName) --from-file=keys", nodeStatus: ExitStatus.temporary)
    }
    // With a wrong directory, the terms have not been checked.
    _ = try keys.key(of: node, in: topology, at: options.topology)
    return terms
  }

  /// Lets the node restart with `terms`, even if its site has compared those of its next run by then.
  func remember(_ terms: Terms, of keys: KeyDirectory, for directory: RunDirectory) {
    // A launcher has done so, and a pod has its own copy of the terms.
    guard launcher.launchedBy == nil, secretName == nil else { return }
    do { try KeyDirectory(path: RunDirectory.absolute(keys.path)).remember(for: directory, terms: terms) } catch {
      note("warning: this node can only restart while \(Terms.file(in: keys.path)) stays as it is: \(error)")
    }
  }

  private func checkTerms(of read: Topology, for node: NodeID, by keys: KeyDirectory, _ consent: CodeConsent) throws
    -> Terms
  {
    let path = options.topology
    let topology = try consent.permit(read, from: path)
    let terms = try Terms(of: topology, at: path, completedBy: Terms(savedIn: keys.path))
    let advice =
      secretName.map { "Then create the Secret \($0) again with --from-file=keys, and replace the Jobs" }
      ?? "If this node has a copy of its key, copy terms.txt beside it"
    let begun = runDirectory.flatMap { resume && !RunDirectory(path: $0).names(of: node).isEmpty ? $0 : nil }
    try terms.admit(
      to: topology.nodes[node]?.resolvedSite ?? "", by: keys,
      continuing: begun ?? parentDirectory(of: RunDirectory.absolute(path)), advice: advice)
    if !quiet { announce(terms, of: topology, for: [node]) }
    return terms
  }
}
