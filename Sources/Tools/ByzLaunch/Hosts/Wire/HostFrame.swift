import ByzSystem
import ByzTopology
import Foundation

/// Frames between a launcher and a host: a JSON header and a payload.
///
///     length of the header: 4 bytes | length of the payload: 4 bytes | header | payload | line feed
///
/// Lengths are little-endian. Without the line feed, srun may hold back a frame.
package enum HostFrame {
  /// Raise it with each change of `HostRequest`, `HostEvent`, `HostOrder` or the names of a node's files: a host may
  /// have its own installation.
  package static let version = 4
  /// Precedes the first frame. Login shells may print text before it.
  static let greeting = "\(greetingPrefix)\(version)\n"
  fileprivate static let greetingPrefix = "\nbyzsgd host "

  static func encode(_ header: some Encodable, _ bytes: [UInt8] = []) throws -> [UInt8] {
    let header = try JSONEncoder().encode(header)
    var frame: [UInt8] = []
    frame.reserveCapacity(9 + header.count + bytes.count)
    for count in [header.count, bytes.count] {
      withUnsafeBytes(of: UInt32(count).littleEndian) { frame.append(contentsOf: $0) }
    }
    frame += header
    frame += bytes
    frame.append(UInt8(ascii: "\n"))
    return frame
  }
}

/// Parses frames from pieces of any length.
struct HostFrameReader<Header: Decodable> {
  static var maxPreamble: Int { 1 << 16 }
  /// The most bytes of a header or a payload, which may be a topology.
  static var maxPart: Int { Topology.maxBytes }

  private var buffer: [UInt8] = []
  private var start = 0
  private(set) var awaitsGreeting: Bool

  init(awaitsGreeting: Bool) { self.awaitsGreeting = awaitsGreeting }

  mutating func append(_ bytes: some Collection<UInt8>) {
    buffer.removeFirst(start)
    start = 0
    buffer += bytes
  }

  /// The next frame; nil while it is incomplete.
  mutating func next() throws(Failure) -> (header: Header, bytes: [UInt8])? {
    if awaitsGreeting { try skipPreamble() }
    guard !awaitsGreeting, buffer.count - start >= 8 else { return nil }
    let lengths = [length(at: start), length(at: start + 4)]
    guard lengths.allSatisfy({ $0 <= Self.maxPart }) else {
      throw Failure(description: "it sent a frame that is too long")
    }
    let headerEnd = start + 8 + lengths[0]
    let end = headerEnd + lengths[1]
    guard end < buffer.count else { return nil }
    guard buffer[end] == UInt8(ascii: "\n"),
      let header = try? JSONDecoder().decode(Header.self, from: Data(buffer[start + 8..<headerEnd]))
    else { throw Failure(description: "it sent an invalid frame") }
    let bytes = Array(buffer[headerEnd..<end])
    start = end + 1
    return (header, bytes)
  }

  private func length(at index: Int) -> Int {
    buffer[index..<index + 4].reversed().reduce(0) { $0 << 8 | Int($1) }
  }

  /// Whether `request`, which is not a frame, has arrived before the greeting. If so, it is removed.
  mutating func takeRequest(_ request: String) -> Bool {
    guard awaitsGreeting, let found = Data(buffer).range(of: Data(request.utf8)),
      found.lowerBound <= Self.maxPreamble
    else { return false }
    buffer.removeFirst(found.upperBound)
    return true
  }

  /// The version in the first greeting, and the index after it.
  private func firstGreeting() -> (version: Int, end: Int)? {
    var rest = Data(buffer)
    while let found = rest.range(of: Data(HostFrame.greetingPrefix.utf8)), found.lowerBound <= Self.maxPreamble {
      rest = rest[found.upperBound...]
      if let end = rest.prefix(10).firstIndex(of: UInt8(ascii: "\n")),
        let version = Int(String(decoding: rest[..<end], as: UTF8.self))
      {
        return (version, end + 1)
      }
    }
    return nil
  }

  private mutating func skipPreamble() throws(Failure) {
    if let (version, end) = firstGreeting() {
      guard version == HostFrame.version else {
        throw Failure(
          description:
            "it uses version \(version) of the host protocol, and this command version \(HostFrame.version): install "
            + "a byzsgd whose --version prints the same formats on all hosts")
      }
      start = end
      awaitsGreeting = false
    } else if buffer.count > Self.maxPreamble {
      throw Failure(description: "it sent too much text before '\(HostFrame.greeting.dropFirst().dropLast())'")
    }
  }
}
