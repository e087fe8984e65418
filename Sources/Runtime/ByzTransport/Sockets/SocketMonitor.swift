import CZeroMQ
import Glibc

/// libzmq's events about the connections of a socket.
final class SocketMonitor {
  let socket: ZeroMQSocket

  /// - Parameters:
  ///   - name: distinguishes the monitors of the context.
  ///   - events: `ZMQ_EVENT_...` joined by OR, without `ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL`. Reporting that one
  ///     changes `errno`, by which libzmq then decides whether to close the connection: it stays open forever.
  init(of watched: ZeroMQSocket, named name: String, in context: ZeroMQContext, events: Int32) throws {
    let address = "inproc://monitor-\(name)"
    guard zmq_socket_monitor(watched.raw, address, events) == 0 else {
      throw LinkFailure(cannot: "watch the links of \(name)")
    }
    socket = try ZeroMQSocket(ZMQ_PAIR, in: context)
    try socket.set(ZMQ_LINGER, to: Int32(0))
    // If this queue is full, libzmq's thread blocks, and with it every link.
    try socket.set(ZMQ_RCVHWM, to: Int32(100_000))
    try socket.connect(to: address)
  }

  /// The next event; nil if there is none. `value` is the descriptor of a new connection. Never blocks.
  func next() throws -> (number: Int32, value: Int32)? {
    guard let frame = try socket.receive(atMost: 2)?.first else { return nil }
    // Frames: the event (16 bits) and its value (32 bits), then the address.
    return withExtendedLifetime(frame) {
      (
        Int32(frame.bytes.loadUnaligned(as: UInt16.self)),
        frame.bytes.loadUnaligned(fromByteOffset: 2, as: Int32.self)
      )
    }
  }
}

/// Lets the kernel buffer whole vectors between processes of one host.
///
/// With the default of 208 kB, the sender stops halfway until the receiver has read, which costs two context switches
/// each. TCP adapts its buffers itself. The system may enforce a lower limit (net.core.wmem_max), which only costs
/// speed.
func enlargeBuffers(of descriptor: Int32, at address: String) {
  guard address.hasPrefix("ipc://") else { return }
  var bytes: Int32 = 512 << 10
  setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &bytes, socklen_t(MemoryLayout<Int32>.size))
}
