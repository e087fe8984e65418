import ByzModels
import ByzPythonBridge
import ByzSystem
import ByzText

/// What the metadata of an exported file say. Documentation/results.md#model-files defines them.
///
/// `_model/exported.py` must accept the same files.
struct ExportMetadata {
  static let version = "2"
  static let versionKey: ExactText = "export_version"
  static let addedKey: ExactText = "added"
  static let certificateKey: ExactText = "certificate"
  /// The libraries of Hugging Face refuse metadata without this entry.
  static let format: (key: ExactText, value: String) = ("format", "pt")
  static let unhashedKeys = [Safetensors.checksumKey, addedKey, certificateKey, format.key]

  let seed: UInt64
  private(set) var names = DataNames()
  /// The tensors that the run has trained or measured.
  private(set) var common: Set<ExactText>
  /// The tensors that a site's program has added.
  private(set) var added: Set<ExactText> = []
  /// The samples of each frozen tensor of the run.
  private(set) var frozen: [ExactText: [Double]] = [:]
  private(set) var local: Set<ExactText> = []
  /// The text of a `Certificate`, which is not checked.
  private(set) var certificate: String?

  /// - Throws: what is wrong, as a sentence about the file.
  init(_ header: Safetensors.Header) throws(Failure) {
    var metadata = header.metadata
    guard metadata["node"] == nil else {
      throw Failure(
        description: "it is a file of one node; convert it with \(executableName) export RUN FILE --node ID")
    }
    metadata[Safetensors.checksumKey] = nil
    if metadata[Self.format.key] == Self.format.value { metadata[Self.format.key] = nil }
    guard let version = metadata.removeValue(forKey: Self.versionKey) else {
      throw Failure(description: "it has no export_version; write it with \(executableName) export RUN FILE")
    }
    if version != Self.version {
      throw Failure(description: "it has export_version \(ExactText(version)); use the byzsgd that wrote it")
    }
    guard let text = metadata.removeValue(forKey: "seed"), let seed = Int(text), seed >= 0, "\(seed)" == text else {
      throw Self.invalid("seed")
    }
    self.seed = UInt64(seed)
    certificate = metadata.removeValue(forKey: Self.certificateKey)
    common = Set(try Self.take("common", from: &metadata, Self.distinctTexts))
    added = Set(try Self.take(Self.addedKey, from: &metadata, Self.distinctTexts))
    names.classes = try Self.take("classes", from: &metadata, Self.distinctTexts).map(\.text)
    names.columns = try Self.take("columns", from: &metadata) { $0.items { $0.items { $0.text?.text } } }
    for (key, text) in metadata {
      if let name = key.after("frozen:"), let samples = Self.samples(in: text) {
        frozen[name] = samples
      } else if let name = key.after("local:"), Self.samples(in: text) != nil {
        local.insert(name)
      } else {
        throw Self.invalid(key)
      }
    }
    try checkDeclarations(of: Set(header.tensors.keys))
  }

  private func checkDeclarations(of tensors: Set<ExactText>) throws(Failure) {
    if let name = tensors.subtracting(common).subtracting(added).min() {
      throw Failure(description: "it does not declare its tensor \(name)")
    }
    if let name = common.union(added).subtracting(tensors).min() {
      throw Failure(description: "it declares a tensor \(name), which it lacks")
    }
    let others = added.union(frozen.keys).union(local)
    if let name = common.intersection(others).min() ?? local.intersection(frozen.keys).min() {
      throw Failure(description: "it gives the tensor \(name) two roles")
    }
  }

  private static func invalid(_ key: ExactText) -> Failure {
    Failure(
      description: "the entry \(key) of its metadata is missing, or is not one that \(executableName) export writes")
  }

  private static func take<Value>(
    _ key: ExactText, from metadata: inout [ExactText: String], _ read: (StrictJSON) -> Value?
  ) throws(Failure) -> Value {
    guard let text = metadata.removeValue(forKey: key), let value = (try? StrictJSON(text.utf8)).flatMap(read) else {
      throw invalid(key)
    }
    return value
  }

  private static func distinctTexts(in value: StrictJSON) -> [ExactText]? {
    value.items(\.text).flatMap { Set($0).count == $0.count ? $0 : nil }
  }

  /// The finite numbers in a text such as `[0.5, -1e-05]`.
  private static func samples(in text: String) -> [Double]? {
    guard text.utf8.allSatisfy("[], 0123456789.e+-".utf8.contains), text.first == "[", text.last == "]" else {
      return nil
    }
    let parts = text.dropFirst().dropLast().split(separator: ", ", omittingEmptySubsequences: false)
    let numbers = parts.compactMap { Double($0) }.filter(\.isFinite)
    return numbers.count == parts.count ? numbers : nil
  }
}
