import ByzCrypto
import ByzModels
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// All that sites agree on before a run, and the one value with which they compare it.
///
/// The topology's digest has only what nodes need to understand each other. A partner could keep it equal, and still
/// give one site another program, other arguments or timeouts, or another initial model.
package struct Terms {
  /// A line for each term. They have no paths of this host, so sites can compare them to find a difference.
  private let lines: [String]
  /// The copy whose hashes are among the lines; nil for saved terms, and for a run without Python files.
  package let program: SealedProgram?

  private static let initialModelPrefix = "initial model "
  static let fileName = NodeFile.terms.name

  /// Seals the program, and reads the initial model. Nothing is executed.
  ///
  /// - Parameters:
  ///   - topology: with the Python files that may run here. Other files might be secret.
  ///   - path: its file, for errors.
  ///   - saved: terms that supply the hash of the initial model if this host lacks its file. Not every node needs it.
  /// - Throws: if sites that distrust each other must not run `topology`, or a file cannot be read.
  package init(of topology: Topology, at path: String, completedBy saved: Terms? = nil) throws {
    try Self.checkUseBySites(of: topology, at: path)
    guard topology.security == .curve else {
      throw Failure(
        description: "\(path): links are not protected, so anyone could act in any site's name; remove security: none "
          + "if it is there, and exchange keys with \(executableName) keys --site")
    }
    let initial: [String]
    if let saved, let model = topology.initialModel, access(model, F_OK) != 0 {
      initial = saved.lines.filter { $0.hasPrefix(Self.initialModelPrefix) }
    } else {
      initial = try InitialModel(of: topology).hash().map { [Self.initialModelPrefix + $0] } ?? []
    }
    program = try topology.code().isEmpty ? nil : SealedProgram(of: topology.code(), in: topology, at: path)
    lines = topology.termLines + (program?.lines ?? []) + initial
  }

  /// The terms that were saved in `directory`; nil if there are none.
  package init?(savedIn directory: String) throws(Failure) {
    program = nil
    // The files of a Secret of Kubernetes are links.
    let path = URL(filePath: Self.file(in: directory)).resolvingSymlinksInPath().path
    do {
      let data = try UntrustedFile(path).read(atMost: RunDirectory.maxBytes)
      lines = data.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    } catch {
      if error.isMissing { return nil }
      throw Failure(description: "cannot read \(Self.file(in: directory)): \(error)")
    }
  }

  package static func file(in directory: String) -> String { "\(directory)/\(fileName)" }

  package func save(in directory: String) throws {
    try replaceFile(at: Self.file(in: directory), with: Data(text.utf8))
  }

  private var text: String { lines.map { "\($0)\n" }.joined() }

  /// The SHA-256 of the terms, in groups for reading aloud.
  ///
  /// It is not shortened: a partner chooses the keys that it sends to each site, so it can search for a collision.
  package var value: String { Self.value(of: text) }

  package var hash: [UInt8] { sha256(of: text) }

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
    return removed.map { "before: \($0.sanitized)" } + added.map { "now: \($0.sanitized)" }
  }

  /// Checks the terms before a site's nodes start.
  ///
  /// - Parameters:
  ///   - run: the directory of a run that continues.
  ///   - advice: what else the user has to do after a comparison, as a sentence without its full stop.
  /// - Throws: unless `byzsgd keys` has shown these terms last for `keys`, or `run` was started here with them.
  package func admit(to site: String, by keys: KeyDirectory, continuing run: String? = nil, advice: String? = nil)
    throws(Failure)
  {
    if run.flatMap({ OwnRun.saved(for: $0) })?.terms == value { return }
    let steps =
      "run \(executableName) keys TOPOLOGY --site \(site.shellQuoted.sanitized), "
      + "and compare its value with every other site"
      + (advice.map { ". \($0)" } ?? "")
    guard let shown = try Terms(savedIn: keys.path) else {
      throw Failure(description: "\(Self.file(in: keys.path)) is missing; \(steps)")
    }
    guard shown.value == value else {
      throw Failure(
        description: "the terms are not those whose value \(executableName) keys has shown:\n"
          + changes(since: shown).map { "  \($0)\n" }.joined()
          + "If all sites want this change, make it in your own files, \(steps)")
    }
    // An archive with a corrected proposal can replace this file together with the topology.
    if let record = OwnKeys.saved(for: keys.path), record.terms != value {
      throw Failure(
        description: "\(Self.file(in: keys.path)) is not the file that \(executableName) keys wrote there; \(steps)")
    }
  }

  /// Checks what sites need of a topology before they exchange keys. `path` is its file.
  package static func checkUseBySites(of topology: Topology, at path: String) throws(Failure) {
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
    if let model = topology.model as? SwiftModel {
      do { _ = try model.described(seed: topology.seed) } catch { return "\(error)" }
    }
    return topology.isDescribed
      ? topology.programProblem : "\(topology.programField): \(TopologyReport.howToDescribe(topology, at: path))"
  }
}
