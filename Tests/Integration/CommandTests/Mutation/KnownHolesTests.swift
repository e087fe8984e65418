import ByzCrypto
import ByzProtocol
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Attacks by peers with valid keys that once ended nodes, each as a fixed sequence.
@Suite(.slow, .serialized) struct KnownHolesTests {
  /// A model whose vectors take 80 kB.
  private let victims: Victims

  init() throws { victims = try Victims(dimension: 20_000) }

  /// A peer of a server, after the handshake.
  private func dial(_ server: Int, as node: NodeID, identity: [UInt8] = []) throws -> ZMTPPeer? {
    guard let connection = TCPConnection(to: victims.port(of: server)) else { return nil }
    connection.limitWaiting(milliseconds: 2_000)
    let keys = (own: try victims.secretKey(of: node), other: try victims.secretKey(of: .server(server)).publicKey)
    let peer = ZMTPPeer(.dialing, over: connection, keys: keys)
    let metadata =
      [Plan.Property(name: "Socket-Type", value: Array("DEALER".utf8))]
      + [Plan.Property(name: "Identity", value: identity)]
    return peer.shakeHands(parts: 3, metadata: metadata.flatMap(\.bytes)) ? peer : nil
  }

  /// Dials until the server accepts: a moment after the start, or minutes on a busy host.
  private func dialWithRetries(_ server: Int, as node: NodeID, identity: [UInt8] = []) throws -> ZMTPPeer {
    for _ in 0..<2_000 {
      if let peer = try dial(server, as: node, identity: identity) { return peer }
      poll(nil, 0, 100)
    }
    throw POSIXError(.ECONNREFUSED)
  }

  /// Also sends a hello, so that the node accepts the peer.
  private func greet(_ server: Int, as node: NodeID) throws -> ZMTPPeer? {
    let peer = try dial(server, as: node)
    if let peer { peer.connection.send(peer.message(victims.codec.with(node: node).hello)) }
    return peer
  }

  private func expectSurvival() {
    _ = victims.ended.wait(timeout: .now() + .seconds(2))
    let problems = victims.problems()
    #expect(problems.isEmpty, "\(problems.joined(separator: "\n"))")
  }

  /// libzmq answers heartbeats while it reads queued messages, even after the connection has ended.
  @Test func aHeartbeatBehindAFullQueueAndAReset() throws {
    _ = try dialWithRetries(1, as: .worker(5))
    for _ in 0..<25 {
      guard let peer = try greet(1, as: .worker(5)) else { continue }
      let messages = (0..<180).flatMap { _ in peer.message([]) }
      peer.connection.send(messages + peer.message(Array("\u{4}PING".utf8) + [0, 0], flags: 4))
      peer.connection.resetAtEnd()
    }
    expectSurvival()
  }

  /// libzmq assigns numbers to connections without a routing ID, and aborts the process if a number is taken.
  @Test func anIdThatALaterConnectionWouldGet() throws {
    // The results of the third and fourth call of an unseeded rand(). The authenticator uses the first two.
    let first: UInt32 = 1_681_692_777 | (1_714_636_915 & 1) << 31
    let claims = try (16..<18).map { try dialWithRetries(1, as: .worker(5), identity: [0] + bigEndian(first + $0)) }
    for _ in 0..<25 { _ = try greet(1, as: .worker(6)) }
    expectSurvival()
    withExtendedLifetime(claims) {}
  }

  /// libzmq accepts the last message of a server's handshake before the first. It then decrypts with a key that is not
  /// set yet, 32 zeros, so anyone at a server's address could be that server.
  @Test func aServerNeedsItsKey() throws {
    let listener = try #require(TCPConnection(listeningAt: victims.port(of: 0)))
    var heard = 0
    var fooled = 0
    for _ in 0..<400 where heard < 30 {
      guard let connection = listener.accepted() else { continue }
      let peer = ZMTPPeer(.listening, over: connection, keys: (own: SecretKey(), other: nil))
      guard peer.shakeHands(parts: 1, metadata: []), peer.receiveFrame() != nil else { continue }
      heard += 1
      connection.send(peer.encode(2, Plan.Property(name: "Socket-Type", value: Array("ROUTER".utf8)).bytes))
      if peer.receiveMessage() != nil { fooled += 1 }
    }
    #expect(heard == 30 && fooled == 0)
  }

