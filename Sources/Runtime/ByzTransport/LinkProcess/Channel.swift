import ByzSystem
import ByzVectorStore
import CProcess
import Foundation

/// A message between a node and the separate process that has its sockets (`LinkHost`).
struct ChannelMessage {
  enum Kind: UInt8 {
    /// To the process: the settings with which it opens the links.
    case setUp
    /// From the process: whether it has opened the links.
    case ready, failed
    /// A protocol message, see `ChannelMessage+Codec.swift`.
    case message
    /// From the process: a `LinkStatus` as JSON.
    case status
    /// `LinkReport`s as JSON: once a second, and on request.
    case report, reportRequest, reportReply
    /// To the process: send what is queued, and end.
    case end
    /// To the process: the node has read a message with a file.
    case fileTaken
  }

  let kind: Kind
  var details: [UInt8] = []
  var payload: SharedBytes?
}

extension ChannelMessage {
  init(_ kind: Kind, encoding value: some Encodable) throws {
    self.init(kind: kind, payload: SharedBytes(try JSONEncoder().encode(value)))
  }

  var text: String { payload.map { String(decoding: $0.bytes, as: UTF8.self) } ?? "" }

  func decoded<Value: Decodable>(_ type: Value.Type) -> Value? {
    payload.flatMap { try? JSONDecoder().decode(type, from: Data($0.bytes)) }
  }
}

/// A nonblocking stream of messages between a node and the process with its sockets.
///
/// A message begins with 16 bytes: its kind, 1 if its payload is a file, the length of its details (4 bytes at offset
/// 4) and that of its payload (8 bytes at offset 8). A file is not copied: its descriptor comes with the first byte.
final class Channel {
  struct End: Error {
    let reason: String
  }

  private let socket: OwnedDescriptor
  var descriptor: Int32 { socket.rawValue }
  /// When the last bytes arrived, even of an incomplete message.
  private(set) var lastReceivedAt = ContinuousClock.now
  private let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 16, alignment: 16)
  /// The range of `buffer` that is not parsed yet.
  private var unread = 0..<0
  private var incoming: (channelMessage: ChannelMessage, memory: UnsafeMutableRawBufferPointer, filled: Int)?
  /// Bytes to write. `written` bytes of the first element are already in the socket.
  private var outgoing: [SharedBytes] = []
  private var written = 0
  /// The file that goes with the next byte.
  private var outgoingFile: VectorFile?
  /// The descriptors of messages that are not parsed yet.
  private var incomingFiles: [Int32] = []

  private static let prefixLength = 16
  private static let maxPayloadBytes: UInt64 = 1 << 40

  init(_ socket: OwnedDescriptor) {
    self.socket = socket
    // The system may set a smaller buffer, which only costs speed.
    var size: Int32 = 1 << 20
    setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &size, socklen_t(MemoryLayout<Int32>.size))
  }

  deinit {
    buffer.deallocate()
    for file in incomingFiles { close(file) }
  }
}

// MARK: - Writing

extension Channel {
  var isWriting: Bool { !outgoing.isEmpty }

  /// Returns false if an earlier message is still being written.
  func write(_ channelMessage: ChannelMessage) throws(End) -> Bool {
    guard try flush() else { return false }
    outgoingFile = channelMessage.payload?.file
    var prefix = [channelMessage.kind.rawValue, outgoingFile == nil ? 0 : 1, 0, 0]
    withUnsafeBytes(of: UInt32(channelMessage.details.count)) { prefix += $0 }
    withUnsafeBytes(of: UInt64(channelMessage.payload?.bytes.count ?? 0)) { prefix += $0 }
    outgoing = [SharedBytes(prefix + channelMessage.details)]
    if let payload = channelMessage.payload, !payload.bytes.isEmpty, payload.file == nil { outgoing.append(payload) }
    _ = try flush()
    return true
  }

