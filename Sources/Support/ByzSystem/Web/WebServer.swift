import Foundation
import Synchronization

/// Serves pages of this process over HTTP/1.1. Clients can only read.
///
/// Each connection has one request and one thread. A connection that is slow or sends too much is closed. If there
/// are too many, a new one replaces the oldest, if possible one that has not sent its request.
///
/// FlyingFox 0.27 cannot replace it: it keeps a request without an end open, and accepts any number of connections,
/// whose descriptors a node needs for its links.
package final class WebServer: Sendable {
  package struct Request: Sendable {
    /// Without the query.
    package let path: String
    /// What follows the question mark.
    package let query: String
    /// Whether the client still waits. Slow handlers should check this regularly.
    package let isWanted: @Sendable () -> Bool
  }

  package struct Response: Sendable {
    package var status = "200 OK"
    package let type: String
    package let body: Data

    package init(_ body: String, type: String) {
      self.body = Data(body.utf8)
      self.type = type
    }

    fileprivate init(error status: String, _ body: String) {
      self.init("\(body)\n", type: "text/plain; charset=utf-8")
      self.status = status
    }

    package static let notFound = Response(error: "404 Not Found", "Page not found.")
    package static let unavailable = unavailable("The page is temporarily unavailable.")

    package static func unavailable(_ reason: String) -> Response { Response(error: "503 Service Unavailable", reason) }
  }

  package let port: UInt16
  private let listener: OwnedDescriptor
  private let isLocal: Bool
  private let answer: @Sendable (Request) -> Response
  private let connections = Mutex<[Connection]>([])

  private struct Connection {
    let socket: OwnedDescriptor
    var descriptor: Int32 { socket.rawValue }
    var hasRequest = false
    var isClosing = false
  }

  private static let maxConnections = 32
  private static let maxRequestBytes = 16_384
  private static let timeout = timeval(tv_sec: 10, tv_usec: 0)

  /// Starts a server.
  ///
  /// - Parameters:
  ///   - webAddress: its address. Port 0 stands for any free port.
  ///   - answer: returns the page for a request. Called on several threads concurrently.
  package init(at webAddress: WebAddress, answer: @escaping @Sendable (Request) -> Response) throws(Failure) {
    let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
    let dualStack = webAddress.host == WebAddress.everywhere ? socket(AF_INET6, kind, 0) : -1
    let listener = dualStack >= 0 ? dualStack : socket(AF_INET, kind, 0)
    self.listener = OwnedDescriptor(FileDescriptor(rawValue: listener))
    var yes: Int32 = 1
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
    let port =
      dualStack >= 0 ? Self.listen(onIPv6: listener, port: webAddress.port) : Self.listen(onIPv4: listener, webAddress)
    guard let port else {
      let reason = Errno.last.description
      throw Failure(
        description: "cannot listen at \(webAddress): \(reason); choose another port", nodeStatus: ExitStatus.temporary)
    }
    self.port = port
    isLocal = webAddress.isLocal
    self.answer = answer
    let thread = Thread { [self] in acceptAll() }
    thread.name = "web"
    thread.start()
  }

  /// Returns the port; nil after an error, which is in `Errno.last`.
  private static func listen(onIPv4 listener: Int32, _ webAddress: WebAddress) -> UInt16? {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = webAddress.port.bigEndian
    let host = webAddress.host == WebAddress.everywhere ? "0.0.0.0" : webAddress.host
    guard inet_pton(AF_INET, host, &address.sin_addr) == 1, listen(on: listener, at: &address) else { return nil }
    return UInt16(bigEndian: address.sin_port)
  }

  /// Listens at all addresses, also those of IPv4. Returns the port; nil after an error, which is in `Errno.last`.
  private static func listen(onIPv6 listener: Int32, port: UInt16) -> UInt16? {
    var no: Int32 = 0
    setsockopt(listener, Int32(IPPROTO_IPV6), IPV6_V6ONLY, &no, socklen_t(MemoryLayout<Int32>.size))
    var address = sockaddr_in6()
    address.sin6_family = sa_family_t(AF_INET6)
    address.sin6_port = port.bigEndian
    return listen(on: listener, at: &address) ? UInt16(bigEndian: address.sin6_port) : nil
  }

  /// Afterwards, `address` has the port that the system has chosen.
  private static func listen<Address>(on listener: Int32, at address: inout Address) -> Bool {
    var length = socklen_t(MemoryLayout<Address>.size)
    return withUnsafeMutablePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(listener, $0, length) == 0 && Glibc.listen(listener, 16) == 0 && getsockname(listener, $0, &length) == 0
      }
    }
  }

  /// Stops accepting connections.
  ///
  /// - Parameter finishingAnswers: whether to wait up to a second for open connections.
  package func stop(finishingAnswers: Bool = false) {
    shutdown(listener.rawValue, Int32(SHUT_RDWR))
    let end = ContinuousClock.now + .seconds(1)
    while finishingAnswers, connections.withLock({ !$0.isEmpty }), ContinuousClock.now < end { usleep(10_000) }
  }

  private func acceptAll() {
    while true {
      let socket: OwnedDescriptor
      do { socket = try OwnedDescriptor(result: accept(listener.rawValue, nil, nil)) } catch {
        // EINVAL: `stop` was called. All other errors are temporary: an aborted connection, no free descriptor, no
        // memory.
        if error == .invalidArgument { return }
        usleep(10_000)
        continue
      }
      _ = fcntl(socket.rawValue, F_SETFD, FD_CLOEXEC)
      let connection = socket.rawValue
      while !admit(socket) { usleep(1_000) }
      let thread = Thread { [self] in
        serve(connection)
        connections.withLock { $0.removeAll { $0.descriptor == connection } }
      }
      thread.stackSize = 1 << 20
      thread.start()
    }
  }

  /// Registers a connection if there is room. Otherwise shuts down another one, whose thread ends soon, and returns
  /// false.
  private func admit(_ socket: OwnedDescriptor) -> Bool {
    connections.withLock { connections in
      guard connections.count >= Self.maxConnections else {
        connections.append(Connection(socket: socket))
        return true
      }
      if !connections.contains(where: \.isClosing) {
        let oldest = connections.firstIndex { !$0.hasRequest } ?? 0
        connections[oldest].isClosing = true
        shutdown(connections[oldest].descriptor, Int32(SHUT_RDWR))
      }
      return false
    }
  }

  private func isClosing(_ connection: Int32) -> Bool {
    connections.withLock { $0.contains { $0.descriptor == connection && $0.isClosing } }
  }

  private func serve(_ connection: Int32) {
    for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
      var timeout = Self.timeout
      setsockopt(connection, SOL_SOCKET, option, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }
    guard let head = readHead(connection) else { return }
    connections.withLock { connections in
      for index in connections.indices where connections[index].descriptor == connection {
        connections[index].hasRequest = true
      }
    }
    let response = response(to: head) { [self] in !isClosing(connection) }
    let fields = """
      HTTP/1.1 \(response.status)
      Content-Type: \(response.type)
      Content-Length: \(response.body.count)
      Connection: close
      Cache-Control: no-store
      Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'; \
      base-uri 'none'; form-action 'none'; frame-ancestors 'none'
      Cross-Origin-Resource-Policy: same-origin
      Referrer-Policy: no-referrer
      X-Content-Type-Options: nosniff


      """
    var data = Data(fields.replacing("\n", with: "\r\n").utf8)
    if !head.hasPrefix("HEAD ") { data += response.body }
    data.withUnsafeBytes { bytes in
      var sent = 0
      while sent < bytes.count {
        let count = send(connection, bytes.baseAddress! + sent, bytes.count - sent, Int32(MSG_NOSIGNAL))
        guard count > 0 else { return }
        sent += count
      }
    }
  }

  /// The request up to the empty line; nil after a timeout, or if it is too long.
  private func readHead(_ connection: Int32) -> String? {
    var bytes: [UInt8] = []
    var piece = [UInt8](repeating: 0, count: 4096)
    let end = MonotonicTime.now.milliseconds + Self.timeout.tv_sec * 1_000
    while bytes.count < Self.maxRequestBytes, case let rest = end - MonotonicTime.now.milliseconds, rest > 0 {
      var readable = pollfd(fd: connection, events: Int16(POLLIN), revents: 0)
      guard poll(&readable, 1, Int32(rest)) > 0 else { continue }
      let count = recv(connection, &piece, piece.count, 0)
      guard count > 0 else { return nil }
      bytes += piece[..<count]
      if let range = bytes.firstRange(of: Array("\r\n\r\n".utf8)) {
        return String(decoding: bytes[..<range.lowerBound], as: UTF8.self)
      }
    }
    return nil
  }

  private func response(to head: String, isWanted: @escaping @Sendable () -> Bool) -> Response {
    let lines = head.split(separator: "\r\n")
    let words = (lines.first ?? "").split(separator: " ")
    guard words.count == 3, words[2].hasPrefix("HTTP/1.") else {
      return Response(error: "400 Bad Request", "This is not an HTTP/1.1 request.")
    }
    guard ["GET", "HEAD"].contains(words[0]) else {
      return Response(error: "405 Method Not Allowed", "Only GET and HEAD are supported.")
    }
    // Prevents DNS rebinding: another site could point its name to this host, and its scripts could read these pages.
    let hosts = lines.dropFirst().filter { $0.lowercased().hasPrefix("host:") }
    let host = hosts.first.map { $0.dropFirst(5).trimmingCharacters(in: .whitespaces).lowercased() }
    // Any port is accepted, since it may be forwarded, as with ssh -L.
    guard !isLocal || host?.wholeMatch(of: #/(localhost|127\.0\.0\.1)(:[0-9]+)?/#) != nil, hosts.count == 1
    else {
      return Response(error: "421 Misdirected Request", "Use http://localhost:\(port)/.")
    }
    let target = words[1].split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
    return answer(
      Request(path: String(target[0]), query: target.count > 1 ? String(target[1]) : "", isWanted: isWanted))
  }
}
