import Foundation
import TestSupport
import Testing

@testable import ByzSystem

@Suite struct TrimmedFileTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["file"] }

  private func lines() throws -> [String] {
    try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n").map(String.init)
  }

  /// The writer keeps its descriptor, as a node's program does. The reader may pause for several trims.
  @Test(arguments: [(1_000, 7), (1_000, 450), (140_000, 9_001)]) func theNewestLinesStay(limit: Int, pause: Int) throws
  {
    let file = LineFile(try OwnedDescriptor.appending(to: path))
    var reader = TailReader(path: path)
    var last = ""
    for number in 1...limit / 2 {
      try file.append("line \(number)\n")
      trimFile(at: path, above: limit, firstLine: "trimmed at \(number)")
      guard number.isMultiple(of: pause) else { continue }
      reader.read { last = String(decoding: $0, as: UTF8.self) }
      #expect(last == "line \(number)")
    }
    let lines = try self.lines()
    let size = try UntrustedFile(path).size
    #expect(lines[0].hasPrefix("trimmed at") && limit / 2 - 20...limit ~= size)
    #expect(Array(lines.dropFirst()) == (limit / 2 - lines.count + 2...limit / 2).map { "line \($0)" })
  }

  /// The file has grown beyond the reader's offset again.
  @Test func aReaderStartsAgain() throws {
    let file = LineFile(try OwnedDescriptor.appending(to: path))
    var reader = TailReader(path: path)
    var found = [String]()
    try file.append("one\n")
    reader.read { _ in }
    try file.append("two\nthree\nfour\n")
    trimFile(at: path, above: 14, firstLine: "gone")
    reader.read { found.append(String(decoding: $0, as: UTF8.self)) }
    #expect(found == ["gone", "four"])
  }

  @Test func oneLongLineIsRemoved() throws {
    try Data(repeating: 65, count: 300_000).write(to: URL(filePath: path))
    trimFile(at: path, above: 200_000, firstLine: "gone")
    #expect(try lines() == ["gone"])
  }

  @Test func linksAreNotFollowed() throws {
    try Data("one\ntwo\n".utf8).write(to: URL(filePath: path))
    symlink(path, "\(path)-link")
    trimFile(at: "\(path)-link", above: 4, firstLine: "")
    #expect(try lines() == ["one", "two"])
  }
}
