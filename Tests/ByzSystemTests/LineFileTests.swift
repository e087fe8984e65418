import Foundation
import TestSupport
import Testing

@testable import ByzSystem

/// Files on a disk that is full temporarily.
@Suite struct LineFileTests {
  /// A pipe holds 64 kB, and accepts more after a read.
  @Test func aPartialLineIsCompletedBeforeTheNext() throws {
    let pipe = Pipe()
    let reading = pipe.fileHandleForReading
    let writing = pipe.fileHandleForWriting
    for file in [reading, writing] { try #require(fcntl(file.fileDescriptor, F_SETFL, O_NONBLOCK) == 0) }
    func read() -> String {
      var bytes = [UInt8](repeating: 0, count: 1 << 20)
      let count = Foundation.read(reading.fileDescriptor, &bytes, bytes.count)
      return String(decoding: bytes.prefix(max(0, count)), as: UTF8.self)
    }
    let file = LineFile(writing)
    let long = String(repeating: "x", count: 100_000) + "\n"
    #expect(file.append("first\n") && file.append(long))
    #expect(!file.append("left out\n"))
    var text = read()
    #expect(text.utf8.count < long.utf8.count)
    #expect(file.append("last\n"))
    text += read()
    #expect(text == "first\n\(long)last\n")
  }

  @Test func aPartialLineOfAPreviousProcessIsEnded() throws {
    let directory = TemporaryDirectory()
    let path = try directory.write("whole\ncut", to: "file")
    for line in ["next\n", "last\n"] { #expect(LineFile(try .appending(to: path)).append(line)) }
    #expect(try String(contentsOfFile: path, encoding: .utf8) == "whole\ncut\nnext\nlast\n")
  }
}
