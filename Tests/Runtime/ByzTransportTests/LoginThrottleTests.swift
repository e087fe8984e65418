import Foundation
import TestSupport
import Testing

@testable import ByzTransport

/// How often a host sends a login to its proxy.
@Suite(.timeLimit(.minutes(10))) struct LoginThrottleTests {
  private let temporary = TemporaryDirectory()
  private let start = 1e9

  /// A new throttle, as another link or process would make it.
  private func throttle(login: String = "ada:wrong", in directory: String? = nil) -> LoginThrottle {
    LoginThrottle(login: login, at: "http://proxy:3128", in: directory ?? temporary["logins"])
  }

  @Test(arguments: [true, false]) func aRejectedLoginIsRepeatedRarely(isWritable: Bool) {
    let directory = isWritable ? temporary["logins"] : "/dev/null/logins"
    var minutes: [Int] = []
    for minute in 0..<150 {
      let now = start + 60 * Double(minute)
      for _ in 0..<2 where throttle(in: directory).takeTurn(at: now) == .granted {
        throttle(in: directory).note(isRejected: true, at: now)
        minutes.append(minute)
      }
    }
    #expect(minutes == [0, 1, 6, 21, 81, 141])
  }

  @Test func linksWaitForTheFirstAnswer() {
    #expect(throttle().takeTurn(at: start) == .granted)
    #expect(throttle().takeTurn(at: start + 1) == .undecided)
    // The first link may have ended.
    #expect(throttle().takeTurn(at: start + 5) == .granted)
  }

  @Test func aBriefRefusalOfManyLinksCostsAMinute() {
    for _ in 0..<5 { throttle().note(isRejected: true, at: start) }
    #expect(throttle().takeTurn(at: start + 59) == .rejected)
    #expect(throttle().takeTurn(at: start + 60) == .granted)
    throttle().note(isRejected: false, at: start + 60)
    for _ in 0..<5 { #expect(throttle().takeTurn(at: start + 61) == .granted) }
  }

  @Test func correctingThePasswordOrDeletingTheRecordEndsTheWait() throws {
    throttle().note(isRejected: true, at: start)
    #expect(throttle(login: "ada:right").takeTurn(at: start) == .granted)
    #expect(throttle().takeTurn(at: start) == .rejected)
    try FileManager.default.removeItem(atPath: temporary["logins"])
    #expect(throttle().takeTurn(at: start) == .granted)
  }

  @Test(arguments: [401, 407]) func allLinksNameTheCauseAfterOneRejection(status: Int) throws {
    let listener = try TCPSocket(listeningOn: 0)
    let authority = "127.0.0.1:\(try listener.port())"
    let proxy = try #require(Proxy("http://\(authority)", environment: ["https_proxy": "ada:wrong@\(authority)"]))
    let target = try #require(HostAndPort("tcp://only-there.invalid:7000"))
    var logins = 0
    for _ in 0..<3 {
      let relay = try ProxyRelay(to: target, through: proxy, logins: temporary["logins"])
      defer { relay.end() }
      let port = try #require(HostAndPort(relay.address)).port
      var link = try TCPSocket(connectingTo: port)
      var client: TCPSocket?
      let isNamed = try run {
        // As libzmq does. The first attempt may come before the proxy's address is known.
        if link.hasEnded() { link = try TCPSocket(connectingTo: port) }
        if let accepted = try listener.accepted() { client = accepted }
        if let client, !client.takeAll().isEmpty {
          logins += 1
          client.send(Array("HTTP/1.1 \(status) Login\r\n\r\n".utf8))
        }
        return relay.failure?.state == .proxyLogin
      }
      #expect(isNamed)
    }
    #expect(logins == 1)
  }
}
