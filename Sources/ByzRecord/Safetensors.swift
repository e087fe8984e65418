import ByzNumerics
import ByzSystem
import ByzWorkload
import CZlib
import Foundation

/// The safetensors format: the header's length in 8 bytes, little-endian; a JSON header with type, shape and offsets of
/// each tensor; the elements.
enum Safetensors {
  struct Malformed: Error, CustomStringConvertible {
    let path: String
    let reason: String
    var description: String { "\(path) is no checkpoint of this model: \(reason)" }
  }

  struct TensorGroup {
    let vector: Vector
    let tensors: [ParameterShape]
    /// The prefix of the tensors' names in the file; empty for the parameters.
    var prefix = ""
  }

  private struct Tensor: Codable {
    let dtype: String
    let shape: [Int]
    let dataOffsets: [Int]

    enum CodingKeys: String, CodingKey {
      case dtype, shape
      case dataOffsets = "data_offsets"
    }
  }

  private enum Entry: Codable {
    case tensor(Tensor)
    case notes([String: String])

    init(from decoder: any Decoder) throws {
      if let notes = try? [String: String](from: decoder) {
        self = .notes(notes)
      } else {
        self = .tensor(try Tensor(from: decoder))
      }
    }

    func encode(to encoder: any Encoder) throws {
      switch self {
      case .tensor(let tensor): try tensor.encode(to: encoder)
      case .notes(let notes): try notes.encode(to: encoder)
      }
    }
  }

  private static let notesKey = "__metadata__"
  private static let checksumKey = "crc32"

  /// Writes `parts` atomically, even if the host crashes.
  ///
  /// - Parameter notes: metadata.
  static func write(_ parts: [TensorGroup], notes: [String: String] = [:], to path: String) throws {
    var header: [String: Entry] = [:]
    var offset = 0
    for part in parts {
      for tensor in part.tensors {
        let end = offset + 4 * tensor.count
        header[part.prefix + tensor.name] = .tensor(
          Tensor(dtype: "F32", shape: tensor.shape, dataOffsets: [offset, end]))
        offset = end
      }
    }
    let elements = parts.map { part in part.vector.withUnsafeBufferPointer { UnsafeRawBufferPointer($0) } }
    header[notesKey] = .notes(notes.merging([checksumKey: checksum(of: elements)]) { $1 })
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    var text = try encoder.encode(header)
    // Padding aligns the elements to 8 bytes.
    text.append(Data(repeating: 0x20, count: (8 - text.count % 8) % 8))
    let beginning = withUnsafeBytes(of: UInt64(text.count).littleEndian) { Data($0) } + text
    try withExtendedLifetime(parts) {
      try beginning.withUnsafeBytes { try replaceFile(at: path, with: [$0] + elements) }
    }
  }

  private static func checksum(of pieces: [UnsafeRawBufferPointer]) -> String {
    var checksum = crc32(0, nil, 0)
    for piece in pieces {
      checksum = crc32_z(checksum, piece.baseAddress?.assumingMemoryBound(to: UInt8.self), piece.count)
    }
    return String(checksum, radix: 16)
  }

  /// Three times what the names and shapes of any model take.
  private static let maxHeaderBytes = 32 << 20

  /// The part of a header that all versions of `FileFormat` have in common.
  private struct VersionedHeader: Decodable {
    let notes: [String: String]

    enum CodingKeys: String, CodingKey { case notes = "__metadata__" }
  }

  /// The version in the header of `file`, whatever its tensors are; nil if there is none, or the header is damaged.
  static func formatVersion(of file: UntrustedFile) -> String? {
    guard let length = (try? file.part(from: 0, atMost: 8)).map(headerLength), length <= maxHeaderBytes,
      let header = try? file.part(from: 8, atMost: Int(length))
    else { return nil }
    return formatVersion(inHeader: header)
  }

  private static func formatVersion(inHeader header: Data) -> String? {
    (try? JSONDecoder().decode(VersionedHeader.self, from: header))?.notes[FileFormat.key]
  }

  private static func headerLength(in data: Data) -> UInt64 {
    data.prefix(8).enumerated().reduce(UInt64(0)) { $0 | UInt64($1.element) << (8 * UInt64($1.offset)) }
  }

  struct File {
    let path: String
    let notes: [String: String]
    private let tensors: [String: Tensor]
    private let elements: Data

    /// - Parameter path: for errors.
    init(_ data: Data, path: String) throws {
      func malformed(_ reason: String) -> Malformed { Malformed(path: path, reason: reason) }
      self.path = path
      guard data.count >= 8 else { throw malformed("it is too short") }
      let length = headerLength(in: data)
      guard length <= UInt64(data.count - 8) else { throw malformed("its header is cut off") }
      guard length <= maxHeaderBytes else { throw malformed("its header is longer than that of any model") }
      elements = data.dropFirst(8 + Int(length))
      let text = data.dropFirst(8).prefix(Int(length))
      try FileFormat.check(formatVersion(inHeader: text), of: path)
      guard let header = try? JSONDecoder().decode([String: Entry].self, from: text) else {
        throw malformed("its header cannot be read")
      }
      if case .notes(let notes)? = header[notesKey] { self.notes = notes } else { notes = [:] }
      tensors = header.compactMapValues { if case .tensor(let tensor) = $0 { tensor } else { nil } }
      guard tensors.values.compactMap(\.dataOffsets.last).max() ?? 0 == elements.count else {
        throw malformed("it is cut short, or something follows its last tensor")
      }
      if let written = notes[checksumKey], written != elements.withUnsafeBytes({ checksum(of: [$0]) }) {
        throw malformed("it is damaged: its elements do not have the checksum that was written with them")
      }
    }

    /// The parameters, which consist of `tensors`.
    func model(_ tensors: [ParameterShape]) throws -> Vector {
      guard let parameters = try vector(tensors) else {
        throw Malformed(path: path, reason: "it has no \(tensors.first?.text ?? "tensors")")
      }
      return parameters
    }

    /// The vector that consists of the tensors in `model`, whose names have `prefix`; nil if the file has none of them.
    func vector(_ model: [ParameterShape], prefix: String = "") throws -> Vector? {
      try range(of: model, prefix: prefix).map { range in
        Vector(uninitialized: model.dimension) { _ = elements[range].copyBytes(to: $0) }
      }
    }

    /// The vector's position in the file; nil if the file has none of its tensors.
    func range(of model: [ParameterShape], prefix: String = "") throws -> Range<Int>? {
      guard let first = model.first, let start = tensors[prefix + first.name]?.dataOffsets.first else { return nil }
      // Checked before any addition, which could overflow.
      guard 0...elements.count ~= start else { throw Malformed(path: path, reason: "its tensors exceed the file") }
      var offset = start
      for tensor in model {
        let end = offset + 4 * tensor.count
        guard let found = tensors[prefix + tensor.name], found.dtype == "F32", found.shape == tensor.shape,
          found.dataOffsets == [offset, end]
        else {
          throw Malformed(path: path, reason: "its tensors are not \(model.map(\.text).joined(separator: ", "))")
        }
        offset = end
      }
      guard offset <= elements.count else { throw Malformed(path: path, reason: "its tensors exceed the file") }
      return elements.startIndex + start..<elements.startIndex + offset
    }
  }
}

extension ParameterShape {
  fileprivate var text: String { "\(name) \(shape)" }
}
