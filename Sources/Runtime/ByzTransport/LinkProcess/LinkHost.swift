import ByzProtocol
import ByzSystem
import ByzVectorStore
import Foundation

/// Settings of a transport in a process that only runs links.
package struct HostedLinks: Sendable {
  /// Whether the process replaces another one: each new connection is then a reconnection.
  let isRestart: Bool

  package init(isRestart: Bool) { self.isRestart = isRestart }
}

/// Runs in the process with a node's sockets, and forwards messages between the node (`RemoteLinks`) and its peers.
package final class LinkHost {
  /// A slot in the queue to the node, where a newer channel message replaces an older one. See `Message.slot`.
  private enum Slot: Equatable {
    case message(of: NodeID, Message.Slot)
    case reconnection(of: NodeID)
    case report, reportReply, view
    case other(Int)
  }

  private let channel: Channel
  private let transport: Transport
  private var codec: Codec { transport.codec }
  private var outbox = Outbox<Slot, ChannelMessage>()
  /// Agreement messages have deadlines, so they overtake large vectors.
  private var urgent = Outbox<Slot, ChannelMessage>()
  /// The slots of channel messages that the node may not have handled yet, oldest first.
  private var delivered: [Slot] = []
  /// Only a flood of messages exceeds this limit. Vectors beyond it may be requested twice.
  private static let maxDelivered = 1024
  /// Files that the node has not read. They take no room in the channel, so nothing else limits them, and newer vectors
  /// no longer replace them.
  private var filesInChannel = 0
  private static let maxFilesInChannel = 4
  private var hasReportedStore = false
  private var otherCount = 0
  private let memory: () throws -> Int
  private var lastReportAt = ContinuousClock.now

  private init(_ channel: Channel, _ transport: Transport, memory: @escaping () throws -> Int) {
    self.memory = memory
    self.channel = channel
    self.transport = transport
  }

  private var maxMemory: Int {
    // A few bursts from and to each peer may be queued or partly received.
    let messages = 4 * (codec.maxBurst + 2) * (codec.configuration.quorums.nodeIDs.count - 1)
    let vectorBytes = VectorStore.takes(4 * codec.dimension) ? Pieces.maxWholeBytes : 4 * codec.gatherLength
    let pieces = codec.usesPieces ? 4 * Pieces.window * codec.configuration.quorums.nodeIDs.count : 0
    return (256 << 20) + messages * max(codec.maxFrameBytes, vectorBytes) + pieces * Pieces.length
  }

  /// Serves a node until it ends the session or exits.
  ///
  /// - Parameters:
  ///   - descriptor: a connected stream socket to the node.
  ///   - memory: returns how many bytes of memory this process uses; 0 for a thread of a larger process.
  ///   - open: opens the links as the node's first channel message says.
  /// - Returns: whether the node ended the session. Releasing the transport then sends what is queued.
  package static func run(
    on descriptor: Int32, memory: @escaping () throws -> Int = residentBytes,
    open: (UnsafeRawBufferPointer) throws -> Transport
  ) -> Bool {
    let channel = Channel(OwnedDescriptor(FileDescriptor(rawValue: descriptor)))
    do {
      guard let setUp = try firstRecord(of: channel).payload else { return false }
      let transport = try open(setUp.bytes)
      _ = try channel.write(ChannelMessage(kind: .ready))
      return try LinkHost(channel, transport, memory: memory).serve()
    } catch is Channel.End {
      return false
    } catch {
      _ = try? channel.write(ChannelMessage(kind: .failed, payload: SharedBytes(Array("\(error)".utf8))))
      return true
    }
  }

  private static func firstRecord(of channel: Channel) throws -> ChannelMessage {
    while true {
      if let channelMessage = try channel.next() { return channelMessage }
      var item = pollfd(fd: channel.descriptor, events: Int16(POLLIN), revents: 0)
      _ = poll(&item, 1, -1)
    }
  }

  private func serve() throws -> Bool {
    while try !reportAndCheckMemory() {
      let isBehind = channel.isWriting || !urgent.isEmpty || outbox.first.map(mayWrite) == true
      let events = Int16(isBehind ? POLLIN | POLLOUT : POLLIN)
      let node = pollfd(fd: channel.descriptor, events: events, revents: 0)
      try transport.poll(atMost: nil, or: node) { try enqueue($0) }
      if !hasReportedStore, let reason = VectorStore.current?.failure {
        hasReportedStore = true
        try enqueue(.status(.storeFailed(reason: reason)))
      }
      while let channelMessage = try channel.next() {
        if channelMessage.kind == .end { return true }
        try perform(channelMessage)
      }
      try urgent.flush(write)
      try outbox.flush(write)
      _ = try channel.flush()
    }
    throw LinkFailure(description: "more than \(maxMemory >> 20) MB of memory used")
  }

  /// Returns whether the channel has taken the message.
  private func write(_ channelMessage: ChannelMessage, from slot: Slot) throws -> Bool {
    guard mayWrite(channelMessage), try channel.write(channelMessage) else { return false }
    if channelMessage.payload?.file != nil { filesInChannel += 1 }
    if channelMessage.kind == .message { delivered = delivered.suffix(Self.maxDelivered - 1) + [slot] }
    return true
  }

  private func mayWrite(_ channelMessage: ChannelMessage) -> Bool {
    channelMessage.payload?.file == nil || filesInChannel < Self.maxFilesInChannel
  }

  /// Once a second, sends the traffic counters to the node, which keeps them if this process ends, and checks the
  /// memory.
  ///
  /// - Returns: whether this process uses more than honest peers can cause. libzmq has then leaked memory, and a new
  ///   process must replace this one.
  private func reportAndCheckMemory() throws -> Bool {
    let now = ContinuousClock.now
    guard now - lastReportAt > .seconds(1) else { return false }
    lastReportAt = now
    outbox.put(try ChannelMessage(.report, encoding: report(silentFor: .zero)), in: .report)
    return try memory() > maxMemory
  }

  private func report(silentFor time: Duration) -> LinkReport {
    var report = transport.report(silentFor: time)
    report.cpuSeconds = Double(clock()) / Double(CLOCKS_PER_SEC)
    return report
  }

  private func enqueue(_ event: LinkEvent) throws {
    switch event {
    case .event(.received(let message, let sender, let signed)):
      let slot = Slot.message(of: sender, message.slot(retaining: codec.retainedSteps))
      let forwarded = ChannelMessage(message, codec.with(node: sender), signed: signed, with: [sender])
      if case .agreement = message, codec.usesPieces {
        urgent.put(forwarded, in: slot)
      } else {
        outbox.put(forwarded, in: slot, atMost: message.traits.maxInSlot)
      }
    case .status(let status):
      var slot = Slot.other(otherCount)
      if case .reconnected(let peer) = status { slot = .reconnection(of: peer) } else { otherCount += 1 }
      if case .view = status { slot = .view }
      outbox.put(try ChannelMessage(.status, encoding: status), in: slot)
    case .event:
      // Only Byzantine nodes get these events, and they run their links in their own process.
      break
    }
  }

  /// Whether the vector that `message` requests has arrived, but the node has not handled it yet. Then the request
  /// is dropped, since `peer` would send the vector again.
  private func hasReply(from peer: NodeID, to message: Message) -> Bool {
    let reply: Message.Slot
    switch message {
    case .request(let kind, let step): reply = kind.slot(ofStep: step, retaining: codec.retainedSteps)
    // A server without the increments sends the model.
    case .incrementRequest(let step, _): reply = VectorKind.model.slot(ofStep: step, retaining: codec.retainedSteps)
    default: return false
    }
    let slot = Slot.message(of: peer, reply)
    return outbox.contains(slot) || delivered.contains(slot)
  }

  private func perform(_ channelMessage: ChannelMessage) throws {
    switch channelMessage.kind {
    case .message:
      delivered.removeFirst(min(channelMessage.consumed, delivered.count))
      let (message, signed, receivers) = try channelMessage.message(codec)
      transport.enter(generation: channelMessage.generation(codec))
      try transport.send(message, signed, to: receivers.filter { !hasReply(from: $0, to: message) })
    case .reportRequest:
      let time = Duration.seconds(channelMessage.decoded(Double.self) ?? 0)
      outbox.put(try ChannelMessage(.reportReply, encoding: report(silentFor: time)), in: .reportReply)
    case .fileTaken:
      // The node also reports a vector that came as bytes, and that it has put into a file itself.
      filesInChannel = max(0, filesInChannel - 1)
    case .setUp, .ready, .failed, .status, .report, .reportReply, .end:
      break
    }
  }
}

/// The resident memory of this process without mapped files, in bytes.
package func residentBytes() throws -> Int {
  let fields = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8).split(separator: " ")
  let pages = fields.compactMap { Int($0) }
  return (pages.count > 2 ? pages[1] - pages[2] : 0) * Int(getpagesize())
}
