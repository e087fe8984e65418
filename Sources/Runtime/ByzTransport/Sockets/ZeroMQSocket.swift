import CZeroMQ
import Glibc

final class ZeroMQContext {
  let raw: UnsafeMutableRawPointer
  /// They forward the last messages, so they end after the sockets.
  var relays: [ProxyRelay] = []
  /// ZMQ_ZERO_COPY_RECV, which only the headers of draft builds define.
  private static let receivesWithoutCopies: Int32 = 10

  /// - Parameter linkCount: how many links need sockets beyond libzmq's default of 1023.
  init(linkCount: Int = 0) throws {
    guard let raw = zmq_ctx_new() else { throw LinkFailure(cannot: "create a ZeroMQ context") }
    self.raw = raw
    // Otherwise a message of 40 bytes keeps its receive buffer of 8 kB. Large ones are never copied.
    guard zmq_ctx_set(raw, Self.receivesWithoutCopies, 0) == 0,
      // A link needs a socket, and two for its monitor.
      zmq_ctx_set(raw, ZMQ_MAX_SOCKETS, ZMQ_MAX_SOCKETS_DFLT + 3 * Int32(linkCount)) == 0
    else { throw LinkFailure(cannot: "set up a ZeroMQ context") }
  }

  /// Waits until queued messages are sent, up to the ZMQ_LINGER of each socket.
  deinit {
    zmq_ctx_term(raw)
    for relay in relays { relay.end() }
  }
}

/// Only the thread that made a socket may use it.
final class ZeroMQSocket {
  enum SendResult {
    case sent
    /// The peer does not read, or is not connected.
    case full
    case unreachable
  }

  let raw: UnsafeMutableRawPointer
  /// Becomes readable only when `events` may have changed.
  let descriptor: Int32
  /// Whether messages may wait although `descriptor` is not readable. Using the socket can reset the descriptor, until
  /// `events` is called or nothing more is received.
  private(set) var mayBeReadable = true
  /// Whether the last wait of `Transport` found that the socket has to be served.
  var isReady = false
  private let context: ZeroMQContext
  /// Set if this socket sends a password. It must then connect to no other address.
  var privatePeer: PrivateSocket?

  init(_ type: Int32, in context: ZeroMQContext, under limits: SocketLimits? = nil) throws {
    guard let raw = zmq_socket(context.raw, type) else { throw LinkFailure(cannot: "create a ZeroMQ socket") }
    self.raw = raw
    self.context = context
    var descriptor: Int32 = -1
    var size = MemoryLayout<Int32>.size
    guard zmq_getsockopt(raw, ZMQ_FD, &descriptor, &size) == 0 else {
      throw LinkFailure(cannot: "watch a ZeroMQ socket")
    }
    self.descriptor = descriptor
    try limits?.apply(to: self)
  }

  /// The operations that would not block: ZMQ_POLLIN, ZMQ_POLLOUT.
  func events() throws -> Int32 {
    var events: Int32 = 0
    var size = MemoryLayout<Int32>.size
    while zmq_getsockopt(raw, ZMQ_EVENTS, &events, &size) < 0 {
      guard zmq_errno() == EINTR else { throw LinkFailure(cannot: "look at a ZeroMQ socket") }
    }
    mayBeReadable = false
    return events
  }

  deinit { zmq_close(raw) }

  func set(_ option: Int32, to value: some FixedWidthInteger) throws {
    try set(option, to: withUnsafeBytes(of: value) { Array($0) })
  }

  /// - Throws: an error without the bytes: they may be a key.
  func set(_ option: Int32, to bytes: [UInt8]) throws {
    guard zmq_setsockopt(raw, option, bytes, bytes.count) == 0 else {
      throw LinkFailure(cannot: "set ZeroMQ option \(option)")
    }
  }

  func subscribeToAll() throws {
    guard zmq_setsockopt(raw, ZMQ_SUBSCRIBE, "", 0) == 0 else { throw LinkFailure(cannot: "subscribe") }
  }

