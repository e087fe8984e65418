import ByzPrograms
import ByzCrypto
import ByzModels
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// All that sites agree on before a run. Their nodes compare its hash in every message, and certificates cover it.
///
/// The topology's digest has only what nodes need to understand each other. A partner could keep it equal, and still
/// give one site another program, other arguments or timeouts, or another initial model.
package struct Terms {
  /// A line for each term. They have no paths of this host, so sites can compare them to find a difference.
  private let lines: [String]
  /// The copy whose hashes are among the lines; nil for saved terms, and for a run without Python files.
  package let program: SealedProgram?

  package static let fileName = NodeFile.terms.name

  /// Seals the program, and reads the initial model. Nothing is executed.
  ///
  /// - Parameters:
  ///   - topology: with the Python files that may run here. Other files might be secret.
  ///   - path: its file, for errors.
  /// - Throws: if sites that distrust each other must not run `topology`, or a file cannot be read.
  package init(of topology: Topology, at path: String) throws {
    try Self.checkUseBySites(of: topology, at: path)
    guard topology.security == .curve else {
      throw Failure(
        description: "\(path): links are not protected, so anyone could act in any site's name; use the topology "
          + "that \(executableName) accept has written")
    }
    // Not every node needs the initial model, so its name also tells its hash.
    let absent = topology.initialModel.flatMap { access($0, F_OK) == 0 ? nil : $0 }
    let named = absent?.firstMatch(of: /\/initial-([0-9a-f]{64})\.safetensors$/).map { String($0.1) }
    let initial = try (named ?? InitialModel(of: topology).hash()).map { ["initial model \($0)"] } ?? []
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

  /// The name that a site gives the initial model with this SHA-256.
  static func name(ofInitialModel hash: String) -> String { "initial-\(hash).safetensors" }

  package static func file(in directory: String) -> String { "\(directory)/\(fileName)" }

  package func save(in directory: String) throws {
    try replaceFile(at: Self.file(in: directory), with: Data(text.utf8))
  }

  private var text: String { lines.map { "\($0)\n" }.joined() }

  /// The SHA-256 of the terms, in groups for reading aloud.
  package var value: String { Self.grouped(hash.hexadecimal) }

  package var hash: [UInt8] { sha256(of: text) }

  /// Hexadecimal `digits` in groups of eight.
  package static func grouped(_ digits: String) -> String {
    stride(from: 0, to: digits.count, by: 8).map { digits.dropFirst($0).prefix(8) }.joined(separator: " ")
  }

  /// Checks the terms before a site's nodes start.
  ///
  /// - Parameters:
  ///   - run: the directory of a run that continues.
  ///   - advice: what else the user has to do after accepting a proposal, as a sentence without its full stop.
  /// - Throws: unless these are the terms that were accepted last with `keys`, or `run` was started here with them.
  package func admit(by keys: KeyDirectory, continuing run: String? = nil, advice: String? = nil) throws(Failure) {
    let started = try run.flatMap(OwnRun.saved)?.terms
    if started == value { return }
    let steps =
      "\(executableName) accept \(Membership.acceptedFile) restores what you accepted last, and any change needs a new "
      + "proposal" + (advice.map { ". \($0)" } ?? "")
    guard let accepted = try Terms(savedIn: keys.path) else {
      throw Failure(description: "\(Self.file(in: keys.path)) is missing; \(steps)")
    }
    guard accepted.value == value else {
      // The files of an earlier run differ from its own terms, rather than from those of the latest.
      let nodes = run.map { RunDirectory(path: $0) }.map { $0.presentNodes.map($0.nodeDirectory) } ?? []
      let ofRun = nodes.lazy.compactMap { try? Terms(savedIn: $0) }.first { $0.value == started }
      let changes = changedLines(from: (ofRun ?? accepted).lines, to: lines).map { "  \($0.sanitized(atMost: .max))\n" }
      throw Failure(description: "the terms are not those that you have accepted:\n\(changes.joined())\(steps)")
    }
    // An archive from a partner can replace this file together with the topology.
    if let record = try OwnKeys.saved(for: keys.path), record.terms != value {
      throw Failure(description: "\(Self.file(in: keys.path)) is not the file that byzsgd wrote there; \(steps)")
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
