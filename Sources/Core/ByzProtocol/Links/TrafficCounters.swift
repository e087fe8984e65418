/// Counts messages and bytes that a node sent, by kind, and messages that it dropped, by peer and reason. The number of
/// counters is bounded, whatever peers send.
package struct TrafficCounters: Codable, Sendable, Equatable {
  package struct Sent: Codable, Sendable, Equatable {
    package var messages = 0
    /// Bytes of headers and payloads, without the overhead of ZeroMQ and the network.
    package var bytes = 0

    package init(messages: Int = 0, bytes: Int = 0) {
      self.messages = messages
      self.bytes = bytes
    }

    package static func + (left: Self, right: Self) -> Self {
      Self(messages: left.messages + right.messages, bytes: left.bytes + right.bytes)
    }
  }

  /// What the node sent, by kind of message.
  package var sent: [String: Sent] = [:]
  /// Dropped messages, by peer and reason. Unknown peers are counted by address, or as `unknown` if that is not known
  /// or there are too many.
  package var dropped: [String: [String: Int]] = [:]

  /// The addresses of unknown peers that have their own entries in `dropped`.
  private var addresses: Set<String> = []
  private static let maxAddresses = 32

  package init() {}

  /// Counts a dropped message of `peer`; nil for an unknown peer.
  package mutating func countDropped(from peer: NodeID?, _ reason: String) {
    dropped[peer?.description ?? "unknown", default: [:]][reason, default: 0] += 1
  }

  /// Counts a rejected or closed connection of `peer`, or if that is not known, of `address`.
  package mutating func countRejectedConnection(_ peer: NodeID?, at address: String?, _ reason: String) {
    guard peer == nil, let address = address.map(Self.withoutMapping),
      addresses.contains(address) || addresses.count < Self.maxAddresses
    else {
      return countDropped(from: peer, reason)
    }
    addresses.insert(address)
    dropped[address, default: [:]][reason, default: 0] += 1
  }

  /// The sum of two counters.
  package static func + (left: TrafficCounters, right: TrafficCounters) -> TrafficCounters {
    var sum = left
    sum.sent.merge(right.sent, uniquingKeysWith: +)
    for (peer, reasons) in right.dropped { sum.dropped[peer, default: [:]].merge(reasons, uniquingKeysWith: +) }
    return sum
  }

  /// An IPv4 address without the prefix that it has as an IPv6 address.
  package static func withoutMapping(_ address: String) -> String {
    address.hasPrefix("::ffff:") ? String(address.dropFirst(7)) : address
  }
}
