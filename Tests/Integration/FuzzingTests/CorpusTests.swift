import ByzNumerics
import Foundation
import TestSupport
import Testing

/// A short version of `scripts/fuzz`.
@Suite struct CorpusTests {
  /// Reads the seeds, all inputs in `Corpus`, and random changes of these.
  @Test(arguments: FuzzTarget.all.map(\.name)) func noFindings(in name: String) throws {
    let target = try #require(FuzzTarget.all.first { $0.name == name })
    let corpus = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Corpus")
    let packed = try files(inArchive: [UInt8](Data(contentsOf: corpus.appending(path: "\(name).tar"))))
    #expect(!packed.isEmpty)
    // Most targets have no regressions, and so no directory.
    let regressions = try? FileManager.default.contentsOfDirectory(
      at: corpus.appending(path: name), includingPropertiesForKeys: nil)
    let known = try target.seeds() + packed + (regressions ?? []).map { try [UInt8](Data(contentsOf: $0)) }
    // A crash ends all tests. Then this file has the last input.
    let lastInput = URL(filePath: NSTemporaryDirectory()).appending(path: "byzsgd-fuzzed-\(name)-\(getpid())")
    defer { try? FileManager.default.removeItem(at: lastInput) }
    var generator = SeededGenerator(seed: testSeed)
    let drawn = (0..<500).map { _ in changed(known, by: &generator) }
    for input in known + drawn {
      try Data(input).write(to: lastInput)
      #expect(throws: Never.self, "\(name) in base64: \(Data(input).base64EncodedString())") {
        try input.withUnsafeBytes(target.read)
      }
    }
  }

  /// The contents of the files in an uncompressed tar archive.
  ///
  /// Each file has a header of 512 bytes, with its length as 11 octal digits from byte 124 on, and is padded to a
  /// multiple of 512 bytes. The archive ends with zeros.
  private func files(inArchive bytes: [UInt8]) throws -> [[UInt8]] {
    var files: [[UInt8]] = []
    var rest = bytes[...]
    while try #require(rest.first, "the archive is cut off") != 0 {
      let digits = String(decoding: rest.dropFirst(124).prefix(11), as: UTF8.self)
      let length = try #require(Int(digits, radix: 8))
      files.append([UInt8](rest.dropFirst(512).prefix(length)))
      rest = rest.dropFirst(512 + (length + 511) / 512 * 512)
    }
    return files
  }

  /// One of the `known` inputs with up to five changes.
  private func changed(_ known: [[UInt8]], by generator: inout SeededGenerator) -> [UInt8] {
    var input = known[generator.index(below: known.count)]
    for _ in 0...generator.index(below: 5) {
      let position = generator.index(below: input.count + 1)
      switch generator.index(below: 4) {
      case 0: input.insert(UInt8(generator.index(below: 256)), at: position)
      case 1: input = input[..<position] + known[generator.index(below: known.count)].suffix(position)
      case 2 where position < input.count: input.remove(at: position)
      case _ where position < input.count: input[position] ^= 1 << UInt8(generator.index(below: 8))
      default: break
      }
    }
    return input
  }
}
