import ByzNumerics
import ByzSystem
import Foundation
import Testing

@testable import ByzLaunch

/// Frames between launchers and untrusted hosts, in pieces of any length.
@Suite struct HostFrameTests {
  private typealias Reader = HostFrameReader<HostEvent>

  private func piece(_ file: String, _ offset: Int, _ bytes: [UInt8]) throws -> [UInt8] {
    try HostFrame.encode(HostEvent.piece(node: "server-0", file: file, offset: offset), bytes)
  }

  /// All frames that a reader returns, as text.
  private func texts(_ reader: inout Reader) throws -> [String] {
    var texts: [String] = []
    while let (event, bytes) = try reader.next() { texts.append("\(event) \(bytes)") }
    return texts
  }

  private func conversation() throws -> (bytes: [UInt8], texts: [String]) {
    let contents: [[UInt8]] = [[], Array(HostFrame.greeting.utf8), Array(0...255), [10]]
    var bytes = Array("Welcome!\nLast login: never".utf8) + Array(HostFrame.greeting.utf8)
    var texts: [String] = []
    for (index, content) in contents.enumerated() {
      bytes += try piece("log.txt", index, content)
      texts.append("\(HostEvent.piece(node: "server-0", file: "log.txt", offset: index)) \(content)")
    }
    bytes += try HostFrame.encode(HostEvent.status(HostStatus(phase: .ended)))
    return (bytes, texts + ["\(HostEvent.status(HostStatus(phase: .ended))) []"])
  }

  @Test(arguments: 0..<200 as Range<UInt64>) func framesSurviveAnySplit(seed: UInt64) throws {
    var generator = SeededGenerator(seed: seed)
    let (bytes, expected) = try conversation()
    var reader = Reader(awaitsGreeting: true)
    var found: [String] = []
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = min(rest.count, 1 + generator.index(below: [1, 7, 400][Int(seed % 3)]))
      reader.append(rest.prefix(count))
      rest = rest.dropFirst(count)
      found += try texts(&reader)
    }
    #expect(found == expected)
  }

  @Test func incompleteFramesAreNotReturned() throws {
    let (bytes, expected) = try conversation()
    for count in bytes.indices {
      var reader = Reader(awaitsGreeting: true)
      reader.append(bytes.prefix(count))
      let found = try texts(&reader)
      #expect(found.count < expected.count && found == Array(expected.prefix(found.count)))
    }
  }

  @Test func invalidFramesAreRejected() throws {
    let good = try piece("log.txt", 0, [1, 2, 3])
    var tooLong = good
    tooLong[7] = 1
    var longHeader = good
    longHeader[3] = 0xFF
    var unfinished = good
    unfinished[good.count - 1] = 0
    let strangers = ["{\"rm\":{}}", "{}", "[[[[", "\u{0}", "{\"over\":1}"].map { text -> [UInt8] in
      let header = Array(text.utf8)
      return [UInt8(header.count), 0, 0, 0, 0, 0, 0, 0] + header + [10]
    }
    for bytes in [tooLong, longHeader, unfinished] + strangers {
      var reader = Reader(awaitsGreeting: false)
      reader.append(bytes)
      #expect(throws: Failure.self, "\(bytes)") { try reader.next() }
    }
  }

  /// Damaged frames are other frames or errors.
  @Test func damagedFramesNeverTrap() throws {
    var generator = SeededGenerator(seed: 5)
    let bytes =
      try piece("metrics.jsonl", 4096, Array(0...99)) + HostFrame.encode(HostEvent.status(HostStatus(phase: .running)))
    for _ in 0..<5_000 {
      var damaged = bytes
      for _ in 0...generator.index(below: 3) {
        damaged[generator.index(below: bytes.count)] ^= 1 << UInt8(generator.index(below: 8))
      }
      var reader = Reader(awaitsGreeting: false)
      reader.append(damaged)
      _ = try? texts(&reader)
    }
  }

  @Test(arguments: [1, 20]) func anotherVersionIsNamed(version: Int) {
    var reader = Reader(awaitsGreeting: true)
    reader.append(Array("\nbyzsgd host of the lab\n\nbyzsgd host \(version)\n".utf8))
    let failure = #expect(throws: Failure.self) { try reader.next() }
    let expected = "version \(version) of the host protocol, and this command version \(HostFrame.version)"
    #expect(failure?.description.contains(expected) == true)
  }

  @Test func textBeforeTheGreetingIsBounded() throws {
    var patient = Reader(awaitsGreeting: true)
    patient.append([UInt8](repeating: UInt8(ascii: "x"), count: Reader.maxPreamble))
    #expect(try patient.next() == nil)
    patient.append(Array(HostFrame.greeting.utf8))
    #expect(try patient.next() == nil && !patient.awaitsGreeting)

    var weary = Reader(awaitsGreeting: true)
    weary.append([UInt8](repeating: UInt8(ascii: "x"), count: Reader.maxPreamble + 1))
    #expect(throws: Failure.self) { try weary.next() }
  }
}
