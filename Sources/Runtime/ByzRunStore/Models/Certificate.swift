import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Servers' signatures of one final model, as an exported file has them in its metadata.
///
/// The model's hash is no part of it, so that a reader must compute that from the file.
/// Documentation/results.md#model-files defines the format.
package struct Certificate: Equatable {
  /// The digest of the run's topology.
  let run: [UInt8]
  /// The text that `run` hashes; nil if the file lacks it.
  let settings: String?
  let generation: Int
  /// By server.
  package let signatures: [NodeID: [UInt8]]
  /// Nil if one person has run all nodes.
  var terms: SignedTerms?

  /// Whether the run had the terms of `topology`, or none.
  func hasTerms(of topology: Topology) -> Bool {
    guard let terms else { return true }
    let expected = SignedTerms(settings: topology.settingTerms, membersOf: topology, files: terms.files)
    return settings == nil ? terms.hash == expected.hash : terms == expected
  }

  /// Those of `servers` whose signature is valid for the model with `hash`.
  func signers(ofModel hash: Statement.Hash, among servers: Signatories) -> [NodeID] {
    servers.keys.keys.sorted().filter { server in
      let statement = Statement(by: server, of: .finalModel, in: generation, hash.bound(to: terms))
      return SignedStatement(statement, signature: signatures[server] ?? []).isGenuine(under: servers.keys, run: run)
    }
  }
}

extension Certificate {
  /// Nil unless `text` is a certificate. Its signatures are not checked.
  init?(_ text: String) {
    guard let members = (try? StrictJSON(text.utf8))?.members,
      case let settings = members["settings"]?.text?.text, let generation = members["generation"]?.number,
      let run = settings.map({ sha256(of: $0) }) ?? members[ExactText(EarlierReleases.digestMember)]?.bytes,
      members["precision"]?.text == "float32",
      let entries = members["signatures"]?.members
    else { return nil }
    var signatures: [NodeID: [UInt8]] = [:]
    for (name, entry) in entries {
      guard let server = NodeID(name.text), "\(server)" == name.text, let signature = entry.bytes else { return nil }
      signatures[server] = signature
    }
    self.init(run: run, settings: settings, generation: generation, signatures: signatures)
    if let hash = members["terms"]?.bytes, let first = settings == nil ? [] : members["term_settings"]?.lines,
      let files = members["files"]?.lines
    {
      terms = SignedTerms(hash: hash, settings: first, files: files)
    }
    guard members.count == (terms == nil ? 4 : settings == nil ? 6 : 7) else { return nil }
  }

  var text: String {
    let entries = signatures.map { (ExactText("\($0.key)"), StrictJSON.text(ExactText($0.value.hexadecimal))) }
    var members: [ExactText: StrictJSON] = [
      "settings": .text(ExactText(settings ?? "")), "generation": .number(generation),
      "precision": .text("float32"),
      "signatures": .object(Dictionary(uniqueKeysWithValues: entries)),
    ]
    if let terms {
      members["terms"] = .text(ExactText(terms.hash.hexadecimal))
      members["term_settings"] = .text(ExactText(terms.settings.joined(separator: "\n")))
      members["files"] = .text(ExactText(terms.files.joined(separator: "\n")))
    }
    return StrictJSON.object(members).written
  }
}

extension ExportedFile {
  /// Whether the file's certificate names the run of `topology`. Its signatures are not checked.
  package func namesRun(of topology: Topology) -> Bool {
    metadata.certificate.flatMap(Certificate.init).map { $0.run == topology.digest && $0.hasTerms(of: topology) }
      ?? false
  }
}

extension StrictJSON {
  fileprivate var bytes: [UInt8]? { text.flatMap { [UInt8](hexadecimal: $0.text) } }
  fileprivate var lines: [String]? { text?.lines.map(\.text) }
}

extension RunDirectory {
  /// A node may have got its final model in an earlier generation than its last one.
  private static let keptGenerations = 4

  /// The valid signatures of final models in the directory of `node`.
  package func finalSignatures(of node: NodeID, in topology: Topology) -> [SignedStatement] {
    finalSignatures(of: [node], in: topology)
  }

