import Foundation
import TestSupport
import Testing

@testable import ByzSystem

@Suite struct TailReaderTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["file"] }

  private func append(_ text: String) throws {
    if !FileManager.default.fileExists(atPath: path) { try Data().write(to: URL(filePath: path)) }
    let file = try #require(FileHandle(forWritingAtPath: path))
    try file.seekToEnd()
    try file.write(contentsOf: Data(text.utf8))
    try file.close()
  }

  private func read(_ lines: inout TailReader) -> [String] {
    var found: [String] = []
    lines.read { found.append(String(decoding: $0, as: UTF8.self)) }
    return found
  }

  @Test func onlyCompleteLinesAreRead() throws {
    var lines = TailReader(path: path)
    #expect(read(&lines) == [])
    try append("one\n\ntwo\nthr")
    #expect(read(&lines) == ["one", "", "two"])
    #expect(read(&lines) == [])
    try append("ee\n")
    #expect(read(&lines) == ["three"])
  }

  /// Lines cross the boundaries of the pieces that are read.
  @Test func longFilesAreReadCompletely() throws {
    let all = (0..<50_000).map { "line \($0) \(String(repeating: "x", count: $0 % 37))" }
    try append(all.joined(separator: "\n") + "\n")
    var lines = TailReader(path: path)
    #expect(read(&lines) == all)
  }

  @Test func aFileCanBeReadInPortions() throws {
    try append(String(repeating: "a line\n", count: 100_000))
    var lines = TailReader(path: path)
    var count = 0
    lines.read(portion: 1) { _ in count += 1 }
    #expect(count > 0 && count < 50_000)
    #expect(read(&lines).count == 100_000 - count)
  }

  @Test func readingCanStartNearTheEnd() throws {
    try append("one\ntwo\nthree\n")
    var lines = TailReader(path: path, last: 8)
    #expect(read(&lines) == ["o", "three"])
    try append("four\n")
    #expect(read(&lines) == ["four"])
  }

  @Test func aVeryLongLineDoesNotStopReading() throws {
    try append(String(repeating: "x", count: 1_000_000) + "\nnext\n")
    var lines = TailReader(path: path)
    #expect(read(&lines).last == "next")
  }
}
