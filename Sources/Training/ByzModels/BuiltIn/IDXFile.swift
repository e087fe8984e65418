import Foundation

/// A file in MNIST's IDX format: a magic number, the sizes of an array of bytes, and the bytes. All numbers are
/// big-endian.
///
/// The header is checked when the file is opened, the rest when it is read. Memory is allocated only for bytes that
/// exist, not for the count in the header.
final class IDXFile {
  /// Above the size of any data set in this format. An invalid header can have a count of 4 billion.
  static let maxRecords = 1 << 24

  let file: GzipFile
  /// The name of its records in errors: images or labels.
  let content: String
  let count: Int
  let recordSize: Int

  /// Opens a file of `content`.
  ///
  /// - Parameter recordShape: the required sizes of a record: rows and columns of an image, none for a label.
  init(path: String, of content: String, recordShape: [Int] = []) throws(DatasetError) {
    file = try GzipFile(path: path)
    self.content = content
    recordSize = recordShape.reduce(1, *)
    // 0x08 stands for bytes, and the last digit for the number of dimensions.
    let magic = try file.readWord()
    let expected = 0x801 + recordShape.count
    guard magic == expected else {
      throw file.error(
        String(format: "begins with 0x%08lx, not with 0x%08lx as an IDX file of \(content)", magic, expected))
    }
    count = try file.readWord()
    var shape: [Int] = []
    for _ in recordShape { shape.append(try file.readWord()) }
    guard shape == recordShape else {
      func text(_ shape: [Int]) -> String { shape.map { "\($0)" }.joined(separator: " x ") }
      throw file.error("has \(content) of \(text(shape)) bytes, not \(text(recordShape))")
    }
    guard count <= Self.maxRecords else {
      throw file.error("has a count of \(count) \(content), more than the maximum of \(Self.maxRecords)")
    }
  }

  /// Reads the file to its end. Returns the records for which `keep` is true, or all if it is nil.
  func readRecords(keeping keep: [Bool]? = nil) throws(DatasetError) -> [UInt8] {
    var result: [UInt8] = []
    var record = [UInt8](repeating: 0, count: recordSize)
    for index in 0..<count {
      guard try file.fill(&record) else {
        throw file.error("is truncated: it ends after \(index) of \(count) \(content)")
      }
      if keep?[index] ?? true { result += record }
    }
    try file.expectEnd(after: "\(count) \(content)")
    return result
  }
}