  /// Those in the directories of all `nodes`. Most have the same, which are checked and returned once.
  func finalSignatures(of nodes: some Sequence<NodeID>, in topology: Topology) -> [SignedStatement] {
    let limit = NodeFile.signatures.limit(in: topology)
    let files = nodes.compactMap { read(path(of: .signatures, $0), atMost: limit) }
    guard !files.isEmpty else { return [] }
    let run = topology.digest
    var seen: Set<Substring> = []
    return files.flatMap { String(decoding: $0, as: UTF8.self).split(separator: "\n") }
      .filter { seen.insert($0).inserted }
      .compactMap { line in
        [UInt8](hexadecimal: line)?.withUnsafeBytes { SignedStatement(at: $0, in: topology.quorums, steps: 1) }
      }
      .filter { $0.statement.isOfFinalModel && $0.isGenuine(under: topology.publicKeys, run: run) }
  }

  /// Adds signatures of a final model to the directory of `node`. Each replaces only the oldest of its server.
  package func add(_ signed: [SignedStatement], toSignaturesOf node: NodeID, in topology: Topology) throws {
    let all = finalSignatures(of: node, in: topology).filter { !signed.contains($0) } + signed
    let kept = topology.quorums.serverIDs.flatMap { server in
      all.filter { $0.statement.author == server }.suffix(Self.keptGenerations)
    }
    try replaceFile(at: path(of: .signatures, node), with: Data(kept.map { "\($0.bytes.hexadecimal)\n" }.joined().utf8))
  }

  /// The certificate with the most signatures for the model with `hash`; nil if no node here has one.
  ///
  /// Signatures prove their own origin, so those in the directories of all nodes count.
  package func certificate(ofModel hash: Statement.Hash, in topology: Topology) -> Certificate? {
    let nodes = topology.quorums.nodeIDs
    let signed = finalSignatures(of: nodes, in: topology)
    let candidates = Set(nodes.map { terms(of: $0, in: topology) }).flatMap { terms in
      Self.certificates(from: signed.filter { $0.statement.hash == hash.bound(to: terms) }, terms, in: topology)
    }
    return candidates.max { $0.signatures.count < $1.signatures.count }
  }

  package func isCertified(_ parameters: Vector, in topology: Topology) -> Bool {
    let certificate = certificate(ofModel: topology.exportedHash(of: parameters), in: topology)
    return certificate?.signatures.count ?? 0 >= topology.quorums.certificateSize
  }

  /// The files of signatures that have lines which are none.
  package func damagedSignatures(in topology: Topology) -> [String] {
    presentNodes.sorted().map { path(of: .signatures, $0) }.filter { file in
      guard let data = read(file, atMost: NodeFile.signatures.limit(in: topology)) else { return false }
      let lines = String(decoding: data, as: UTF8.self).split(separator: "\n")
      return lines.isEmpty || lines.contains { [UInt8](hexadecimal: $0)?.count != SignedStatement.length }
    }
  }

  /// Whether the signatures here are a certificate of any model.
  package func hasCertificate(in topology: Topology) -> Bool {
    guard topology.givesCertificate else { return false }
    let signed = finalSignatures(of: presentNodes, in: topology)
    return Dictionary(grouping: signed, by: \.statement.hash).values.contains { matching in
      Self.certificates(from: matching, nil, in: topology).contains {
        $0.signatures.count >= topology.quorums.certificateSize
      }
    }
  }

  /// Divides signatures of one hash by their generation.
  private static func certificates(from matching: [SignedStatement], _ terms: SignedTerms?, in topology: Topology)
    -> [Certificate]
  {
    let generations = Set(matching.map(\.statement.generation)).sorted()
    return generations.map { generation in
      let signatures = matching.filter { $0.statement.generation == generation }
      return Certificate(
        run: topology.digest, settings: topology.digestInput, generation: generation,
        signatures: signatures.reduce(into: [:]) { $0[$1.statement.author] = $1.signature }, terms: terms)
    }
  }
}
