import ByzNumerics
import Foundation

/// The actions of a mutating peer on one connection, drawn from a seed and the connection's number.
struct Plan: Sendable {
  /// The index of the played node whose key is used; nil for an unknown key.
  let identity: Int?
  /// The index of the dialed node; unused if the peer is dialed.
  let target: Int
  /// The number of parts of the handshake.
  let handshake: Int
  let damage: (part: Int, kind: Damage)?
  let metadata: [Property]
  /// Whether the peer sends on without waiting for replies to the handshake.
  let isPipelined: Bool
  let actions: [Action]
  /// Whether all actions are sent together.
  let isBatched: Bool
  let end: End

  enum Damage: String, CaseIterable { case flipped, cut, longer, random, twice, trickled, otherVersion }

  /// A property in the last command of a handshake. Its announced length may be wrong.
  struct Property: CustomStringConvertible {
    let name: String
    let value: [UInt8]
    var excess = 0

    var bytes: [UInt8] {
      let length = UInt32(truncatingIfNeeded: value.count + excess)
      return [UInt8(truncatingIfNeeded: name.utf8.count)] + Array(name.utf8) + bigEndian(length) + value
    }

    var description: String {
      let isText = value.allSatisfy { (33..<127).contains($0) }
      let text =
        isText ? String(decoding: value, as: UTF8.self) : value.count <= 12 ? "\(value)" : "\(value.count) bytes"
      return "\(name)=\(text)" + (excess == 0 ? "" : " announced as \(excess) more")
    }
  }

  enum Action {
    case empties(Int)
    /// Frames of these sizes. If the message is open, the last one announces another.
    case message([Int], isOpen: Bool)
    /// A message of this size, with a length field of 8 bytes.
    case longForm(Int)
    /// Frames that each announce another one.
    case endless(Int, size: Int)
    /// The same, sent one by one.
    case dripped(Int)
    /// A valid or nearly valid message of the run.
    case proper(Int)
    case ping(ttl: UInt16, context: Int)
    case command(String, size: Int)
    case frame(flags: UInt8, announced: UInt64, size: Int)
    case outerFlags(UInt8)
    case flippedBit
    case nonce(Int64)
    case bytes(Int)
    case handshakeAgain(Int)
    case pause(milliseconds: Int)
    case read(milliseconds: Int)
    case stopReading, stopWriting
  }

  enum End: String, CaseIterable { case close, reset, halfClose, stay }
}

extension Plan: CustomStringConvertible {
  var description: String {
    return
      "as \(identity.map { "\($0)" } ?? "an unknown node") to \(target), \(handshake) "
      + "parts\(isPipelined ? " pipelined" : "")"
      + (damage.map { ", part \($0.part) \($0.kind)" } ?? "")
      + ", \(metadata.map(\.description).joined(separator: " ")), "
      + actions.map { "\($0)" }.joined(separator: "; ") + (isBatched ? " in one batch" : "") + ", \(end)"
  }
}

// MARK: - Drawing

extension Plan {
  /// - Parameters:
  ///   - identities: how many nodes are played.
  ///   - targets: how many nodes can be dialed.
  init(seed: UInt64, connection: Int, identities: Int, targets: Int) {
    var generator = SeededGenerator(seed: seed, path: [UInt64(connection)])
    identity = generator.happens(1, in: 20) ? nil : generator.index(below: identities)
    target = generator.index(below: targets)
    let isInteger = generator.happens(5, in: 6)
    handshake = isInteger ? ZMTPPeer.handshakeLength : generator.index(below: ZMTPPeer.handshakeLength)
    damage =
      generator.happens(1, in: 8)
      ? (generator.index(below: ZMTPPeer.handshakeLength), generator.element(of: Damage.allCases)) : nil
    metadata = generator.metadata()
    isPipelined = generator.happens(1, in: 10)
    // A peer that starts with a valid message can reconnect sooner.
    actions =
      (generator.happens(3, in: 4) ? [.proper(0)] : [])
      + (0..<generator.index(below: 12)).map { _ in generator.action() }
    isBatched = generator.happens(1, in: 2)
    end = generator.element(of: [.close, .close, .reset, .reset, .reset, .reset, .halfClose, .stay])
  }
}

