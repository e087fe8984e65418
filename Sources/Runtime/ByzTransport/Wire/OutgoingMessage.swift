import ByzNumerics
import ByzProtocol
import CZeroMQ
import Glibc

/// A message for any number of peers, encoded once. The payload is never copied here.
final class OutgoingMessage {
  let header: [UInt8]
  /// Shares the payload's memory. Each peer gets a reference.
  private let payload: UnsafeMutablePointer<zmq_msg_t>?
  /// A vector that travels in pieces. The message then has no `payload`, and only its pieces are sent.
  let divided: SharedBytes?
  /// Whether the message has a deadline, and leaves before all others that wait.
  private(set) var isUrgent = false

  convenience init(
    _ message: Message, _ codec: Codec, number: UInt32 = 0, signature: [UInt8] = [], _ damages: [Damage] = []
  ) throws {
    var header = codec.header(of: message, number: number) + signature
    for damage in damages { header[damage.byte % header.count] ^= damage.bits }
    try self.init(header: header, payload: message.payload, isDivided: codec.usesPieces && message.vector != nil)
    isUrgent = message.traits.isUrgent
  }

  init(header: [UInt8], payload whole: SharedBytes? = nil, isDivided: Bool = false) throws {
    self.header = header
    divided = isDivided ? whole : nil
    let memory = isDivided ? nil : whole
    payload = memory == nil ? nil : .allocate(capacity: 1)
    guard let payload, let memory else { return }
    zmq_msg_init(payload)
    // libzmq releases the memory on its own thread, after the last peer has the message.
    let hold = Unmanaged.passRetained(memory)
    let result = zmq_msg_init_data(
      payload, UnsafeMutableRawPointer(mutating: memory.bytes.baseAddress), memory.bytes.count,
      { _, hold in if let hold { Unmanaged<SharedBytes>.fromOpaque(hold).release() } }, hold.toOpaque())
    guard result == 0 else {
      hold.release()
      throw LinkFailure(cannot: "prepare a message")
    }
  }

  deinit {
    if let payload {
      zmq_msg_close(payload)
      payload.deallocate()
    }
  }

  var hasPayload: Bool { payload != nil }

  /// The message with the piece of `divided` that begins at `offset`; this message if it has no pieces.
  func piece(at offset: Int, sequence: UInt64) throws -> OutgoingMessage {
    guard let divided else { return self }
    let position = Pieces.Position(offset: offset, total: divided.bytes.count, sequence: sequence)
    let bytes = UnsafeRawBufferPointer(rebasing: divided.bytes[offset...].prefix(Pieces.length))
    return try OutgoingMessage(header: header + position.bytes, payload: SharedBytes(bytes, of: divided))
  }

  /// Sends the last frame of a message that libzmq has accepted. If the link ended in between, the message is lost.
  func sendPayload(over socket: UnsafeMutableRawPointer) throws {
    guard let payload else { return }
    var reference = zmq_msg_t()
    zmq_msg_init(&reference)
    zmq_msg_copy(&reference, payload)
    defer { zmq_msg_close(&reference) }
    while zmq_msg_send(&reference, socket, ZMQ_DONTWAIT) < 0 {
      if zmq_errno() == EINTR { continue }
      guard zmq_errno() == EAGAIN else { throw LinkFailure(cannot: "send a payload") }
      return
    }
  }
}

extension Message {
  /// The bytes after the header. A vector is not copied.
  var payload: SharedBytes? {
    switch self {
    case .vector, .forwarded, .input, .increment: vector.map(SharedBytes.init(of:))
    case .agreement(let message): SharedBytes(message.bytes)
    case .hash(_, _, let hash): SharedBytes(hash.bytes)
    case .resumption(let vote): SharedBytes(vote.bytes)
    case .generation(let vote): SharedBytes(vote.bytes)
    case .done([]): nil
    case .statements(_, let statements), .done(let statements): SharedBytes(statements.flatMap(\.bytes))
    case .counts(let counts): SharedBytes(counts.bytes)
    case .classShares(let shares): SharedBytes(shares.bytes)
    case .dataReports(let reports): SharedBytes(reports.bytes)
    case .request, .incrementRequest, .ping, .pong, .left, .examples: nil
    }
  }
}
