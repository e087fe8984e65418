import ByzProtocol
import CZeroMQ
import Glibc

/// A message for any number of peers, encoded once. The payload is never copied here.
final class OutgoingMessage {
  let header: [UInt8]
  /// Shares the payload's memory. Each peer gets a reference.
  private let payload: UnsafeMutablePointer<zmq_msg_t>?

  /// - Parameter payloadBytes: less than the vector's length in memory if it is sent in half precision.
  convenience init(
    _ message: Message, _ codec: Codec, number: UInt32 = 0, payloadBytes: Int? = nil, signature: [UInt8] = [],
    _ damages: [Damage] = []
  ) throws {
    var header = codec.header(of: message, number: number) + signature
    for damage in damages { header[damage.byte % header.count] ^= damage.bits }
    if let vector = message.vector, let payloadBytes, payloadBytes < 4 * vector.count {
      let memory = SharedBytes(count: payloadBytes) {
        vector.writeHalf(to: $0, keeping: codec.configuration.statistics)
      }
      try self.init(header: header, payload: memory)
    } else {
      try self.init(header: header, payload: message.payload)
    }
  }

  init(header: [UInt8], payload memory: SharedBytes? = nil) throws {
    self.header = header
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
    case .vector(_, _, let vector), .forwarded(_, _, let vector, _):
      vector.withUnsafeBufferPointer { SharedBytes(UnsafeRawBufferPointer($0), of: vector) }
    case .digest(_, let digest): SharedBytes(digest.bytes)
    case .resumption(let vote): SharedBytes(vote.bytes)
    case .generation(let vote): SharedBytes(vote.bytes)
    case .statements(_, let statements): SharedBytes(statements.flatMap(\.bytes))
    case .counts(let counts): SharedBytes(counts.bytes)
    case .request, .arrival, .left, .done: nil
    }
  }
}