  /// libzmq never delivers the messages of a connection that claims a routing ID in use, and never frees them.
  @Test func connectionsThatAreNeverRead() throws {
    let first = try dialWithRetries(1, as: .worker(5), identity: [65])
    let before = victims.megabytes(of: .server(1))
    // A peer that is rejected can do no more.
    var failures = 0
    for _ in 0..<300 where failures < 5 {
      guard let peer = try dial(1, as: .worker(6), identity: [65]) else {
        failures += 1
        continue
      }
      for _ in 0..<6 { peer.connection.send(peer.message([UInt8](repeating: 0, count: 80_000))) }
    }
    expectSurvival()
    let growth = victims.megabytes(of: .server(1)) - before
    #expect(growth < 60, "\(growth) MB more")
    withExtendedLifetime(first) {}
  }

  /// One key opens many connections, each with an endless message.
  @Test func manyConnectionsOfOneKey() throws {
    _ = try dialWithRetries(1, as: .worker(5))
    let before = victims.megabytes(of: .server(1))
    var maxGrowth = 0
    let peers = try (0..<16).compactMap { _ in
      let peer = try dial(1, as: .worker(5))
      for _ in 0..<60 {
        guard let peer, peer.connection.send(peer.message([UInt8](repeating: 0, count: 80_000), flags: 1)) else {
          break
        }
      }
      maxGrowth = max(maxGrowth, victims.megabytes(of: .server(1)) - before)
      return peer
    }
    #expect(maxGrowth < 40, "\(maxGrowth) MB more")
    expectSurvival()
    withExtendedLifetime(peers) {}
  }

  /// A few vectors, as an honest peer may have in flight, but in one message that never ends.
  @Test func vectorsCannotBeParkedInAnUnfinishedMessage() throws {
    let peer = try dialWithRetries(1, as: .worker(5))
    peer.connection.send(peer.message(victims.codec.with(node: .worker(5)).hello))
    for _ in 0..<3 { peer.connection.send(peer.message([UInt8](repeating: 0, count: 80_000), flags: 1)) }
    #expect(peer.connection.ends(withinSeconds: 60))
  }

  /// A frame of one byte can keep its receive buffer of 8 kB.
  @Test func smallFramesOneByOne() throws {
    let peer = try dialWithRetries(1, as: .worker(5))
    let before = victims.megabytes(of: .server(1))
    peer.connection.drip((0..<30_000).map { _ in peer.message([0], flags: 1) })
    let growth = victims.megabytes(of: .server(1)) - before
    #expect(growth < 25, "\(growth) MB more")
    expectSurvival()
  }

  /// If a monitor asks for events about invalid frames, reporting them overwrites `errno`. libzmq then takes an invalid
  /// frame for a full queue, and never closes the connection.
  @Test func aDamagedFrameEndsItsConnection() throws {
    _ = try dialWithRetries(1, as: .worker(5))
    for _ in 0..<10 {
      guard let peer = try greet(1, as: .worker(5)) else { continue }
      peer.connection.send(damagedFrame(of: peer))
      try #require(peer.connection.ends(withinSeconds: 10))
    }
  }

  /// The same for a server. Nodes dial it again.
  @Test func aDamagedFrameDoesNotEndALinkForGood() throws {
    let listener = try #require(TCPConnection(listeningAt: victims.port(of: 0)))
    let key = try victims.secretKey(of: .server(0))
    let metadata = Plan.Property(name: "Socket-Type", value: Array("ROUTER".utf8)).bytes
    var connections = 0
    for _ in 0..<1_000 where connections < 200 {
      guard let connection = listener.accepted() else { continue }
      let peer = ZMTPPeer(.listening, over: connection, keys: (own: key, other: nil))
      guard peer.shakeHands(parts: 3, metadata: metadata) else { continue }
      connection.send(damagedFrame(of: peer))
      connections += 1
    }
    #expect(connections == 200)
  }

  private func damagedFrame(of peer: ZMTPPeer) -> [UInt8] {
    var frame = peer.message([1, 2, 3])
    frame[frame.count - 1] ^= 1
    return frame
  }
}
