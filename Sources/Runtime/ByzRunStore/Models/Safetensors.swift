import ByzModels
import ByzNumerics
import ByzSystem
import ByzText
import CZlib
import Foundation

/// The safetensors format: the header's length in 8 bytes, little-endian; a JSON header with type, shape and offsets of
/// each tensor; the elements.
enum Safetensors {
  struct Malformed: Error, CustomStringConvertible {
    let path: String
    let reason: String
    var description: String { "\(path) is not a valid file of this model: \(reason)" }
  }

  struct TensorGroup {
    let vector: Vector
    let tensors: [ParameterShape]
    /// The prefix of the tensors' names in the file; empty for the parameters.
    var prefix = ""

    /// The tensors with their bytes, which are valid as long as `vector` lives.
    var contents: [Tensor<UnsafeRawBufferPointer>] {
      let bytes = vector.withUnsafeBufferPointer { UnsafeRawBufferPointer($0) }
      return tensors.withRanges.map { tensor, range in
        Tensor(
          name: ExactText(prefix + tensor.name), type: .float32, shape: tensor.shape,
          elements: UnsafeRawBufferPointer(rebasing: bytes[4 * range.lowerBound..<4 * range.upperBound]))
      }
    }
  }

  static let checksumKey: ExactText = "crc32"

  /// Writes `parts` atomically, even if the host crashes.
  static func write(_ parts: [TensorGroup], metadata: [String: String] = [:], to path: String) throws {
    let metadata = Dictionary(uniqueKeysWithValues: metadata.map { (ExactText($0), $1) })
    try withExtendedLifetime(parts) { try write(tensors: parts.flatMap(\.contents), metadata: metadata, to: path) }
  }

  static func write(tensors: [Tensor<UnsafeRawBufferPointer>], metadata: [ExactText: String], to path: String) throws {
    // With the widest types first, all elements are aligned. Tensors of one type keep their order.
    let tensors = tensors.sorted { $0.type.bytes > $1.type.bytes }
    let elements = tensors.map(\.elements).filter { !$0.isEmpty }
    var metadata = metadata
    metadata[checksumKey] = String(checksum(of: elements), radix: 16)
    let text = Header.text(of: tensors, metadata: metadata)
    let beginning = withUnsafeBytes(of: UInt64(text.count).littleEndian) { Data($0) } + text
    try beginning.withUnsafeBytes { try replaceFile(at: path, with: [$0] + elements) }
  }

  private static func checksum(of pieces: [UnsafeRawBufferPointer], after previous: UInt = 0) -> UInt {
    pieces.reduce(previous) { crc32_z($0, $1.baseAddress?.assumingMemoryBound(to: UInt8.self), $1.count) }
  }

  /// Three times what the names and shapes of any model take.
  static let maxHeaderBytes = 32 << 20

  /// The part of a header that all versions of `FileFormat` have in common.
  private struct VersionedHeader: Decodable {
    let metadata: [String: String]

    enum CodingKeys: String, CodingKey { case metadata = "__metadata__" }
  }

  /// The version in the header of `file`, whatever its tensors are; nil if there is none, or the header is damaged.
  static func formatVersion(of file: UntrustedFile) -> String? { metadata(of: file)?[FileFormat.key] }

  /// The metadata in the header of `file`, without a look at its elements; nil if the header is damaged.
  static func metadata(of file: UntrustedFile) -> [String: String]? {
    guard let length = (try? file.part(from: 0, atMost: 8)).map(headerLength), length <= maxHeaderBytes,
      let header = try? file.part(from: 8, atMost: Int(length))
    else { return nil }
    return metadata(inHeader: header)
  }

  private static func metadata(inHeader header: Data) -> [String: String]? {
    (try? JSONDecoder().decode(VersionedHeader.self, from: header))?.metadata
  }

  private static func headerLength(in data: Data) -> UInt64 {
    data.prefix(8).enumerated().reduce(UInt64(0)) { $0 | UInt64($1.element) << (8 * UInt64($1.offset)) }
  }

  /// A file whose header and checksum are valid. Its elements are read in pieces when they are needed.
  struct File {
    let path: String
    let header: Header
    private let read: (Range<Int>) throws -> Data

    /// In bytes.
    private static let pieceLength = 1 << 20

    /// - Parameter path: for errors.
    init(_ data: Data, path: String) throws {
      try self.init(size: data.count, path: path) { data.dropFirst($0.lowerBound).prefix($0.count) }
    }