  /// Writes as much of `outgoing` as the socket accepts. Returns whether all of it is written.
  func flush() throws(End) -> Bool {
    while let piece = outgoing.first {
      let rest = UnsafeRawBufferPointer(rebasing: piece.bytes[written...])
      let count = byz_send_with_file(descriptor, rest.baseAddress, rest.count, outgoingFile?.descriptor ?? -1)
      if count < 0 {
        if Errno.last == .interrupted { continue }
        guard Errno.last == .wouldBlock else { throw End(reason: Errno.last.description) }
        return false
      }
      written += count
      outgoingFile = nil
      if written == piece.bytes.count {
        outgoing.removeFirst()
        written = 0
      }
    }
    return true
  }
}

// MARK: - Reading

extension Channel {
  /// The next message; nil if it has not arrived completely.
  func next() throws(End) -> ChannelMessage? {
    while true {
      if let channelMessage = try takeRecord() { return channelMessage }
      guard try receive() else { return nil }
    }
  }

  /// Reads into the incomplete payload, or else into the buffer. Returns whether anything arrived.
  private func receive() throws(End) -> Bool {
    if unread.isEmpty { unread = 0..<0 }
    if incoming == nil && unread.lowerBound > 0 {
      buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer[unread]))
      unread = 0..<unread.count
    }
    let room =
      incoming.map { UnsafeMutableRawBufferPointer(rebasing: $0.memory[$0.filled...]) }
      ?? UnsafeMutableRawBufferPointer(rebasing: buffer[unread.upperBound...])
    var file: Int32 = -1
    // A file waits in the socket while a flood of connections has taken all descriptors.
    let count =
      incoming == nil
      ? byz_receive_with_file(descriptor, room.baseAddress, room.count, &file)
      : recv(descriptor, room.baseAddress, room.count, Int32(MSG_DONTWAIT))
    if file >= 0 { incomingFiles.append(file) }
    if count < 0 {
      if Errno.last == .interrupted { return true }
      guard Errno.last == .wouldBlock else { throw End(reason: Errno.last.description) }
      return false
    }
    guard count > 0 else { throw End(reason: "connection closed") }
    lastReceivedAt = .now
    if incoming != nil { incoming?.filled += count } else { unread = unread.lowerBound..<unread.upperBound + count }
    return true
  }

  private func takeRecord() throws(End) -> ChannelMessage? {
    if let (channelMessage, memory, filled) = incoming {
      guard filled == memory.count else { return nil }
      incoming = nil
      return channelMessage
    }
    guard unread.count >= Self.prefixLength else { return nil }
    let prefix = UnsafeRawBufferPointer(rebasing: buffer[unread])
    let detailCount = Int(prefix.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
    let payloadCount = prefix.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
    guard let kind = ChannelMessage.Kind(rawValue: prefix[0]), detailCount <= buffer.count - Self.prefixLength,
      payloadCount <= Self.maxPayloadBytes
    else { throw End(reason: "invalid record") }
    guard prefix.count >= Self.prefixLength + detailCount else { return nil }
    let details = Array(prefix[Self.prefixLength..<Self.prefixLength + detailCount])
    unread = unread.lowerBound + Self.prefixLength + detailCount..<unread.upperBound
    guard payloadCount > 0 else { return ChannelMessage(kind: kind, details: details) }
    if prefix[1] == 1 {
      guard !incomingFiles.isEmpty,
        let file = VectorFile(owning: incomingFiles.removeFirst(), byteCount: Int(payloadCount))
      else { throw End(reason: "the file of a vector is missing or cannot be mapped") }
      return ChannelMessage(kind: kind, details: details, payload: SharedBytes(file))
    }
    return begin(ChannelMessage(kind: kind, details: details), payloadCount: Int(payloadCount))
  }

  /// Moves the payload of `channelMessage` out of the buffer. Returns the message if its payload is complete.
  private func begin(_ channelMessage: ChannelMessage, payloadCount: Int) -> ChannelMessage? {
    let start = unread.prefix(payloadCount)
    var target = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    let payload = SharedBytes(count: payloadCount) { memory in
      target = memory
      memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer[start]))
    }
    unread = start.upperBound..<unread.upperBound
    let whole = ChannelMessage(kind: channelMessage.kind, details: channelMessage.details, payload: payload)
    if start.count == payloadCount { return whole }
    incoming = (whole, target, start.count)
    return nil
  }
}
