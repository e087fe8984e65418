import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The proof that a node has signed two different vectors of one kind, step and generation, as a file. Anyone with the
/// run's topology can verify it.
package struct EvidenceFile: Codable, Sendable {
  /// A vector's SHA-256 hash and the node's Ed25519 signature (`KeySigner` defines what is signed), in hexadecimal.
  package struct Vector: Codable, Sendable {
    package let hash: String
    package let signature: String
  }

  /// The node that equivocated.
  package let node: String
  /// The digest of the run's topology.
  package let run: String
  /// The kind of the vectors: model, momentum, or gather (a server's model before a gather).
  package let kind: String
  package let step: Int
  package let generation: Int
  package let vectors: [Vector]
  /// Only later releases write it.
  private var format: Int?

  init(_ evidence: Evidence, in topology: Topology) {
    node = "\(evidence.author)"
    run = topology.digestText
    kind = if case .vector(let kind, _) = evidence.subject { kind.signedName } else { "" }
    step = evidence.statements[0].statement.step
    generation = evidence.statements[0].statement.generation
    vectors = evidence.statements.map {
      Vector(hash: $0.statement.hash.bytes.hexadecimal, signature: $0.signature.hexadecimal)
    }
  }

  static let maxBytes = 4096

  /// Reads the proof at `path`, a file or a pipe that the user named.
  package static func read(_ path: String) throws(Failure) -> EvidenceFile {
    let data: Data
    do {
      data = try readNamedFile(path, atMost: maxBytes)
    } catch {
      throw Failure(description: "cannot read \(path): \(error)")
    }
    guard let file = try? JSON.value(EvidenceFile.self, in: data) else {
      throw Failure(
        description: "\(path) is not a proof; nodes write proofs as evidence-NODE.json, and models end in .safetensors")
    }
    if let format = file.format {
      throw Failure(description: "\(path): \(EarlierReleases.problem(withLater: "\(format)"))")
    }
    return file
  }

  /// Verifies the proof for a run of `topology`: both signatures must be the node's, under different vectors.
  package func check(in topology: Topology) throws(Failure) -> Evidence {
    func fail(_ reason: String) -> Failure { Failure(description: reason) }
    guard let node = NodeID(node), topology.quorums.contains(node) else {
      throw fail("there is no node '\(node.sanitized)' in the topology")
    }
    guard run == topology.digestText else {
      throw fail(
        "it is from another run: its topology has the digest \(run.sanitized), and this one \(topology.digestText)")
    }
    guard topology.publicKeys[node] != nil else { throw fail("the topology has no public key of \(node)") }
    guard let kind = VectorKind.allCases.first(where: { $0.signedName == self.kind }), vectors.count == 2 else {
      throw fail("it does not name two vectors of one kind")
    }
    let statements = vectors.compactMap { vector -> SignedStatement? in
      guard let hash = [UInt8](hexadecimal: vector.hash), hash.count == Statement.Hash.length,
        let signature = [UInt8](hexadecimal: vector.signature)
      else { return nil }
      return SignedStatement(
        Statement(by: node, of: .vector(kind, step: step), in: generation, Statement.Hash(hash)), signature: signature)
    }
    guard statements.count == 2, let evidence = Evidence(statements[0], statements[1]) else {
      throw fail("it does not name two different vectors")
    }
    // Both need the same form, since an honest node's vector has another hash in each.
    let isGenuine = [SignedStatement.isGenuine, SignedStatement.isGenuineInFirstFormat].contains { isGenuine in
      evidence.statements.allSatisfy { isGenuine($0)(topology.publicKeys, topology.digest) }
    }
    guard isGenuine else { throw fail("\(node) has not signed both vectors") }
    return evidence
  }
}

extension RunDirectory {
  /// Writes a proof of equivocation into the directory of `node`, which found it.
  package func write(_ evidence: Evidence, of node: NodeID, in topology: Topology) throws {
    try JSON.write(EvidenceFile(evidence, in: topology), to: self.evidence(against: evidence.author, of: node))
  }

  /// The valid proofs in the directory of `node`.
  package func proofs(of node: NodeID, in topology: Topology) -> [(evidence: Evidence, path: String)] {
    names(of: node).filter { NodeFile.called($0, in: topology)?.file.name == NodeFile.evidence.name }.compactMap {
      name in
      let path = "\(nodeDirectory(of: node))/\(name)"
      let data = read(path, atMost: EvidenceFile.maxBytes)
      return data.flatMap { try? JSON.value(EvidenceFile.self, in: $0).check(in: topology) }.map { ($0, path) }
    }
  }

  /// The nodes proven to have equivocated, each with a proof and the nodes that have one. Proofs are verified again, so
  /// the directories may come from anywhere.
  package func convictions(in topology: Topology) -> [Conviction] {
    guard topology.areVectorsSigned else { return [] }
    var proofs: [NodeID: (evidence: Evidence, path: String, holders: [NodeID])] = [:]
    for node in topology.quorums.nodeIDs {
      for (evidence, path) in self.proofs(of: node, in: topology) {
        proofs[evidence.author, default: (evidence, path, [])].holders.append(node)
      }
    }
    return proofs.sorted { $0.key < $1.key }.compactMap { _, proof in
      Conviction(proof.evidence, provenTo: proof.holders, proof: String(proof.path.dropFirst(path.count + 1)))
    }
  }
}

extension [Conviction] {
  /// Why a run with `topology` cannot continue after these, a sentence each.
  package func blockages(in topology: Topology) -> [String] { topology.blockages(by: compactMap { NodeID($0.node) }) }
}

/// A node that is proven to have equivocated.
package struct Conviction: Codable, Sendable, Equatable {
  package let node: String
  /// The kind and the step of the two vectors.
  package let kind: String
  package let step: Int
  /// The nodes that have a proof.
  package let provenTo: [String]
  /// The path of a proof in the run directory; nil in a simulated run, in which nothing is signed.
  package let proof: String?

  package init?(_ evidence: Evidence, provenTo holders: [NodeID], proof: String? = nil) {
    guard case .vector(let kind, let step) = evidence.subject else { return nil }
    node = "\(evidence.author)"
    self.kind = kind.signedName
    self.step = step
    provenTo = holders.map(\.description)
    self.proof = proof
  }

  package var whereProven: String {
    let holders = provenTo.count == 1 ? "\(provenTo[0]) has" : "\(provenTo.count) nodes have"
    return "Its signatures prove it. \(holders) the proof" + (proof.map { ", for example in \($0)." } ?? ".")
  }

  /// `worker-5 signed two different vectors as its momentum of step 12`.
  package var sentence: String {
    let name = kind == "gather" ? "model before the gather" : kind
    return "\(node) signed two different vectors as its \(name) of step \(step)"
  }
}
