import ByzSites
import ByzPrograms
import ArgumentParser
import ByzCrypto
import ByzLaunch
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct KeysCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "keys", abstract: "Create the keys of your own nodes.",
    discussion: """
      Each node has a key pair, which authenticates it and encrypts its connections. Public keys belong in the \
      topology. Never give a secret key to others. Existing keys are never overwritten.

      If all nodes are yours, this creates the missing keys, and adds the public ones to the topology:

        \(executableName) keys topology.yaml

      Organisations that do not trust each other use \(executableName) propose and accept instead.

      With --node and no topology, it creates one node's key, and prints the public key.
      """)

  @Argument(
    help: "The topology, a YAML file, to which public keys are added.", completion: .file(extensions: ["yaml", "yml"]))
  var topology: String?

  @Option(
    name: .customLong("node"),
    help: ArgumentHelp("A node that needs a key, such as server-0. Repeatable.", valueName: "id"))
  var nodes: [String] = []

  @Option(
    help: "The directory of the secret keys. Default: keys beside the topology, or in the current directory.",
    completion: .directory)
  var keys: String?

  func perform() throws -> Int32 {
    try require(keys?.isEmpty != true, "--keys is empty; name a directory")
    let ids = try nodes.map { name in
      try unwrap(NodeID(name.lowercased()), "--node '\(name)': must be a node such as server-0 or worker-3")
    }
    if let topology {
      try makeKeys(of: ids.isEmpty ? nil : Set(ids), in: topology)
    } else {
      try require(!ids.isEmpty, "keys: give a topology, or --node ID, or both")
      for id in ids { try makeKey(of: id) }
    }
    return ExitStatus.completed
  }

  private func makeKey(of id: NodeID) throws {
    let directory = KeyDirectory(path: keys ?? "keys")
    let file = directory.file(of: "\(id)")
    let exists = directory.holdsSecretKey(of: "\(id)")
    let key = try exists ? directory.secretKey(of: "\(id)") : directory.makeSecretKey(of: "\(id)")
    note(
      exists
        ? "\(file) already exists; this is its public key"
        : "created the secret key \(file); keep it on this host, because it authenticates \(id)")
    try StandardOutput.write(Data("public_key: \"\(key.publicKey)\"\n".utf8))
  }

  private func makeKeys(of nodes: Set<NodeID>?, in path: String) throws {
    let directory = keys.map { KeyDirectory(path: $0) } ?? KeyDirectory.beside(topology: path)
    try require(!directory.isOfSite, "\(directory.path) has the keys of one site; \(executableName) accept makes these")
    let assignment = try checkingUsage { try KeyAssignment(file: path, directory: directory, nodes: nodes) }
    try checkingUsage(assignment.write)
    for key in assignment.newKeys { Authorship.record(key, in: path) }
    if !assignment.newKeys.isEmpty, assignment.topology?.code().isEmpty == false, !Authorship.hasWritten(path) {
      note(
        "note: with all keys, the program counts as your own, and runs WITHOUT a sandbox. If others have proposed it, "
          + "ask them for a file of \(executableName) propose instead")
    }
    var lines = assignment.decisions.sorted { $0.key < $1.key }.compactMap { id, decision in
      let file = directory.file(of: "\(id)")
      return switch decision {
      case .complete: nil as String?
      case .elsewhere: "\(id): skipped; \(path) has its public key, but there is no \(file)"
      case .missing: "\(id): has no public key in \(path) yet"
      case .published: "\(id): added the public key of \(file) to \(path)"
      case .generated: "\(id): created \(file), and added its public key to \(path)"
      }
    }
    if !assignment.decisions.values.contains(where: { $0 == .generated || $0 == .published }) {
      let whichNodes = nodes == nil ? "every node" : "each of these nodes"
      lines.append("nothing to do: \(whichNodes) has its public key in \(path)")
    }
    try StandardOutput.write(Data(lines.map { "\($0)\n" }.joined().utf8))
    if assignment.topology?.security == Security.none {
      note("\(path) contains security: none, so its keys are not used; remove that line")
    }
  }
}
