import Foundation

/// A TCP socket on loopback, with short timeouts.
final class TCPConnection: @unchecked Sendable {  // Safe: one thread at a time has it.
  private let descriptor: Int32
  private var buffer: [UInt8] = []
  /// In milliseconds. Many requests get no reply.
  private static let timeout = 400

  private init(_ descriptor: Int32) { self.descriptor = descriptor }

  deinit { close(descriptor) }

  /// Nil if there is no listener at `port`.
  convenience init?(to port: Int) {
    self.init(socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0))
    guard withLoopback(port, { connect(descriptor, $0, $1) }) == 0 else { return nil }
    limitWaiting(milliseconds: Self.timeout)
  }

  /// Nil if `port` is taken.
  convenience init?(listeningAt port: Int) {
    self.init(socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0))
    var reuse: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &reuse, 4)
    guard withLoopback(port, { bind(descriptor, $0, $1) }) == 0, listen(descriptor, 128) == 0 else { return nil }
    limitWaiting(milliseconds: 200)
  }

  /// The next incoming connection; nil if there is none for a moment.
  func accepted() -> TCPConnection? {
    let other = accept(descriptor, nil, nil)
    guard other >= 0 else { return nil }
    let connection = TCPConnection(other)
    connection.limitWaiting(milliseconds: Self.timeout)
    return connection
  }

  func limitWaiting(milliseconds: Int) {
    var time = timeval(tv_sec: milliseconds / 1_000, tv_usec: milliseconds % 1_000 * 1_000)
    for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
      setsockopt(descriptor, SOL_SOCKET, option, &time, socklen_t(MemoryLayout<timeval>.size))
    }
  }

  /// Returns whether all `bytes` were accepted.
  @discardableResult func send(_ bytes: [UInt8]) -> Bool {
    var sent = 0
    while sent < bytes.count {
      let count = bytes[sent...].withUnsafeBytes {
        Foundation.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
      }
      guard count > 0 else { return false }
      sent += count
    }
    return true
  }

  /// Nil if `count` bytes do not arrive in time.
  func receive(_ count: Int) -> [UInt8]? {
    while buffer.count < count { guard receiveMore() else { return nil } }
    defer { buffer.removeFirst(count) }
    return Array(buffer.prefix(count))
  }

  /// Sends `parts` with pauses, so that the other side reads them one by one.
  func drip(_ parts: [[UInt8]]) {
    var option: Int32 = 1
    setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &option, 4)
    for part in parts {
      guard send(part) else { return }
      usleep(20)
    }
  }

  private func receiveMore() -> Bool {
    var bytes = [UInt8](repeating: 0, count: 65_536)
    errno = 0
    let count = recv(descriptor, &bytes, bytes.count, 0)
    if count > 0 { buffer += bytes[..<count] }
    return count > 0
  }

  /// Discards everything that arrives in this time.
  func drain(milliseconds: Int) {
    let end = ContinuousClock.now + .milliseconds(milliseconds)
    limitWaiting(milliseconds: milliseconds)
    while ContinuousClock.now < end, receiveMore() { buffer = [] }
    limitWaiting(milliseconds: Self.timeout)
  }

  /// Discards incoming data. Returns whether the other side disconnects in time.
  func ends(withinSeconds seconds: Int) -> Bool {
    let end = ContinuousClock.now + .seconds(seconds)
    while ContinuousClock.now < end {
      buffer = []
      if !receiveMore() && errno != EAGAIN && errno != EINTR { return true }
    }
    return false
  }

  func pause(milliseconds: Int) { poll(nil, 0, Int32(milliseconds)) }

  /// - Parameter direction: `SHUT_RD` or `SHUT_WR`.
  func end(_ direction: Int) { shutdown(descriptor, Int32(direction)) }

  /// Closing the connection will send a reset.
  func resetAtEnd() {
    var option = linger(l_onoff: 1, l_linger: 0)
    setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
  }
}

private func withLoopback(_ port: Int, _ call: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
  var address = sockaddr_in()
  address.sin_family = sa_family_t(AF_INET)
  address.sin_port = UInt16(port).bigEndian
  address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
  return withUnsafePointer(to: &address) { pointer in
    pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { call($0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
  }
}
