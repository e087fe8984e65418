import ByzKeys
import ByzNumerics
import ByzProtocol
import ByzPython
import ByzText
import ByzTopology
import ByzWorkload

extension ExportedFile {
  package static let certificateHint =
    "the file has a certificate; check it with byzsgd verify FILE TOPOLOGY, with the topology of its run"

  /// The hash of the common model in hexadecimal; nil for a file of the old format.
  package func modelHash() throws -> String? { try commonHash()?.bytes.hexadecimal }

  func commonHash() throws -> Statement.Hash? { try notes.isOld ? nil : hash(of: notes.common) }

  /// The hash that also covers the added tensors, in hexadecimal; nil if there are none.
  package func hashOfAllTensors() throws -> String? {
    try notes.added.isEmpty ? nil : hash(of: notes.common.union(notes.added)).bytes.hexadecimal
  }

  /// The hash of a file of the old format in hexadecimal; nil for other files.
  ///
  /// It takes the numbers in the order of `model`. In that of the file, two tensors could swap their names unnoticed.
  package func oldHash(for model: any Workload) throws -> String? {
    guard notes.isOld else { return nil }
    let hash = IncrementalHash()
    for tensor in model.tensors where !tensor.isPlaceholder {
      try file.readPieces(of: file.modelRange([tensor]), hash.append)
    }
    return hash.value.hexadecimal
  }

  private func hash(of names: Set<ExactText>) throws -> Statement.Hash {
    try Self.hash(of: names.compactMap { file.header.tensors[$0] }, notes: file.header.notes) {
      try file.readPieces(of: $0, $1.append)
    }
  }

  /// The hash that Documentation/reference/model-files.md defines.
  static func hash<Elements>(
    of tensors: [Safetensors.Tensor<Elements>], notes: [ExactText: String],
    appending: (Elements, IncrementalHash) throws -> Void
  ) rethrows -> Statement.Hash {
    let hash = IncrementalHash()
    func append(_ texts: String...) {
      for text in texts { Array("\(text.utf8.count):\(text)".utf8).withUnsafeBytes(hash.append) }
    }
    // These bytes are a NaN. A file of the old format has none, so it cannot be made to have this hash.
    withUnsafeBytes(of: UInt32.max, hash.append)
    let covered = notes.filter {
      ![Safetensors.checksumKey, ExportNotes.addedKey, ExportNotes.certificateKey].contains($0.key)
    }
    for (key, text) in covered.sorted(by: { $0.key < $1.key }) { append("metadata", key.text, text) }
    for tensor in tensors.sorted(by: { $0.name < $1.name }) {
      append("tensor", tensor.name.text, tensor.type.rawValue, "\(tensor.shape)")
      try appending(tensor.elements, hash)
    }
    return Statement.Hash(hash.value)
  }

  /// Lines for a terminal: the file's columns and classes, the tensors that it lacks, and its hashes.
  ///
  /// - Parameter model: without it, a file of the old format gets no hash.
  package func text(for model: (any Workload)? = nil) throws -> String {
    var lines = names.columns.prefix(10).map { "columns: \(DataNames.shown($0))" }
    if !names.classes.isEmpty { lines.append("classes: \(DataNames.shown(names.classes))") }
    for (role, all, option) in [("frozen", Set(notes.frozen.keys), ""), ("local", notes.local, " --local")] {
      let lacking = all.subtracting(notes.added).sorted().map(\.text)
      if lacking.isEmpty { continue }
      lines.append(
        "the file lacks the \(role) tensors \(DataNames.shown(lacking)), so whatever loads it must supply them; "
          + "byzsgd export RUN FILE PROGRAM\(option) adds them")
    }
    if let hash = try model.flatMap(oldHash) {
      lines.append("old model hash: \(hash)")
      lines.append(
        "The file has the old format, whose hash does not vouch for the seed, frozen tensors, columns or classes. "
          + "For a hash that covers them, export the run again.")
    }
    if let hash = try modelHash() { lines.append("model hash: \(hash)") }
    if notes.certificate != nil { lines.append(Self.certificateHint) }
    if let hash = try hashOfAllTensors() {
      lines.append("hash of all tensors: \(hash)")
      lines.append(
        "The model hash does not vouch for the frozen, local or tied tensors that a site has added: "
          + "\(DataNames.shown(notes.added.sorted().map(\.text))). Compare the hash of all tensors, too.")
    }
    return lines.map { "\($0)\n" }.joined()
  }
}
