import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzTransport

/// An honest handshake in a flood of connections from outsiders.
@Suite struct HandshakeLimiterTests {
  private var limiter = HandshakeLimiter()
  private var generator = SeededGenerator(seed: 1)

  /// How many of 100 honest handshakes survive, each while twice as many connections arrive as there is room for.
  private mutating func survivors(from address: String, hasFloodSent: Bool = true, flood: (Int32) -> String) -> Int {
    let limit = 16
    var serial: Int32 = 0
    var members: [HandshakeLimiter.Member] = []
    return (0..<100).count { _ in
      members.append(HandshakeLimiter.Member(descriptor: -1, address: address, hasSent: true))
      for _ in 0..<4 {
        for _ in 0..<limit / 2 {
          serial += 1
          members.append(HandshakeLimiter.Member(descriptor: serial, address: flood(serial), hasSent: hasFloodSent))
        }
        let surplus = limiter.surplus(of: members, over: limit, using: &generator)
        members.removeAll { surplus.contains($0.descriptor) }
        #expect(members.count <= limit)
      }
      defer { members.removeAll { $0.descriptor == -1 } }
      return members.contains { $0.descriptor == -1 }
    }
  }

  @Test mutating func aFloodFromFewNetworksClosesOnlyItsOwn() {
    #expect(survivors(from: "192.0.2.1") { "198.51.100.\($0 % 8)" } == 100)
    #expect(survivors(from: "2001:db8:1::1") { "2001:db8:2::\($0)" } == 100)
  }

  /// Behind a forwarder, all connections have one address.
  @Test mutating func idleConnectionsCloseOnlyTheirLike() {
    #expect(survivors(from: "127.0.0.1", hasFloodSent: false) { _ in "127.0.0.1" } == 100)
  }

  @Test mutating func aPeerReturnsThroughAFloodFromAnyNetworks() {
    limiter.note(.worker(0), at: "2001:db8:1::1")
    #expect(survivors(from: "2001:db8:1::1") { "2001:db8:2:\($0)::1" } == 100)
    #expect(survivors(from: "2001:db8:1::1") { "2001:db8:1::1:\($0)" } == 100)
  }

  /// Each of four rounds leaves two thirds, so a fifth survives.
  @Test mutating func otherFloodsLeaveAChance() {
    #expect(survivors(from: "127.0.0.1") { _ in "127.0.0.1" } > 10)
    #expect(survivors(from: "2001:db8:1::1") { "2001:db8:2:\($0)::1" } > 10)
  }
}
