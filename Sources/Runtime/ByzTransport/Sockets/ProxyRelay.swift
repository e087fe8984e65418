import ByzSystem
import Foundation
import Synchronization

/// A SOCKS5 proxy (RFC 1928), or an HTTP proxy that knows CONNECT (RFC 9110, section 9.3.6).
struct Proxy: Sendable {
  let url: String
  let address: HostAndPort
  /// `USER:PASSWORD` for an HTTP proxy.
  let login: String?

  var isHTTP: Bool { url.hasPrefix("http://") }

  /// A login counts only if its variable names this very proxy, since a partner may have written `url`.
  init?(_ url: String, environment: [String: String] = ProcessInfo.processInfo.environment) {
    guard let address = HostAndPort(url, scheme: "socks5") ?? HostAndPort(url, scheme: "http") else { return nil }
    self.url = url
    self.address = address
    let values = ["https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY"].compactMap { environment[$0] }
    let match = values.compactMap { $0.wholeMatch(of: #/(?:http://)?(.+)@([^@/]+)/?/#) }
      .first { "http://\($0.2)".lowercased() == url.lowercased() }
    login = match.map { $0.1.removingPercentEncoding ?? String($0.1) }
  }
}

/// Carries the connections of one link through a `Proxy`, which also resolves the server's name.
///
/// libzmq connects to a port on the loopback interface, and threads of this process copy the bytes. libzmq's own
/// client, ZMQ_SOCKS_PROXY, is not used: in 4.3.4 and 4.3.5 a failed attempt leaves a dangling handle
/// (`socks_connecter_t::error`), so that closing the socket aborts the process. It also has no timeouts, and tries one
/// address of the proxy.
final class ProxyRelay: Sendable {
  private struct State {
    var failure: LinkCondition?
    /// The address of the proxy that answered last.
    var working: HostAddresses.Address?
    /// The sockets of the newest connection.
    var streams: [Stream] = []
    /// While a rejected login may not be repeated, this spares the proxy connections without a request.
    var nextAttempt = ContinuousClock.now
    var isEnded = false
  }

  /// The address to which libzmq connects.
  let address: String
  private let target: HostAndPort
  private let proxy: Proxy
  /// Nil without a login. SOCKS5 never has one.
  private let throttle: LoginThrottle?
  private let addresses: HostAddresses
  private let listener: Stream
  private let state = Mutex(State())
  private let connections = DispatchGroup()

  /// How long the proxy may take to reach the server, in seconds.
  static let timeout = 15
  private static let maxHeaderBytes = 1 << 14

  /// - Parameter logins: the directory for `LoginThrottle`.
  init(to target: HostAndPort, through proxy: Proxy, logins: String = "\(stateDirectory)/proxy-logins") throws {
    self.target = target
    self.proxy = proxy
    throttle = proxy.login.map { LoginThrottle(login: $0, at: proxy.url, in: logins) }
    addresses = HostAddresses(of: proxy.address)
    // Starts the lookup.
    _ = addresses.next()
    var local = sockaddr_in()
    local.sin_family = sa_family_t(AF_INET)
    local.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    guard let listener = Stream(family: AF_INET),
      withUnsafeBytes(of: local, { listener.call(bind, with: $0) }), listen(listener.descriptor, 16) == 0,
      let own = Stream.name(of: listener.descriptor, getsockname)
    else { throw LinkFailure(cannot: "listen on 127.0.0.1 for connections to the proxy") }
    self.listener = listener
    address = "tcp://127.0.0.1:\(own.port)"
    Thread.detachNewThread { self.serve() }
  }

  /// Why the last attempt failed; nil if it succeeded.
  var failure: LinkCondition? { state.withLock { $0.failure } }

  /// Waits up to a second until the last messages are forwarded. Call this after libzmq has closed its connection.
  func end() {
    state.withLock { $0.isEnded = true }
    listener.cut()
    if failure == nil { _ = connections.wait(timeout: .now() + 1) }
    replaceStreams(by: [])
  }

  private func replaceStreams(by streams: [Stream]) {
    state.withLock {
      for stream in $0.streams { stream.cut() }
      $0.streams = streams
    }
  }

  private func serve() {
    while !state.withLock({ $0.isEnded }) {
      guard let local = Stream(accept(listener.descriptor, nil, nil)) else {
        usleep(100_000)
        continue
      }
      guard local.comesFromThisProcess else { continue }
      // libzmq has given up the previous connection, whose threads may still wait for the proxy.
      replaceStreams(by: [local])
      connections.enter()
      Thread.detachNewThread {
        self.forward(local)
        local.cut()
        self.connections.leave()
      }
    }
  }

  private func forward(_ local: Stream) {
    do {
      let (remote, address) = try connectToProxy()
      if proxy.isHTTP { try requestByHTTP(over: remote) } else { try requestBySOCKS(over: remote) }
      remote.setTimeout(seconds: 0)
      let isNewest = state.withLock { state in
        guard state.streams.first === local else { return false }
        state.streams = [local, remote]
        state.failure = nil
        state.working = address
        return true
      }
      guard isNewest else { return }
      Thread.detachNewThread { remote.copy(to: local) }
      local.copy(to: remote)
    } catch {
      state.withLock { $0.failure = error }
      // libzmq retries immediately after a connection that was accepted.
      usleep(500_000)
    }
  }

  private func condition(_ state: LinkState, _ predicate: String) -> LinkCondition {
    LinkCondition(state, "\(proxy.url) \(predicate)")
  }

  private func connectToProxy() throws(LinkCondition) -> (Stream, HostAddresses.Address) {
    if let failure, state.withLock({ $0.nextAttempt }) > .now { throw failure }
    let previous = state.withLock { $0.working.take() }
    guard let address = previous ?? addresses.next() else {
      throw condition(.proxyUnusable, "has no known address: \(addresses.problem ?? "it is being looked up")")
    }
    let remote = Stream(family: address.family)
    remote?.setTimeout(seconds: 2)
    guard let remote, address.bytes.withUnsafeBytes({ remote.call(connect, with: $0) }) else {
      throw condition(.proxyUnusable, "cannot be reached")
    }
    remote.setTimeout(seconds: Self.timeout)
    return (remote, address)
  }

  /// Sends a request for a connection. A proxy does not answer while it tries a silent port.
  private func ask(_ remote: Stream, _ request: [UInt8]) throws(LinkCondition) {
    guard remote.write(request[...]) else { throw condition(.proxyUnusable, "has closed the connection") }
    if remote.isReadable(withinSeconds: 2) { return }
    let silence = condition(.silent, "gets no answer from \(target.authority)")
    state.withLock { $0.failure = silence }
    if remote.isReadable(withinSeconds: Self.timeout - 2) { return }
    // A proxy tries the port only after it has accepted the login.
    throttle?.note(isRejected: false)
    throw silence
  }

  private func pauseAfterRejectedLogin() -> LinkCondition {
    state.withLock { $0.nextAttempt = .now + .seconds(15) }
    return condition(.proxyLogin, "answers 407 or 401 to the Basic login from your environment")
  }

  private func requestByHTTP(over remote: Stream) throws(LinkCondition) {
    let turn = throttle?.takeTurn() ?? .granted
    if turn == .rejected { throw pauseAfterRejectedLogin() }
    if turn == .undecided { throw failure ?? condition(.unanswered, "is checking the login") }
    var request = "CONNECT \(target.authority) HTTP/1.1\r\nHost: \(target.authority)\r\n"
    if let login = proxy.login { request += "Proxy-Authorization: Basic \(Data(login.utf8).base64EncodedString())\r\n" }
    try ask(remote, Array("\(request)\r\n".utf8))
    // Byte by byte, since the server's greeting may follow.
    var header: [UInt8] = []
    var isComplete: Bool { header.suffix(4).elementsEqual("\r\n\r\n".utf8) }
    while !isComplete, header.count < Self.maxHeaderBytes, let byte = remote.read(1) { header += byte }
    // Only the status is shown, since the rest could repeat the login.
    guard isComplete, let match = String(decoding: header, as: UTF8.self).prefixMatch(of: #/HTTP/1\.\d (\d{3})/#),
      let status = Int(match.1)
    else { throw condition(.proxyUnusable, "does not answer in HTTP") }
    // Some proxies answer a wrong password with 401.
    let isRejected = [401, 407].contains(status)
    throttle?.note(isRejected: isRejected)
    if isRejected, throttle != nil { throw pauseAfterRejectedLogin() }
    switch status {
    case 200..<300: return
    case 407:
      throw condition(.proxyLogin, "answers 407; export https_proxy=http://USER:PASSWORD@\(proxy.address.authority)")
    default:
      throw condition(status >= 500 ? .proxyFails : .proxyForbids, "answers \(status) for \(target.authority)")
    }
  }

  private func requestBySOCKS(over remote: Stream) throws(LinkCondition) {
    // Version 5, with one method of authentication: none.
    guard remote.write([5, 1, 0][...]), let choice = remote.read(2), choice[0] == 5 else {
      throw condition(.proxyUnusable, "does not answer in SOCKS5")
    }
    guard choice[1] == 0 else { throw condition(.proxyLogin, "needs one in SOCKS5, which nodes do not support") }
    let name = Array(target.host.utf8.prefix(255))
    var request: [UInt8] = [5, 1, 0]
    request += target.numericHost.map { [$0.count == 4 ? 1 : 4] + $0 } ?? [3, UInt8(name.count)] + name
    request += [UInt8(target.port >> 8), UInt8(target.port & 255)]
    try ask(remote, request)
    let unreachable = condition(.proxyFails, "gets no connection to \(target.authority)")
    guard let reply = remote.read(5), reply[0] == 5 else { throw unreachable }
    guard reply[1] != 2 else { throw condition(.proxyForbids, "does not permit \(target.authority)") }
    // The reply ends with an address, of which one byte is read, and a port.
    let rests: [UInt8: Int] = [1: 3, 3: Int(reply[4]), 4: 15]
    guard reply[1] == 0, let rest = rests[reply[3]], remote.read(rest + 2) != nil else { throw unreachable }
  }
}

/// A blocking TCP socket.
private final class Stream: Sendable {
  private let owner: OwnedDescriptor
  var descriptor: Int32 { owner.rawValue }

  init?(_ descriptor: Int32) {
    guard descriptor >= 0 else { return nil }
    owner = OwnedDescriptor(FileDescriptor(rawValue: descriptor))
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    var on: Int32 = 1
    setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, 4)
  }

  convenience init?(family: Int32) { self.init(socket(family, Int32(SOCK_STREAM.rawValue), 0)) }

  /// Ends all calls that wait on other threads.
  func cut() { shutdown(descriptor, Int32(SHUT_RDWR)) }

  /// Limits the time of each call; 0 for no limit.
  func setTimeout(seconds: Int) {
    var time = timeval(tv_sec: seconds, tv_usec: 0)
    for option in [SO_SNDTIMEO, SO_RCVTIMEO] {
      setsockopt(descriptor, SOL_SOCKET, option, &time, socklen_t(MemoryLayout<timeval>.size))
    }
  }

  func call(
    _ function: (Int32, UnsafePointer<sockaddr>?, socklen_t) -> Int32, with address: UnsafeRawBufferPointer
  ) -> Bool {
    function(descriptor, address.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t(address.count)) == 0
  }

  /// The IPv4 address and port that `getsockname` or `getpeername` returns; nil for other descriptors.
  static func name(
    of descriptor: Int32,
    _ function: (Int32, UnsafeMutablePointer<sockaddr>?, UnsafeMutablePointer<socklen_t>?) -> Int32
  ) -> (host: UInt32, port: UInt16)? {
    var name = sockaddr_in6()
    var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
    return withUnsafeMutableBytes(of: &name) { bytes in
      guard function(descriptor, bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self), &length) == 0 else {
        return nil
      }
      let short = bytes.load(as: sockaddr_in.self)
      // libzmq's sockets have the IPv4 address at the end of an IPv6 one.
      let host = short.sin_family == AF_INET ? short.sin_addr.s_addr : bytes.load(fromByteOffset: 20, as: UInt32.self)
      return [AF_INET, AF_INET6].contains(Int32(short.sin_family)) ? (host, UInt16(bigEndian: short.sin_port)) : nil
    }
  }

  /// Whether this process has the other end. All users of the host can connect to the port.
  var comesFromThisProcess: Bool {
    guard let peer = Self.name(of: descriptor, getpeername), let own = Self.name(of: descriptor, getsockname) else {
      return false
    }
    let descriptors = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
    return descriptors.compactMap { Int32($0) }.contains { other in
      Self.name(of: other, getsockname).map { $0 == peer } == true
        && Self.name(of: other, getpeername).map { $0 == own } == true
    }
  }

  func isReadable(withinSeconds seconds: Int) -> Bool {
    var item = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&item, 1, Int32(1000 * seconds)) > 0
  }

  /// Exactly `count` bytes; nil if they do not arrive in time.
  func read(_ count: Int) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: count)
    return recv(descriptor, &bytes, count, Int32(MSG_WAITALL)) == count ? bytes : nil
  }

  func write(_ bytes: ArraySlice<UInt8>) -> Bool { (try? owner.send(bytes)) != nil }

  /// Copies bytes until one of the connections ends, and passes the end on.
  func copy(to other: Stream) {
    var buffer = [UInt8](repeating: 0, count: 1 << 16)
    while let count = try? Errno.check(recv(descriptor, &buffer, buffer.count, 0)) {
      guard count > 0, other.write(buffer[..<count]) else { break }
    }
    shutdown(other.descriptor, Int32(SHUT_WR))
  }
}
