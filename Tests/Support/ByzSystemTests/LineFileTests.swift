import Foundation
import TestSupport
import Testing

@testable import ByzSystem

/// Files on a disk that is full temporarily.
@Suite struct LineFileTests {
  /// A pipe holds 64 kB, and accepts more after a read.
  @Test func aPartialLineIsCompletedBeforeTheNext() throws {
    let (reading, writing) = try OwnedDescriptor.pipe()
    for end in [reading, writing] { end.makeNonblocking() }
    func read() -> String { String(decoding: reading.readAvailable(upTo: 1 << 20) ?? [], as: UTF8.self) }
    let file = LineFile(writing)
    let long = String(repeating: "x", count: 100_000) + "\n"
    try ["first\n", long].forEach(file.append)
    #expect(throws: Errno.wouldBlock) { try file.append("left out\n") }
    var text = read()
    #expect(text.utf8.count < long.utf8.count)
    try file.append("last\n")
    text += read()
    #expect(text == "first\n\(long)last\n")
  }

  @Test func aPartialLineOfAPreviousProcessIsEnded() throws {
    let directory = TemporaryDirectory()
    let path = try directory.write("whole\ncut", to: "file")
    for line in ["next\n", "last\n"] { try LineFile(.appending(to: path)).append(line) }
    #expect(try String(contentsOfFile: path, encoding: .utf8) == "whole\ncut\nnext\nlast\n")
  }
}
