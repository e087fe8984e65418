import ByzCrypto
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzText
import ByzTopology

extension ExportedFile {
  package static let certificateHint =
    "the file has signatures; \(executableName) verify FILE DIGEST, with the digest of its run, "
    + "says whether they certify it"

  /// The hash of the global model in hexadecimal.
  package func modelHash() throws -> String { try commonHash().bytes.hexadecimal }

  func commonHash() throws -> Statement.Hash { try hash(of: metadata.common) }

  /// The hash that also covers the added tensors, in hexadecimal; nil if there are none.
  package func hashOfAllTensors() throws -> String? {
    try metadata.added.isEmpty ? nil : hash(of: metadata.common.union(metadata.added)).bytes.hexadecimal
  }

  private func hash(of names: Set<ExactText>) throws -> Statement.Hash {
    try Self.hash(of: names.compactMap { file.header.tensors[$0] }, metadata: file.header.metadata) {
      try file.readPieces(of: $0, $1.append)
    }
  }

  /// The hash that Documentation/results.md#model-files defines.
  static func hash<Elements>(
    of tensors: [Safetensors.Tensor<Elements>], metadata: [ExactText: String],
    appending: (Elements, IncrementalHash) throws -> Void
  ) rethrows -> Statement.Hash {
    let hash = IncrementalHash()
    func append(_ texts: String...) {
      for text in texts { Array("\(text.utf8.count):\(text)".utf8).withUnsafeBytes(hash.append) }
    }
    // These bytes are a NaN. A model has none, so the hash of its numbers alone cannot be this one.
    withUnsafeBytes(of: UInt32.max, hash.append)
    let covered = metadata.filter { !ExportMetadata.unhashedKeys.contains($0.key) }
    for (key, text) in covered.sorted(by: { $0.key < $1.key }) { append("metadata", key.text, text) }
    for tensor in tensors.sorted(by: { $0.name < $1.name }) {
      append("tensor", tensor.name.text, tensor.type.rawValue, "\(tensor.shape)")
      try appending(tensor.elements, hash)
    }
    return Statement.Hash(hash.finish())
  }

  /// Lines for a terminal: the file's columns and classes, the tensors that it lacks, and its hashes.
  ///
  /// - Parameter isCertified: whether the file has enough valid signatures; nil if that was not checked.
  package func text(isCertified: Bool? = nil) throws -> String {
    var lines = names.columns.prefix(10).map { "columns: \(DataNames.shown($0))" }
    if !names.classes.isEmpty { lines.append("classes: \(DataNames.shown(names.classes))") }
    for (role, all, option) in [("frozen", Set(metadata.frozen.keys), ""), ("local", metadata.local, " --local")] {
      let lacking = all.subtracting(metadata.added).sorted().map(\.text)
      if lacking.isEmpty { continue }
      lines.append(
        "the file lacks the \(role) tensors \(DataNames.shown(lacking)), so whatever loads it must supply them; "
          + "\(executableName) export RUN FILE PROGRAM\(option) adds them")
    }
    lines.append("model hash: \(try modelHash())")
    switch isCertified {
    case _ where metadata.certificate == nil: break
    case nil: lines.append(Self.certificateHint)
    case false?: lines.append("the file has too few signatures for a certificate")
    case true?:
      lines.append("topology digest: \(metadata.certificate.flatMap(Certificate.init)?.run.hexadecimal ?? "")")
      lines.append("the file has a certificate; publish the digest, for \(executableName) verify FILE DIGEST")
    }
    if let hash = try hashOfAllTensors() {
      lines.append("hash of all tensors: \(hash)")
      lines.append(
        "The model hash does not vouch for the frozen, local or tied tensors that a site has added: "
          + "\(DataNames.shown(metadata.added.sorted().map(\.text))). Compare the hash of all tensors, too.")
    }
    return lines.map { "\($0)\n" }.joined()
  }
}