extension SeededGenerator {
  mutating func happens(_ times: Int, in all: Int) -> Bool { index(below: all) < times }

  mutating func element<Element>(of elements: [Element]) -> Element { elements[index(below: elements.count)] }

  mutating func bytes(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8(truncatingIfNeeded: next()) } }

  /// A length: mostly small, and often a boundary value.
  mutating func size() -> Int {
    switch index(below: 6) {
    case 0: 0
    case 1: index(below: 8)
    case 2: element(of: [29, 30, 31, 32, 33, 34, 40, 63, 64, 65, 128, 254, 255, 256, 257])
    case 3: index(below: 300)
    case 4: index(below: 2_100)
    default: element(of: [1, 2, 5, 6, 7, 64, 8_100, 8_192, 8_200])
    }
  }

  fileprivate mutating func metadata() -> [Plan.Property] {
    let types = [
      "DEALER", "REQ", "ROUTER", "REP", "SUB", "PUB", "XPUB", "PAIR", "STREAM", "PUSH", "", "dealer", "SERVER",
    ]
    let type = happens(9, in: 10) ? element(of: ["DEALER", "DEALER", "REQ", "ROUTER"]) : element(of: types)
    var properties = [Plan.Property(name: "Socket-Type", value: Array(type.utf8))]
    if happens(1, in: 2) { properties.append(Plan.Property(name: "Identity", value: identity())) }
    if happens(1, in: 6) {
      let names = ["User-Id", "__fd", "Peer-Address", "Identity", "Socket-Type", "", "X-\(index(below: 9))"]
      properties.append(Plan.Property(name: element(of: names), value: bytes(size())))
    }
    if happens(1, in: 12) {
      properties[index(below: properties.count)].excess = element(of: [-1, 1, 4, 1 << 20, -(1 << 31)])
    }
    return properties
  }

  private mutating func identity() -> [UInt8] {
    switch index(below: 6) {
    case 0, 1: []
    case 2: [0] + bytes(4)
    case 3: [UInt8(index(below: 3))]
    case 4: Array("worker-\(index(below: 7))".utf8)
    default: bytes(element(of: [1, 5, 254, 255, 256, 600]))
    }
  }

  fileprivate mutating func action() -> Plan.Action {
    switch index(below: 20) {
    case 0...3: return .empties(happens(1, in: 2) ? index(below: 500) : index(below: 12))
    case 4, 5: return .message((0...index(below: 4)).map { _ in size() }, isOpen: happens(1, in: 5))
    case 6, 7: return .proper(index(below: 12))
    case 8...11:
      return .ping(ttl: element(of: [0, 1, 2, 10, 656, 65_535]), context: element(of: [0, 0, 1, 16, 17, 300]))
    case 12:
      let names = ["PONG", "SUBSCRIBE", "CANCEL", "ERROR", "READY", "PING", "CLOSE", "", "MESSAGE", "JOIN", "LEAVE"]
      return .command(element(of: names), size: size())
    case 13:
      let count = index(below: 2_000) + 1
      return happens(2, in: 3) ? .endless(count, size: index(below: 3)) : .dripped(count)
    case 14:
      return .frame(
        flags: UInt8(index(below: 256)), announced: element(of: [0, 1, 255, 2_048, 2_049, 1 << 31, .max]), size: size())
    case 15: return .outerFlags(element(of: [1, 4, 5, 8, 128, 248]))
    case 16: return happens(1, in: 2) ? .flippedBit : .nonce(element(of: [-1, -2, 1, 1 << 40, .max]))
    case 17: return element(of: [.bytes(size()), .handshakeAgain(index(below: 3)), .longForm(size())])
    case 18: return .pause(milliseconds: element(of: [1, 5, 20, 120]))
    default: return element(of: [.read(milliseconds: 1), .read(milliseconds: 30), .stopReading, .stopWriting])
    }
  }
}