  func bind(to address: String) throws {
    var hasIPv4 = false
    // Of an interface, libzmq takes only one address: that of IPv6, unless this option is off.
    if let host = HostAndPort(address)?.host, if_nametoindex(host) != 0 {
      try set(ZMQ_IPV6, to: Int32(0))
      hasIPv4 = zmq_bind(raw, address) == 0
      guard hasIPv4 || zmq_errno() == ENODEV else { throw LinkFailure(cannot: "listen on \(address)") }
      try set(ZMQ_IPV6, to: Int32(1))
    }
    guard zmq_bind(raw, address) == 0 || hasIPv4 else { throw LinkFailure(cannot: "listen on \(address)") }
  }

  func connect(to address: String) throws {
    mayBeReadable = true
    guard zmq_connect(raw, address) == 0 else { throw LinkFailure(cannot: "connect to \(address)") }
  }

  /// Messages that libzmq still has for `address` are lost.
  func disconnect(from address: String) throws {
    // Otherwise libzmq would keep connecting to deliver them.
    try set(ZMQ_LINGER, to: Int32(0))
    // libzmq may have forgotten the address together with the connection.
    guard zmq_disconnect(raw, address) == 0 || zmq_errno() == ENOENT else {
      throw LinkFailure(cannot: "disconnect from \(address)")
    }
    try set(ZMQ_LINGER, to: SocketLimits.lingerMilliseconds)
  }

  /// Queues one message, after the frame `route` if given. Never blocks.
  func send(_ message: OutgoingMessage, route: [UInt8]? = nil) throws -> SendResult {
    mayBeReadable = true
    if let route, try !send(bytes: route, flags: ZMQ_SNDMORE) { return lastFailure }
    guard try send(bytes: message.header, flags: message.hasPayload ? ZMQ_SNDMORE : 0) else { return lastFailure }
    if message.hasPayload { try message.sendPayload(over: raw) }
    return .sent
  }

  /// Queues one message, or drops it if the queue is full.
  func send(frames: [[UInt8]]) throws {
    mayBeReadable = true
    for (index, frame) in frames.enumerated() {
      guard try send(bytes: frame, flags: index < frames.count - 1 ? ZMQ_SNDMORE : 0) else { return }
    }
  }

  private var lastFailure: SendResult { zmq_errno() == EAGAIN ? .full : .unreachable }

  private func send(bytes: [UInt8], flags: Int32) throws -> Bool {
    while zmq_send(raw, bytes, bytes.count, flags | ZMQ_DONTWAIT) < 0 {
      if zmq_errno() == EINTR { continue }
      guard [EAGAIN, EHOSTUNREACH].contains(zmq_errno()) else { throw LinkFailure(cannot: "send") }
      return false
    }
    return true
  }

  /// The next message; nil if there is none. Never blocks.
  ///
  /// - Parameter limit: how many frames of the message are kept, so that no peer can fill the memory.
  func receive(atMost limit: Int) throws -> [ReceivedFrame]? {
    mayBeReadable = true
    var frames: [ReceivedFrame] = []
    var more = true
    while more {
      let frame = ReceivedFrame()
      while zmq_msg_recv(frame.message, raw, ZMQ_DONTWAIT) < 0 {
        // Returning would lose the frames so far, and take the next frame for the first of a message.
        if zmq_errno() == EINTR { continue }
        guard zmq_errno() == EAGAIN else { throw LinkFailure(cannot: "receive") }
        // From now on, the descriptor announces the next message.
        mayBeReadable = false
        return nil
      }
      more = zmq_msg_more(frame.message) != 0
      if frames.count < limit { frames.append(frame) }
    }
    return frames
  }
}

/// A vector can borrow the memory of a frame.
final class ReceivedFrame {
  fileprivate let message: UnsafeMutablePointer<zmq_msg_t>

  fileprivate init() {
    message = .allocate(capacity: 1)
    zmq_msg_init(message)
  }

  deinit {
    zmq_msg_close(message)
    message.deallocate()
  }

  func property(_ name: String) -> String? { zmq_msg_gets(message, name).map { String(cString: $0) } }

  /// The descriptor of the connection that delivered the frame; negative if there is none.
  var descriptor: Int32 { zmq_msg_get(message, ZMQ_SRCFD) }

  /// Valid as long as the frame lives.
  var bytes: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: zmq_msg_data(message), count: zmq_msg_size(message))
  }
}
