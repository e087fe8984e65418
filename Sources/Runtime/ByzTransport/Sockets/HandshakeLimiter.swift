import ByzProtocol
import Glibc

/// Chooses which connections to close if too many have not shown a key yet.
///
/// A handshake takes three round trips, in which an honest peer looks like anyone else. Closing the oldest connections
/// would let a flood close those of distant peers every time. So:
///
/// 1. Connections form groups by their network, and by whether they have sent anything. The largest groups lose first.
/// 2. An address has room for one more connection for each peer that last came from it.
/// 3. Chance decides the rest, so a peer that retries gets through even a flood from its own address.
struct HandshakeLimiter {
  struct Member {
    let descriptor: Int32
    /// Nil for a local socket.
    let address: String?
    let hasSent: Bool
  }

  private struct Group: Hashable {
    let network: String
    let hasSent: Bool
  }

  private var lastAddresses: [NodeID: String] = [:]

  /// Records that `peer` has connected from `address`.
  mutating func note(_ peer: NodeID, at address: String) { lastAddresses[peer] = address }

  /// The descriptors to close, so that at most `limit` of `members` remain.
  func surplus(of members: [Member], over limit: Int, using generator: inout some RandomNumberGenerator) -> [Int32] {
    guard members.count > limit else { return [] }
    let peerCounts = Dictionary(lastAddresses.values.map { ($0, 1) }, uniquingKeysWith: +)
    var sizes: [Group: Int] = [:]
    let ranked = members.shuffled(using: &generator).map { member in
      let address = member.address ?? ""
      let peerCount = peerCounts[address, default: 0]
      let group = Group(network: peerCount > 0 ? address : Self.network(of: address), hasSent: member.hasSent)
      let size = sizes[group, default: 0] + 1
      sizes[group] = size
      return (descriptor: member.descriptor, rank: size - peerCount)
    }
    // The first members of large groups come early, so equal ranks need an order of their own.
    return ranked.shuffled(using: &generator).sorted { $0.rank < $1.rank }.dropFirst(limit).map(\.descriptor)
  }

  /// An IPv4 address itself, and the first 64 bits of an IPv6 address: one host can use all addresses with these.
  private static func network(of address: String) -> String {
    var bits: [UInt64] = [0, 0]
    return inet_pton(AF_INET6, address, &bits) == 1 ? "\(bits[0])/64" : address
  }
}