    /// - Parameters:
    ///   - limit: the largest valid size, in bytes.
    ///   - path: for errors.
    init(_ file: UntrustedFile, atMost limit: Int, path: String) throws {
      func failure(_ reason: some CustomStringConvertible) -> RunDirectoryFailure {
        RunDirectoryFailure(description: "cannot read \(path): \(reason)")
      }
      guard file.size <= limit else { throw failure(UntrustedFile.tooLarge(limit)) }
      try self.init(size: file.size, path: path) { range in
        let data: Data
        do { data = try file.part(from: range.lowerBound, atMost: range.count) } catch { throw failure("\(error)") }
        guard data.count == range.count else { throw failure("it has become shorter") }
        return data
      }
    }

    private init(size: Int, path: String, read: @escaping (Range<Int>) throws -> Data) throws {
      func malformed(_ reason: String) -> Malformed { Malformed(path: path, reason: reason) }
      self.path = path
      self.read = read
      guard size >= 8 else { throw malformed("it is too short") }
      let length = headerLength(in: try read(0..<8))
      guard length <= UInt64(size - 8) else { throw malformed("its header is cut off") }
      guard length <= maxHeaderBytes else { throw malformed("its header is longer than that of any model") }
      let elements = 8 + Int(length)..<size
      let text = try read(8..<elements.lowerBound)
      try FileFormat.check(Safetensors.metadata(inHeader: text)?[FileFormat.key], of: path)
      do { header = try Header(text, before: elements) } catch { throw malformed("\(error)") }
      guard let written = header.metadata[checksumKey] else { return }
      let found = try Self.pieces(of: elements).reduce(0 as UInt) { sum, piece in
        try read(piece).withUnsafeBytes { checksum(of: [$0], after: sum) }
      }
      guard written == String(found, radix: 16) else {
        throw malformed("it is damaged: its elements do not have the checksum that was written with them")
      }
    }

    private static func pieces(of range: Range<Int>) -> [Range<Int>] {
      stride(from: range.lowerBound, to: range.upperBound, by: pieceLength).map {
        $0..<min($0 + pieceLength, range.upperBound)
      }
    }

    /// Passes the bytes at the positions `range` to `body`, one piece after the other.
    func readPieces(of range: Range<Int>, _ body: (UnsafeRawBufferPointer) throws -> Void) throws {
      for piece in Self.pieces(of: range) { try read(piece).withUnsafeBytes(body) }
    }

    /// Copies the bytes at the positions `range` to the start of `target`.
    func copy(_ range: Range<Int>, to target: UnsafeMutableBufferPointer<Float>) throws {
      for piece in Self.pieces(of: range) {
        let rest = UnsafeMutableRawBufferPointer(target)[(piece.lowerBound - range.lowerBound)...]
        try read(piece).copyBytes(to: UnsafeMutableRawBufferPointer(rebasing: rest))
      }
    }

    /// The elements at the positions `range`.
    func vector(at range: Range<Int>) throws -> Vector {
      try Vector(uninitialized: range.count / 4) { try copy(range, to: $0) }
    }

    /// - Throws: unless all elements at the positions `range` are finite.
    func checkFinite(_ range: Range<Int>) throws {
      for piece in Self.pieces(of: range) where try !vector(at: piece).isFinite { throw notFinite }
    }

    func malformed(_ reason: String) -> Malformed { Malformed(path: path, reason: reason) }

    var notFinite: Malformed { malformed("not all of its numbers are finite") }

    /// The position of the parameters, which consist of `tensors`.
    func modelRange(_ tensors: [ParameterShape]) throws -> Range<Int> {
      guard let range = try range(of: tensors) else {
        throw Malformed(path: path, reason: "it has no \(tensors.first?.text ?? "tensors")")
      }
      return range
    }

    /// The parameters, which consist of `tensors`.
    func model(_ tensors: [ParameterShape]) throws -> Vector { try vector(at: modelRange(tensors)) }

    /// The position of the vector that consists of the tensors in `model`, whose names have `prefix`; nil if the file
    /// has none of them.
    func range(of model: [ParameterShape], prefix: String = "") throws -> Range<Int>? {
      guard let first = model.first, let start = header.tensors[ExactText(prefix + first.name)]?.elements.lowerBound
      else { return nil }
      var end = start
      for tensor in model {
        guard let found = header.tensors[ExactText(prefix + tensor.name)], found.elements.lowerBound == end else {
          throw malformed("its tensors are not \(model.map(\.text).joined(separator: ", "))")
        }
        guard found.type == .float32, found.shape == tensor.shape else {
          throw malformed("its tensor \(found.name) is \(found.type.rawValue) \(found.shape), not F32 \(tensor.shape)")
        }
        end = found.elements.upperBound
      }
      return start..<end
    }
  }
}

extension ParameterShape {
  fileprivate var text: String { "\(name.sanitized) \(shape)" }
}
