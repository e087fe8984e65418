import ByzProtocol

/// A message between a node and the process with its sockets, with the same payload. The details are:
///
/// - the message's header;
/// - how many messages the node received since it last sent one (4 bytes);
/// - the number of peers (4 bytes), and the receivers or the sender (4 bytes each);
/// - the author's signed statement, if there is one.
extension ChannelMessage {
  init(_ message: Message, _ codec: Codec, signed: SignedStatement? = nil, with peers: [NodeID], consumed: Int = 0) {
    let counts = [consumed, peers.count].flatMap { withUnsafeBytes(of: UInt32($0), Array.init) }
    let details = codec.header(of: message) + counts + peers.flatMap(Self.bytes) + (signed?.bytes ?? [])
    self.init(kind: .message, details: details, payload: message.payload)
  }

  var consumed: Int { number(at: WireFormat.headerLength) ?? 0 }

  /// - Precondition: `message` has succeeded.
  func generation(_ codec: Codec) -> Int { details.withUnsafeBytes(codec.generation(in:)) }

  func message(_ codec: Codec) throws(Channel.End) -> (message: Message, signed: SignedStatement?, peers: [NodeID]) {
    let header = SharedBytes(details.prefix(WireFormat.headerLength))
    let frames = [header.bytes] + (payload.map { [$0.bytes] } ?? [])
    let start = WireFormat.headerLength + 8
    guard case .message(let message, _)? = try? codec.decode(frames, owner: payload?.keeper ?? header),
      let count = number(at: start - 4), case let end = start + 4 * count, end <= details.count
    else { throw Channel.End(reason: "invalid record") }
    let peers = stride(from: start, to: end, by: 4).compactMap { number(at: $0) }.map(Self.node)
    let rest = details[end...]
    let signed = rest.withUnsafeBytes(codec.statement(at:))
    guard rest.isEmpty || signed != nil else { throw Channel.End(reason: "invalid record") }
    // The process for links has hashed the vector to check the signature.
    if let signed { message.vector?.remember(signed.statement.hash) }
    return (message, signed, peers)
  }

  private func number(at offset: Int) -> Int? {
    guard offset + 4 <= details.count else { return nil }
    return details[offset..<offset + 4].reversed().reduce(0) { $0 << 8 | Int($1) }
  }

  /// The highest bit is the role.
  private static func bytes(_ node: NodeID) -> [UInt8] {
    withUnsafeBytes(of: UInt32(node.index) | (node.role == .worker ? 1 << 31 : 0), Array.init)
  }

  private static func node(_ number: Int) -> NodeID {
    NodeID(number >> 31 == 1 ? .worker : .server, number & ~(1 << 31))
  }
}
