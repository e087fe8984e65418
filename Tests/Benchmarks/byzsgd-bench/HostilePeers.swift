import ByzCrypto
import ByzSystem
import ByzTopology
import CZeroMQ
import Foundation
import Synchronization

/// Peers without a valid key that attack the servers' ports on this host, as anyone could on a public network.
///
/// Several times per second, they open ten silent connections to each server (up to 300 at a time), one that sends
/// random bytes, one that announces a frame of 2 GB, one that sends a byte each time, a ZeroMQ socket without a key,
/// and one with an unknown key.
final class HostilePeers: Sendable {
  static let connectionsPerRound = silentPerRound + 5
  private static let silentPerRound = 10
  private static let maxSilent = 300
  /// ZeroMQ sockets at a time, so that each has time for a handshake.
  private static let maxHandshaking = 20

  private let isStopped = Atomic(false)
  private let isOver = DispatchSemaphore(value: 0)

  /// - Parameters:
  ///   - topology: the run, with its servers' addresses and public keys.
  ///   - rounds: rounds per second.
  init(to topology: Topology, rounds: Int) {
    Thread.detachNewThread { [self] in
      var attacks = topology.quorums.serverIDs.compactMap { server -> Attack? in
        guard let placement = topology.nodes[server], let key = placement.publicKey,
          let port = placement.address?.split(separator: ":").last.flatMap({ UInt16($0) })
        else { return nil }
        return Attack(port: port, key: key)
      }
      let context = zmq_ctx_new()
      while !isStopped.load(ordering: .relaxed) {
        for index in attacks.indices { attacks[index].advance(in: context) }
        usleep(useconds_t(1_000_000 / rounds))
      }
      for attack in attacks { attack.end() }
      zmq_ctx_term(context)
      isOver.signal()
    }
  }

  func stop() {
    isStopped.store(true, ordering: .relaxed)
    isOver.wait()
  }

  private struct Attack {
    let port: UInt16
    let key: PublicKey
    private(set) var silent: [OwnedDescriptor] = []
    private(set) var trickling: [OwnedDescriptor] = []
    private(set) var handshaking: [UnsafeMutableRawPointer?] = []

    mutating func advance(in context: UnsafeMutableRawPointer?) {
      for _ in 0..<silentPerRound { silent.append(connected([])) }
      silent = silent.suffix(maxSilent)
      _ = connected((0..<300).map { _ in UInt8.random(in: 0...255) })
      _ = connected(Self.greeting + [6, 0, 0, 0, 0, 0x80, 0, 0, 0] + [UInt8](repeating: 0, count: 100))
      for descriptor in trickling { send(descriptor.rawValue, [0xFF], 1, Int32(MSG_NOSIGNAL | MSG_DONTWAIT)) }
      trickling = (trickling + [connected([0xFF])]).suffix(100)
      handshaking += [zeroMQPeer(in: context, hasKey: false), zeroMQPeer(in: context, hasKey: true)]
      while handshaking.count > maxHandshaking { zmq_close(handshaking.removeFirst()) }
    }

    func end() {
      for socket in handshaking { zmq_close(socket) }
    }

    /// The greeting of a ZMTP 3.0 peer with CURVE.
    private static let greeting =
      [0xFF, 0, 0, 0, 0, 0, 0, 0, 1, 0x7F, 3, 0] + Array("CURVE".utf8) + [UInt8](repeating: 0, count: 47)

    /// A new connection that has sent `bytes`, or the first of them.
    private func connected(_ bytes: [UInt8]) -> OwnedDescriptor {
      let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_NONBLOCK.rawValue), 0)
      withLocalAddress(port: port) { connect(descriptor, $0, $1) }
      if !bytes.isEmpty { send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL)) }
      return OwnedDescriptor(FileDescriptor(rawValue: descriptor))
    }

    private func zeroMQPeer(in context: UnsafeMutableRawPointer?, hasKey: Bool) -> UnsafeMutableRawPointer? {
      let socket = zmq_socket(context, ZMQ_DEALER)
      zmq_setsockopt(socket, ZMQ_LINGER, [0 as Int32], MemoryLayout<Int32>.size)
      // One attempt each, since connections are counted.
      zmq_setsockopt(socket, ZMQ_RECONNECT_IVL, [-1 as Int32], MemoryLayout<Int32>.size)
      if hasKey {
        let secret = SecretKey()
        zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, key.linkKey.bytes, PublicKey.length)
        zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, secret.publicKey.linkKey.bytes, PublicKey.length)
        zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, secret.linkSecret, PublicKey.length)
      }
      zmq_connect(socket, "tcp://127.0.0.1:\(port)")
      return socket
    }
  }
}
