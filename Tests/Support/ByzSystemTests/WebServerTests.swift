import Foundation
import Testing

@testable import ByzSystem

@Suite(.timeLimit(.minutes(10))) struct WebServerTests {
  private func connect(to server: WebServer) throws -> Int32 {
    let connection = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = server.port.bigEndian
    address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    let isOpen = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        Glibc.connect(connection, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
      }
    }
    try #require(isOpen)
    return connection
  }

  /// Sends `text` and returns the complete answer.
  private func ask(_ server: WebServer, _ text: String) throws -> String {
    let connection = try connect(to: server)
    defer { close(connection) }
    send(connection, text, text.utf8.count, Int32(MSG_NOSIGNAL))
    shutdown(connection, Int32(SHUT_WR))
    let file = FileHandle(fileDescriptor: connection, closeOnDealloc: false)
    // If the server closes the connection early, it is reset.
    return String(decoding: (try? file.readToEnd()) ?? Data(), as: UTF8.self)
  }

  private func server() throws -> WebServer {
    try WebServer(at: WebAddress(port: 0)) { request in
      request.path == "/page" ? .init("seen \(request.query)", type: "text/plain") : .notFound
    }
  }

  @Test func aServerCanListenAtBothVersionsOfIP() throws {
    let host = try #require(WebAddress("[::]:9300")).host
    let server = try WebServer(at: WebAddress(host: host, port: 0)) { _ in .notFound }
    defer { server.stop() }
    #expect(try ask(server, "GET / HTTP/1.1\r\nHost: pod\r\n\r\n").hasPrefix("HTTP/1.1 404"))
    // A host without IPv6 lacks this list of sockets.
    guard let sockets = try FileHandle(forReadingAtPath: "/proc/net/tcp6")?.readToEnd() else { return }
    let listening = String(repeating: "0", count: 32) + String(format: ":%04X", Int(server.port))
    #expect(String(decoding: sockets, as: UTF8.self).contains(listening))
  }

  @Test func localRequestsAreAnswered() throws {
    let server = try server()
    defer { server.stop() }
    for host in ["localhost:\(server.port)", "127.0.0.1:\(server.port)", "LOCALHOST", "localhost:9000"] {
      let answer = try ask(server, "GET /page?a=1 HTTP/1.1\r\nHost: \(host)\r\n\r\n")
      #expect(answer.hasPrefix("HTTP/1.1 200 OK\r\n") && answer.hasSuffix("\r\n\r\nseen a=1"), "\(answer)")
    }
    let head = try ask(server, "HEAD /page HTTP/1.1\r\nhost: localhost\r\n\r\n")
    #expect(head.contains("Content-Length: 5\r\n") && head.hasSuffix("\r\n\r\n"))
    #expect(try ask(server, "GET /other HTTP/1.1\r\nHost: localhost\r\n\r\n").hasPrefix("HTTP/1.1 404 "))
  }

  /// DNS rebinding: a web site sends a local browser here, under a name of its own.
  @Test(arguments: [
    ("GET /page HTTP/1.1\r\nHost: evil.example\r\n\r\n", 421),
    ("GET /page HTTP/1.1\r\nHost: localhost.evil.example\r\n\r\n", 421),
    ("GET /page HTTP/1.1\r\nHost: localhost:1.evil.example\r\n\r\n", 421),
    ("GET /page HTTP/1.1\r\n\r\n", 421),
    ("GET /page HTTP/1.1\r\nHost: localhost\r\nHost: evil.example\r\n\r\n", 421),
    ("POST /page HTTP/1.1\r\nHost: localhost\r\n\r\n", 405),
    ("GET /page\r\n\r\n", 400),
    ("\r\n\r\n", 400),
  ]) func otherRequestsAreRejected(request: String, status: Int) throws {
    let server = try server()
    defer { server.stop() }
    let answer = try ask(server, request)
    #expect(answer.hasPrefix("HTTP/1.1 \(status) ") && !answer.contains("seen"), "\(answer)")
  }

  @Test func endlessRequestsAreClosed() throws {
    let server = try server()
    defer { server.stop() }
    #expect(try ask(server, "GET /\(String(repeating: "x", count: 100_000))") == "")
    #expect(try ask(server, "GET /page HTTP/1.1\r\nHost: localhost\r\n\r\n").contains("200 OK"))
  }

  /// Idle clients, and clients that leave during a slow request, do not block others.
  @Test(arguments: ["", "GET /long HTTP/1.1\r\nHost: localhost\r\n\r\n"]) func idleConnectionsAreReplaced(said: String)
    throws
  {
    // Ends slow answers at the end of the test.
    let isOver = DispatchSemaphore(value: 0)
    let server = try WebServer(at: WebAddress(port: 0)) { request in
      while request.path == "/long", request.isWanted() {
        guard isOver.wait(timeout: .now() + .milliseconds(1)) == .success else { continue }
        isOver.signal()
        break
      }
      return .init("seen", type: "text/plain")
    }
    defer {
      isOver.signal()
      server.stop()
    }
    var idle: [Int32] = []
    defer { for connection in idle { close(connection) } }
    for _ in 0..<100 {
      idle.append(try connect(to: server))
      send(idle[idle.count - 1], said, said.utf8.count, Int32(MSG_NOSIGNAL))
    }
    for _ in 0..<3 {
      #expect(try ask(server, "GET /page HTTP/1.1\r\nHost: localhost\r\n\r\n").hasSuffix("seen"))
    }
  }

  @Test func aUsedPortIsAnError() throws {
    let server = try server()
    defer { server.stop() }
    #expect(throws: Failure.self) { try WebServer(at: WebAddress(port: server.port)) { _ in .notFound } }
  }
}
