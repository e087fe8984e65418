import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension KeyDirectory {
  /// Whether `byzsgd keys --site` has made keys here, so that nodes may only run the terms that the site has compared.
  ///
  /// No topology has a say in this, not even by the names of its nodes.
  package var isOfSite: Bool {
    access(Terms.file(in: path), F_OK) == 0 || entries.contains { isMarkedForSite(String($0.prefix { $0 != "." })) }
  }
}

/// One site's part in the exchange of keys. The site keeps the topology that it has read, and only adds public keys.
package struct SiteKeys {
  package let site: String
  /// The site's copy of the topology.
  private let path: String
  private let directory: KeyDirectory

  /// - Parameter site: nil for the site whose secret keys are in `directory`.
  package init(site: String?, topology path: String, directory: KeyDirectory) throws {
    self.path = path
    self.directory = directory
    self.site = try site ?? Self.owner(of: directory, in: TopologyDraft(file: path).topology)
  }

  private static func owner(of directory: KeyDirectory, in topology: Topology) throws(Failure) -> String {
    let held = topology.nodes.filter { directory.holdsSecretKey(of: "\($0.key)") }
    let sites = Set(held.values.compactMap(\.resolvedSite))
    guard sites.count == 1, let site = sites.first else {
      throw Failure(
        description: "\(directory.path) has the secret keys of \(sites.count) sites, so name yours with --site")
    }
    let hosts = topology.hostNames(of: Array(held.keys))
    return hosts.count == 1 ? hosts[0] : site
  }

  /// Creates the keys that the site's nodes lack, and adds them to the topology.
  ///
  /// - Parameter isAdopting: whether the user vouches for the keys that are already in the directory.
  /// - Returns: the path of the file with the public keys, which is beside the topology.
  package func create(isAdopting: Bool = false) throws -> String {
    let topology = try TopologyDraft(file: path).topology
    let own = try topology.nodes(ofSite: site)
    try Terms.checkUseBySites(of: topology, at: path)
    if !isAdopting { try checkOrigin(of: own) }
    try checkSecrets(of: own.filter { topology.nodes[$0]?.publicKey != nil }, in: topology)
    try KeyAssignment(file: path, directory: directory, nodes: Set(own)).write()
    let keys = try own.map { ($0, try directory.secretKey(of: "\($0)").publicKey) }
    // No other user may replace a key or the terms, even if the directory already existed.
    chmod(directory.path, 0o700)
    for node in own { try directory.markForSite("\(node)") }
    try updateRecord { $0.publicKeys.formUnion(keys.map(\.1.description)) }
    let file = PublicKeyFile(site: site, keys: Dictionary(uniqueKeysWithValues: keys))
    let destination = "\(path.throughLastSlash)\(site.pathNames.joined(separator: "-")).pub"
    try replaceFile(at: destination, with: Data(file.text.utf8))
    return destination
  }

  /// Saves the terms whose value the user gets to compare.
  package func save(_ terms: Terms) throws {
    try terms.save(in: directory.path)
    try updateRecord { $0.terms = terms.value }
  }

  private func updateRecord(_ change: (inout OwnKeys) -> Void) throws {
    var record = OwnKeys.saved(for: directory.path) ?? OwnKeys()
    change(&record)
    try record.save(for: directory.path)
  }

  /// - Throws: unless each of the site's nodes has a public key in `topology` whose secret key was made here.
  package func checkSecrets(in topology: Topology) throws {
    let own = try topology.nodes(ofSite: site)
    try checkOrigin(of: own)
    try checkSecrets(of: own, in: topology)
  }

  /// The command that creates this site's keys.
  private var command: String {
    let isBeside =
      RunDirectory.absolute(directory.path) == RunDirectory.absolute(KeyDirectory.beside(topology: path).path)
    let topology = TopologyFile(path: path).isInRun ? "TOPOLOGY" : path.shellQuoted
    return "\(executableName) keys \(topology) --site \(site.shellQuoted.sanitized)"
      + (isBeside ? "" : " --keys \(directory.path.shellQuoted)")
  }

  /// A proposal can bring a directory `keys` with secret keys, signing records or terms, or a link of that name.
  private func checkOrigin(of nodes: [NodeID]) throws {
    let held = nodes.map(\.description).filter(directory.holdsSecretKey)
    let foreign: String?
    if let record = OwnKeys.saved(for: directory.path) {
      foreign = try held.first { try !record.publicKeys.contains("\(directory.secretKey(of: $0).publicKey)") }
        .map(directory.file)
    } else {
      foreign = held.isEmpty && directory.entries.isEmpty && !isLink(directory.path) ? nil : directory.path
    }
    guard let foreign else { return }
    throw Failure(
      description:
        "this account has no record that \(executableName) keys --site made \(foreign). If it came with the proposal, "
        + "its sender could act in your name: delete it, and warn the other sites. Only if you made it yourself, in "
        + "another directory, run \(command) --adopt")
  }

  private func checkSecrets(of nodes: [NodeID], in topology: Topology) throws {
    for node in nodes {
      guard let key = topology.nodes[node]?.publicKey else {
        throw Failure(description: "\(path): your node \(node) has no public key yet; run \(command)")
      }
      guard directory.holdsSecretKey(of: "\(node)") else {
        let held = topology.hostNames(of: topology.quorums.nodeIDs.filter { directory.holdsSecretKey(of: "\($0)") })
        if held.count == 1, held[0] != site, held[0].contains("/") {
          throw Failure(description: "\(directory.path) lacks the key of \(node), and has those of --site \(held[0])")
        }
        throw Failure(
          description: "\(path): your node \(node) has a public key whose secret key is not in \(directory.path). "
            + "Whoever has that secret key can act in your name. If it is yours, name its directory with --keys; "
            + "otherwise remove this public_key, and run \(command)")
      }
      _ = try directory.secretKey(of: node, matching: key, in: path)
    }
  }

  /// Adds the keys in other sites' files to the topology. It writes nothing unless all files are acceptable.
  ///
  /// - Returns: the number of new keys.
  package func importKeys(from files: [String]) throws -> Int {
    let draft = try TopologyDraft(file: path)
    // All own keys are then in the topology, where no file can replace them.
    try checkSecrets(in: draft.topology)
    var known = draft.topology.nodes.compactMapValues(\.publicKey).mapValues { (key: $0, source: path) }
    var added: [NodeID: PublicKey] = [:]
    let parts = try files.flatMap { path in try PublicKeyFile.parts(ofFileAt: path).map { (path.sanitized, $0) } }
    for (name, file) in parts {
      try checkNodes(of: file, named: name, in: draft.topology)
      for (node, key) in file.keys.sorted(by: { $0.key < $1.key }) where known[node]?.key != key {
        if let other = known[node] {
          let advice =
            file.site == site
            ? "another party has sent keys in your name, so warn the other sites"
            : "ask \(file.site.shown()) which one is genuine, and remove the other"
          throw Failure(description: "\(name) and \(other.source) have different keys for \(node); \(advice)")
        }
        if let (owner, other) = known.first(where: { $0.value.key.linkKey == key.linkKey }) {
          throw Failure(
            description: "\(name): the key of \(node) is that of \(owner) in \(other.source); each node needs its own")
        }
        known[node] = (key, name)
        added[node] = key
      }
    }
    if !added.isEmpty { try editFile(at: path, from: draft.text, to: draft.inserting(added)) }
    return added.count
  }

  private func checkNodes(of file: PublicKeyFile, named name: String, in topology: Topology) throws(Failure) {
    let expected = (try? topology.nodes(ofSite: file.site)) ?? []
    guard expected.isEmpty || Set(expected) != Set(file.keys.keys) else { return }
    func list(_ nodes: [NodeID]) -> String {
      nodes.isEmpty ? "no node" : nodes.map(\.description).joined(separator: ", ").sanitized
    }
    throw Failure(
      description: "\(name) has keys for \(list(file.keys.keys.sorted())), but in \(path), the site "
        + "\(file.site.shown()) has \(list(expected)); its sender has another topology, or claims nodes of others")
  }

  /// The sites whose keys the topology still lacks.
  package func missingSites() throws -> [String] {
    let topology = try TopologyDraft(file: path).topology
    return topology.hostNames(of: topology.quorums.nodeIDs.filter { topology.nodes[$0]?.publicKey == nil })
  }
}
