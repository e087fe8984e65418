import ByzCrypto

@testable import CommandSupport

/// One end of a ZMTP 3.1 connection (ZeroMQ RFC 37), with or without CURVE (RFC 26). Unlike libzmq, it can also send
/// invalid data.
final class ZMTPPeer {
  enum Side { case dialing, listening }

  /// The parts of a handshake from each side: the greeting, and its commands.
  static let handshakeLength = 3

  let connection: TCPConnection
  private let side: Side
  /// Its own key and, for the dialing side, that of the server; nil without CURVE.
  private let keys: (own: SecretKey, other: PublicKey?)?
  private let transient = SecretKey()
  /// The other side's key for this connection.
  private var otherTransient = [UInt8](repeating: 0, count: PublicKey.length)
  private var cookie = [UInt8](repeating: 7, count: 96)
  private var shared = [UInt8](repeating: 0, count: 32)
  /// The number of the next box, which must grow.
  var nonce: UInt64 = 1

  init(_ side: Side, over connection: TCPConnection, keys: (own: SecretKey, other: PublicKey?)?) {
    self.side = side
    self.connection = connection
    self.keys = keys
  }

  // MARK: - Handshake

  /// Runs the first `count` parts of a handshake. Returns whether the other side replied.
  ///
  /// - Parameters:
  ///   - metadata: the properties in the last command.
  ///   - isPipelined: whether to skip waiting for replies that are not needed.
  ///   - change: replaces each part before it is sent.
  func shakeHands(
    parts count: Int, metadata: [UInt8], isPipelined: Bool = false, _ change: (Int, [UInt8]) -> [UInt8] = { $1 }
  ) -> Bool {
    for part in 0..<count {
      // The dialing side sends first, except for greetings, which cross.
      if side == .listening && part > 0 && keys != nil && !(isPipelined && part == 2) {
        guard receivePart(part) else { return false }
      }
      guard connection.send(change(part, encode(part, metadata))) else { return false }
      if side == .dialing && !(isPipelined && part == 2) || part == 0 || keys == nil {
        guard receivePart(part) else { return false }
      }
      if keys == nil && part == 1 { return true }
    }
    return true
  }

  func encode(_ part: Int, _ metadata: [UInt8]) -> [UInt8] {
    switch (part, keys) {
    case (0, _): greeting
    case (_, nil): Self.frame(Array("\u{5}READY".utf8) + metadata, flags: 4)
    case (1, _?): Self.frame(side == .dialing ? hello : welcome, flags: 4)
    case (_, _?): Self.frame(side == .dialing ? initiate(metadata) : ready(metadata), flags: 4)
    }
  }

  private var greeting: [UInt8] {
    let mechanism = Array((keys == nil ? "NULL" : "CURVE").utf8)
    return [0xFF, 0, 0, 0, 0, 0, 0, 0, 1, 0x7F, 3, 1] + mechanism + [UInt8](repeating: 0, count: 20 - mechanism.count)
      + [side == .listening ? 1 : 0] + [UInt8](repeating: 0, count: 31)
  }

  /// Receives a part from the other side. Returns whether it is valid.
  private func receivePart(_ part: Int) -> Bool {
    if part == 0 { return connection.receive(64) != nil }
    guard let command = receiveFrame() else { return false }
    guard let keys else { return true }
    switch (side, part) {
    case (.dialing, 1): return takeWelcome(command, keys.own)
    case (.listening, 1): return takeHello(command)
    case (.listening, _): return command.starts(with: Array("\u{8}INITIATE".utf8))
    case (.dialing, _): return command.starts(with: Array("\u{5}READY".utf8))
    }
  }

  private var serverKey: [UInt8] { keys?.other?.linkKey.bytes ?? [UInt8](repeating: 9, count: PublicKey.length) }

  private var hello: [UInt8] {
    let box = CurveBox.seal(
      [UInt8](repeating: 0, count: 64), nonce: takeNonce("CurveZMQHELLO---"),
      with: CurveBox.shared(serverKey, transient))
    return Array("\u{5}HELLO".utf8) + [1, 0] + [UInt8](repeating: 0, count: 72) + transient.publicKey.linkKey.bytes
      + bigEndian(nonce &- 1) + box
  }

