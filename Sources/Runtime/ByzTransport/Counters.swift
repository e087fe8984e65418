import ByzProtocol

extension TrafficCounters {
  /// Counts a message to one peer.
  package mutating func countSent(_ message: Message) {
    let kind = message.traits.name
    let bytes = WireFormat.headerLength + message.payloadBytes
    sent[kind] = (sent[kind] ?? Sent()) + Sent(messages: 1, bytes: bytes)
  }
}
