import ByzNumerics
import ByzText
import CZlib
import Foundation

@testable import ByzSites
@testable import ByzPrograms
@testable import ByzCrypto
@testable import ByzLaunch
@testable import ByzModels
@testable import ByzRunStore

extension FuzzTarget {
  /// An IDX file, compressed or not, read as labels and as images of 2 x 2 pixels.
  static let idx = FuzzTarget(
    name: "idx",
    seeds: {
      let labels: [UInt8] = [0, 0, 8, 1, 0, 0, 0, 3, 7, 0, 9]
      let images: [UInt8] = [0, 0, 8, 3, 0, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0, 2, 1, 2, 3, 4, 5, 6, 7, 8]
      return try [labels, images] + [labels, images].map(compressed)
    }
  ) { input in
    let file = ScratchFile(input)
    for (content, shape) in [("labels", []), ("images", [2, 2])] {
      let records: [UInt8]
      do { records = try IDXFile(path: file.path, of: content, recordShape: shape).readRecords() } catch {
        continue
      }
      try demand(records.count.isMultiple(of: shape.reduce(1, *)), "the last image is incomplete")
      if input.starts(with: [0, 0]) {
        try demand(input.dropFirst(8 + 4 * shape.count).elementsEqual(records), "the \(content) differ from the file")
      }
    }
  }

  /// A model in a safetensors file.
  static let safetensors = FuzzTarget(
    name: "safetensors",
    seeds: {
      let part = Safetensors.TensorGroup(vector: Vector([1, 2, 3, 4, 5, 6, 7]), tensors: tensors)
      let exported = [
        "export_version": "2", "seed": "1", "common": StrictJSON.texts(tensors.map(\.name)).written, "added": "[]",
        "columns": #"[["age"]]"#, "classes": #"["\u001b"]"#, "frozen:body": "[0.5, 1e-05]",
      ]
      return try [[:], exported].map { metadata in
        try written { try Safetensors.write([part], metadata: metadata, to: $0) }
      }
    }
  ) { input in
    guard let file = try? Safetensors.File(Data(input), path: "model") else { return }
    if let exported = try? ExportedFile(file) {
      try demand(!exported.text().utf8.contains(0x1B), "an escape character reaches the terminal")
    }
    guard file.header.tensors.count == tensors.count, let model = try? file.model(tensors) else { return }
    try demand(model.count == 7 && holds(model, input.suffix(28)), "\(model) differs from the end of the file")
  }

  /// A proposed Python file.
  static let source = FuzzTarget(
    name: "source", seeds: { [Array("# coding: utf-8\r\nx = f'{y[0]:>{z}} µs\\n' + \"\"\"\n\"\"\"  # für\n".utf8)] }
  ) { input in
    do { try HiddenCode.check(Array(input), isStrict: true) } catch { return }
    try demand(!input.contains(0x1B), "an escape character reaches the terminal")
  }

  /// A file with a secret key, and the same text as a public one.
  static let key = FuzzTarget(name: "key", seeds: { ["\n", ""].map { Array("\(SecretKey().text)\($0)".utf8) } }) {
    input in
    let directory = KeyDirectory(path: Scratch.path)
    let name = "node"
    let descriptor = open(directory.file(of: name), O_WRONLY | O_CREAT | O_TRUNC, 0o600)
    precondition(write(descriptor, input.baseAddress, input.count) == input.count, "cannot write the key")
    close(descriptor)
    if let key = try? directory.secretKey(of: name) {
      let lines = String(decoding: input, as: UTF8.self).split(whereSeparator: \.isNewline)
      try demand(lines.first.map(String.init) == key.text, "the key differs from the file")
    }
    let text = String(decoding: input, as: UTF8.self)
    if let key = PublicKey(text) { try demand(key.description == text, "\(key) is read from '\(text)'") }
    if let file = try? PublicKeyFile(text: "byzsgd public keys of beta\nserver-0 \(text)", name: "beta.pub") {
      try demand((try? PublicKeyFile(text: file.text, name: "beta.pub")) == file, "the public keys change when written")
    }
  }
}

private let tensors = [
  ParameterShape("weight", [2, 3], fanIn: 3), ParameterShape("b", [], fanIn: 3),
]

/// The bytes that `write` writes to its path.
private func written(_ write: (String) throws -> Void) throws -> [UInt8] {
  let path = "\(Scratch.path)/\(UUID().uuidString)"
  defer { unlink(path) }
  try write(path)
  return try Array(Data(contentsOf: URL(filePath: path)))
}

private func compressed(_ bytes: [UInt8]) throws -> [UInt8] {
  try written { path in
    let file = gzopen(path, "wb")
    gzwrite(file, bytes, UInt32(bytes.count))
    gzclose(file)
  }
}

/// Whether `bytes` are the elements of `vector` in memory.
private func holds(_ vector: Vector, _ bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
  vector.withUnsafeBufferPointer { UnsafeRawBufferPointer($0).elementsEqual(bytes) }
}
