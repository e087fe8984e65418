import ByzKeys
import ByzProtocol
import ByzRecord
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

/// All that sites agree on before a run, and the one value with which they compare it.
///
/// The topology's digest has only what nodes need to understand each other. A partner could keep it equal, and still
/// give one site another program, other arguments or timeouts, or another initial model.
package struct Terms: Equatable {
  /// A line for each term. They have no paths of this host, so sites can compare them to find a difference.
  private let lines: [String]

  /// Reads the program's files and the initial model, and executes none of them.
  ///
  /// - Parameters:
  ///   - topology: with the Python files that may run here. Other files might be secret.
  ///   - path: its file, for errors.
  /// - Throws: if sites that distrust each other must not run `topology`, or a file cannot be read.
  package init(of topology: Topology, at path: String) throws {
    try Self.checkUseBySites(of: topology, at: path)
    guard topology.security == .curve else {
      throw Failure(
        description: "\(path): links are not protected, so anyone could act in any site's name; remove security: none "
          + "if it is there, and exchange keys with byzsgd keys --site")
    }
    let initial = try InitialModel(of: topology).hash().map { ["initial model \($0)"] } ?? []
    lines = try topology.termLines + AgreedFiles.all(of: topology).flatMap { try $0.lines() } + initial
  }

  /// The terms that were saved in `directory`; nil if there are none.
  package init?(savedIn directory: String) throws(Failure) {
    do {
      let data = try UntrustedFile(Self.file(in: directory)).read(atMost: RunDirectory.maxBytes)
      lines = data.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    } catch {
      if error.isMissing { return nil }
      throw Failure(description: "cannot read \(Self.file(in: directory)): \(error)")
    }
  }

  package static func file(in directory: String) -> String { "\(directory)/terms.txt" }

  package func save(in directory: String) throws {
    try replaceFile(at: Self.file(in: directory), with: Data(text.utf8))
  }

  private var text: String { lines.map { "\($0)\n" }.joined() }

  /// The SHA-256 of the terms, in groups for reading aloud.
  ///
  /// It is not shortened: a partner chooses the keys that it sends to each site, so it can search for a collision.
  package var value: String { Self.value(of: text) }

  /// A second value, of the servers' addresses. With a wrong one, a proposer could cut a site off from honest servers.
  /// They are no terms, since a site that uses a tunnel has addresses of its own.
  package static func addressValue(of topology: Topology) -> String {
    let lines = topology.quorums.serverIDs.map { "\($0) \((topology.nodes[$0]?.address ?? "").debugDescription)\n" }
    return value(of: lines.joined())
  }

  private static func value(of text: String) -> String {
    let hash = sha256(of: text)
    return stride(from: 0, to: hash.count, by: 4).map { Array(hash[$0..<$0 + 4]).hexadecimal }.joined(separator: " ")
  }

  /// Some lines that only `previous` or only these terms have, for a terminal.
  package func changes(since previous: Terms) -> [String] {
    let removed = Set(previous.lines).subtracting(lines).sorted().prefix(5)
    let added = Set(lines).subtracting(previous.lines).sorted().prefix(5)
    return removed.map { "before: \($0.harmless)" } + added.map { "now: \($0.harmless)" }
  }

  /// - Throws: unless these are the terms that `byzsgd keys` has shown last for the directory `keys`.
  package func checkShown(to site: String, by keys: KeyDirectory) throws(Failure) {
    let steps =
      "run byzsgd keys TOPOLOGY --site \(site.shellQuoted.harmless), and compare its value with every other site"
    guard let shown = try Terms(savedIn: keys.path) else {
      throw Failure(description: "\(Self.file(in: keys.path)) is missing; \(steps)")
    }
    guard shown != self else { return }
    throw Failure(
      description: "the terms are not those whose value byzsgd keys has shown:\n"
        + changes(since: shown).map { "  \($0)\n" }.joined()
        + "If all sites want this change, make it in your own files, \(steps)")
  }

  /// Checks what sites need of a topology before they exchange keys. `path` is its file.
  static func checkUseBySites(of topology: Topology, at path: String) throws(Failure) {
    if let problem = problemForSites(in: topology, at: path) { throw Failure(description: "\(path): \(problem)") }
  }

  private static func problemForSites(in topology: Topology, at path: String) -> String? {
    if let node = topology.faults.keys.min() {
      return "faults: \(node) would attack or fail on purpose; a run of several sites has no faults, so remove them"
    }
    if let node = topology.quorums.nodeIDs.first(where: { topology.nodes[$0]?.resolvedSite == nil }) {
      return "\(node) belongs to no site; list each node with its site or host"
    }
    if let server = topology.quorums.serverIDs.first(where: { topology.nodes[$0]?.address == nil }) {
      return "\(server) has no address, so other sites cannot reach it; add one to its entry"
    }
    if topology.launch.files?.isEmpty == false, Ledger.isCurrentLimited {
      return "launch.files: this site's ledger has a limit, and the hash of a file can reveal data in it; leave it out"
    }
    return topology.isDescribed ? nil : "model.python: \(TopologyReport.howToDescribe(path))"
  }
}
