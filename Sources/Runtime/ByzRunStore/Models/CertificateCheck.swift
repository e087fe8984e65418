import ByzPrograms
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology

/// What `byzsgd verify` finds out about an exported file. Documentation/results.md describes the fields.
package struct CertificateCheck: Encodable {
  package enum Outcome: String, Encodable {
    /// Enough servers have signed all tensors of the file.
    case certified
    /// As `certified`, but the file has further tensors, which no server has signed.
    case partlyCertified = "partly-certified"
    case notCertified = "not-certified"
  }

  package private(set) var outcome = Outcome.notCertified
  private(set) var reason = ""
  private let topologyDigest: String
  private var modelHash: String?
  private var generation: Int?
  private(set) var signedBy: [String] = []
  private var invalidSignatures: [String] = []
  private var signaturesNeeded: Int?
  private var byzantineServers: Int?
  private var addedTensors: [String] = []
  private var lackingTensors: [String] = []
  private var terms: String?
  private var sites: [String]?
  private var isProgramChecked = false

  /// Checks the file at `path` against `topology`, and against the files of `program` unless that is nil.
  package init(ofFileAt path: String, in topology: Topology, program: SealedProgram? = nil) {
    topologyDigest = topology.digestText
    signaturesNeeded = topology.quorums.certificateSize
    check(fileAt: path, in: topology, program)
  }

  /// Checks the file at `path` against the digest of a run, which vouches for the keys in the file's certificate.
  package init(ofFileAt path: String, digest: [UInt8]) {
    topologyDigest = digest.hexadecimal
    check(fileAt: path, in: nil, nil)
  }

  private mutating func check(fileAt path: String, in topology: Topology?, _ program: SealedProgram?) {
    do {
      try check(ExportedFile(path: path), in: topology, program)
    } catch {
      reason = "\(error)".sanitized(atMost: 1_000)
    }
  }

  private mutating func check(_ file: ExportedFile, in topology: Topology?, _ program: SealedProgram?) throws {
    let hash = try file.commonHash()
    guard let text = file.metadata.certificate else {
      throw Failure(
        description: "the file has no certificate. Servers sign only the model after the last step, in runs of "
          + "the agreed protocol that tolerate a Byzantine server")
    }
    modelHash = hash.bytes.hexadecimal
    if let format = (try? StrictJSON(text.utf8))?.members?["format"]?.number {
      throw Failure(description: "the file's certificate: \(EarlierReleases.problem(withLater: "\(format)"))")
    }
    guard let certificate = Certificate(text) else { throw Failure(description: "the file's certificate is damaged") }
    let run = certificate.run.hexadecimal
    guard run == topologyDigest else {
      let wrongTopology =
        ", or this is not the topology exactly as the nodes ran it. A run directory has that as topology.yaml, and as "
        + "topology-\(run.prefix(8)).yaml after a resume"
      throw Failure(
        description: "the certificate is of a run whose topology has the digest \(run), and this one has "
          + "\(topologyDigest). The file is of another run or was changed\(topology == nil ? "" : wrongTopology)")
    }
    guard let servers = topology.map(Signatories.init) ?? certificate.settings.flatMap(Signatories.init) else {
      throw Failure(
        description: "the certificate lacks the servers' keys; ask for a new export of the run, or for its topology")
    }
    if let topology { try checkTerms(of: certificate, in: topology, program) }
    terms = certificate.terms?.hash.hexadecimal
    generation = certificate.generation
    signaturesNeeded = servers.needed
    byzantineServers = servers.byzantine
    let signers = certificate.signers(ofModel: hash, among: servers)
    signedBy = signers.map(\.description)
    invalidSignatures = Set(certificate.signatures.keys).subtracting(signers).sorted().map(\.description)
    let metadata = file.metadata
    addedTensors = metadata.added.sorted().map(\.text)
    lackingTensors = metadata.local.union(metadata.frozen.keys).subtracting(metadata.added).sorted().map(\.text)
    guard !signers.isEmpty else {
      throw Failure(description: "no server has signed this model: the file or its certificate was changed")
    }
    reason = "\(signers.count) of \(servers.keys.count) servers have signed, and \(servers.needed) are needed"
    if signers.count >= servers.needed { outcome = addedTensors.isEmpty ? .certified : .partlyCertified }
  }

  private mutating func checkTerms(of certificate: Certificate, in topology: Topology, _ program: SealedProgram?) throws
  {
    guard let signed = certificate.terms else {
      if program == nil { return }
      throw Failure(
        description: "the certificate covers no program, since its run did not come from a proposal")
    }
    guard certificate.hasTerms(of: topology) else {
      throw Failure(
        description: "the certificate has other terms than this topology: a site's name, an argument or the name of "
          + "the program, or a setting differs, or the certificate was changed")
    }
    let files = Set(signed.files.filter { $0.hasPrefix(SealedProgram.linePrefix) })
    if let program, let line = files.symmetricDifference(program.lines).min() {
      throw Failure(description: "the run had another program; changed, added or missing is the \(line)")
    }
    sites = Set(topology.nodes.values.compactMap(\.resolvedSite)).sorted()
    isProgramChecked = program != nil
  }

  package var exitStatus: Int32 {
    switch outcome {
    case .certified: ExitStatus.completed
    case .partlyCertified: ExitStatus.partlyCertified
    case .notCertified: ExitStatus.failed
    }
  }

  /// Lines for a terminal.
  package var text: String {
    var lines = ["\(outcome.rawValue.replacing("-", with: " ")): \(reason)"]
    if !signedBy.isEmpty { lines.append("signed by: \(signedBy.joined(separator: ", "))") }
    if !invalidSignatures.isEmpty {
      lines.append("invalid signatures: \(invalidSignatures.prefix(20).joined(separator: ", "))")
    }
    if let modelHash { lines.append("model hash: \(modelHash)") }
    if !signedBy.isEmpty { lines.append("topology digest: \(topologyDigest)") }
    if outcome != .notCertified, let terms {
      lines.append("terms: \(terms)")
      let names = sites.map { "sites: \($0.map { $0.shown() }.joined(separator: ", "))" }
      lines.append(names ?? "sites and settings of the terms: not checked; that needs the topology")
      lines.append("program: \(isProgramChecked ? "all files are those of the terms" : "not checked; see --program")")
    }
    if outcome == .notCertified, signedBy.count > byzantineServers ?? 0 {
      lines.append("At least one honest server ended with these numbers, but others may have different ones.")
    }
    if outcome != .notCertified { lines += meaning.map { $0.wrapped(to: 100) } }
    return lines.map { "\($0)\n" }.joined()
  }

  private var meaning: [String] {
    let bound = byzantineServers == 1 ? "one server is" : "\(byzantineServers ?? 0) servers are"
    var lines = [
      "If at most \(bound) Byzantine, this proves that honest servers ended the run with these numbers, and "
        + "with these names of tensors, columns and classes. No other model of generation "
        + "\(generation ?? 0) of this run can be certified, unless a site has also reset its signing records, as with "
        + "a backup.",
      "That relies on the digest, which covers the servers' keys, so confirm it with the members of the run.",
      "It does not prove that the model is good, that it has no backdoor, or which data it has learned from.",
    ]
    if !addedTensors.isEmpty {
      lines.append(
        "Not covered: the tensors that a site has added, which may have any numbers: \(DataNames.shown(addedTensors)).")
    }
    if !lackingTensors.isEmpty {
      lines.append(
        "Not covered: the frozen and local tensors, which whatever loads the file must supply: "
          + "\(DataNames.shown(lackingTensors)).")
    }
    return lines
  }
}