  private func takeHello(_ command: [UInt8]) -> Bool {
    guard command.count == 200 else { return false }
    otherTransient = Array(command[80..<112])
    shared = CurveBox.shared(otherTransient, transient)
    return true
  }

  private var welcome: [UInt8] {
    let random = [UInt8](repeating: 5, count: 16)
    let box = CurveBox.seal(
      transient.publicKey.linkKey.bytes + cookie, nonce: Array("WELCOME-".utf8) + random,
      with: CurveBox.shared(otherTransient, keys?.own ?? transient))
    return Array("\u{7}WELCOME".utf8) + random + box
  }

  private func takeWelcome(_ command: [UInt8], _ own: SecretKey) -> Bool {
    guard command.count == 168,
      let text = CurveBox.open(
        command[24...], nonce: Array("WELCOME-".utf8) + command[8..<24], with: CurveBox.shared(serverKey, transient))
    else { return false }
    otherTransient = Array(text[..<32])
    cookie = Array(text[32...])
    shared = CurveBox.shared(otherTransient, transient)
    return true
  }

  private func initiate(_ metadata: [UInt8]) -> [UInt8] {
    let own = keys?.own ?? transient
    let random = [UInt8](repeating: 3, count: 16)
    let vouch = CurveBox.seal(
      transient.publicKey.linkKey.bytes + serverKey, nonce: Array("VOUCH---".utf8) + random,
      with: CurveBox.shared(otherTransient, own))
    let box = CurveBox.seal(
      own.publicKey.linkKey.bytes + random + vouch + metadata, nonce: takeNonce("CurveZMQINITIATE"), with: shared)
    return Array("\u{8}INITIATE".utf8) + cookie + bigEndian(nonce &- 1) + box
  }

  private func ready(_ metadata: [UInt8]) -> [UInt8] {
    let box = CurveBox.seal(metadata, nonce: takeNonce("CurveZMQREADY---"), with: shared)
    return Array("\u{5}READY".utf8) + bigEndian(nonce &- 1) + box
  }

  private func takeNonce(_ prefix: String) -> [UInt8] {
    nonce &+= 1
    return Array(prefix.utf8) + bigEndian(nonce &- 1)
  }

  // MARK: - Messages

  /// A frame with this content, encrypted if there are keys. `flags`: 1 if more frames follow, 4 for a command.
  func message(_ content: [UInt8], flags: UInt8 = 0) -> [UInt8] {
    guard keys != nil else { return Self.frame(content, flags: flags) }
    // Inside a box, commands have another bit.
    let inner = flags & 1 | (flags & 4) >> 1
    let box = CurveBox.seal(
      [inner] + content, nonce: takeNonce(side == .dialing ? "CurveZMQMESSAGEC" : "CurveZMQMESSAGES"), with: shared)
    return Self.frame(Array("\u{7}MESSAGE".utf8) + bigEndian(nonce &- 1) + box, flags: flags & ~5)
  }

  private static func frame(_ content: [UInt8], flags: UInt8) -> [UInt8] {
    content.count > 255
      ? [flags | 2] + bigEndian(UInt64(content.count)) + content : [flags, UInt8(content.count)] + content
  }

  /// The content of the next frame; nil if there is none for this side.
  func receiveMessage() -> [UInt8]? {
    guard let frame = receiveFrame() else { return nil }
    guard keys != nil else { return frame }
    guard frame.count > 16, frame.starts(with: Array("\u{7}MESSAGE".utf8)) else { return nil }
    let prefix = side == .dialing ? "CurveZMQMESSAGES" : "CurveZMQMESSAGEC"
    return CurveBox.open(frame[16...], nonce: Array(prefix.utf8) + frame[8..<16], with: shared).map {
      Array($0.dropFirst())
    }
  }

  func receiveFrame() -> [UInt8]? {
    guard let start = connection.receive(2) else { return nil }
    guard start[0] & 2 != 0 else { return connection.receive(Int(start[1])) }
    guard let rest = connection.receive(7) else { return nil }
    let length = ([start[1]] + rest).reduce(0) { $0 << 8 | UInt64($1) }
    return length < 1 << 24 ? connection.receive(Int(length)) : nil
  }
}
