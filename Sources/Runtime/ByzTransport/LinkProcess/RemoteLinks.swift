import ByzProtocol
import ByzSystem
import Foundation

/// The process that runs `LinkHost.run`.
package protocol LinkProcess: AnyObject {
  /// Waits for the process to end, kills it after a while, and returns how it ended.
  func end() -> String
}

/// A node's links, with the sockets in a separate process.
///
/// libzmq aborts its process when an assertion fails, and a hostile peer may find a way to cause that. The node then
/// keeps its state: a new process opens the links, peers reconnect, and both sides request what was lost. No peer is
/// blamed, because the process served all of them.
///
/// The process also reads while the node is busy, and keeps the newest messages. Each message takes one more hop, and
/// each vector that is no file two more copies.
package final class RemoteLinks: Links {
  package let waker: Waker
  private var codec: Codec
  private let start: (Int32) throws -> any LinkProcess
  private let setUp: (_ isRestart: Bool) throws -> [UInt8]
  private let timeout: Duration
  private var connection: (channel: Channel, process: any LinkProcess)?
  private var startedAt = ContinuousClock.now
  /// Channel messages that arrived during a wait for another kind.
  private(set) var pending: [ChannelMessage] = []
  /// The number of messages that the node has received since it last sent one.
  private var consumed = 0
  private var lossReason = ""
  private var latestReport = LinkReport()
  /// The traffic of earlier processes, and the messages that the node itself dropped.
  private var previousCounters = TrafficCounters()
  private var previousCPUSeconds = 0.0

  /// How many channel messages `poll` handles before the node handles its timers.
  private static let recordsPerTurn = 64
  private static let restartInterval = Duration.milliseconds(200)
  /// How long the node waits for a new report before it uses the previous one.
  private static let reportTimeout = Duration.seconds(2)

  /// Starts the process, and waits until it has opened the links.
  ///
  /// - Parameters:
  ///   - codec: the run's message format, for this node.
  ///   - timeout: a process counts as dead if it does not start, read or report for so long. On a starved host each
  ///     can take many seconds, and a new process would be no faster. Large vectors add `Codec.handlingTime`.
  ///   - start: starts a process that runs `LinkHost.run` on the given connected socket. It must not close the socket
  ///     here.
  ///   - setUp: makes the bytes for `open` in `LinkHost.run`. Its argument is whether the process replaces another one.
  /// - Throws: the error of `start`, or why the links could not be opened.
  package init(
    _ codec: Codec, timeout: Duration = .seconds(30), start: @escaping (Int32) throws -> any LinkProcess,
    setUp: @escaping (_ isRestart: Bool) throws -> [UInt8]
  ) throws {
    self.codec = codec
    self.timeout = timeout + codec.handlingTime
    self.start = start
    self.setUp = setUp
    waker = try Waker()
    try connect(isRestart: false)
    guard let first = receive([.ready, .failed], for: self.timeout) else {
      let seconds = self.timeout.components.seconds
      throw LinkFailure(description: "the process for the links did not open them within \(seconds) s")
    }
    if first.kind == .failed { throw LinkFailure(description: first.text) }
  }

  deinit {
    guard let (channel, process) = connection else { return }
    _ = try? deliver(ChannelMessage(kind: .end), over: channel)
    _ = process.end()
  }
}

// MARK: - Links

extension RemoteLinks {
  package func send(_ message: Message, _ signed: SignedStatement?, to receivers: [NodeID]) throws {
    write(ChannelMessage(message, codec, signed: signed, with: receivers, consumed: consumed))
    consumed = 0
  }

  /// The process learns the generation from the header of the next message.
  package func enter(generation: Int) { codec.generation = generation }

  package func countDropped(from peer: NodeID?, _ reason: String) { previousCounters.countDropped(from: peer, reason) }

  package func poll(atMost milliseconds: Int?, _ handle: LinkHandler) throws {
    if connection == nil { try restartIfDue(handle) }
    // `wait` does not notice channel messages that the channel has already read.
    if pending.isEmpty, let channelMessage = nextRecord() { pending.append(channelMessage) }
    if pending.isEmpty { wait(atMost: milliseconds) }
    for _ in 0..<Self.recordsPerTurn {
      guard let channelMessage = nextRecord() else {
        // All channel messages that arrived while the node was busy have been read, so the process is really silent.
        if let channel = connection?.channel, ContinuousClock.now - channel.lastReceivedAt > timeout {
          disconnect("their process was silent for \(timeout.components.seconds) s")
        }
        break
      }
      try dispatch(channelMessage, handle)
    }
  }

  package func report(silentFor time: Duration) throws -> LinkReport {
    write(try ChannelMessage(.reportRequest, encoding: time / .seconds(1)))
    if let reply = receive([.reportReply], for: Self.reportTimeout) {
      latestReport = reply.decoded(LinkReport.self) ?? latestReport
    }
    return LinkReport(
      counters: latestReport.counters + previousCounters, silentPeers: latestReport.silentPeers,
      unconnectedPeers: latestReport.unconnectedPeers, isSending: latestReport.isSending)
  }

  package var linkCPUSeconds: Double { previousCPUSeconds + latestReport.cpuSeconds }
}

// MARK: - Records

extension RemoteLinks {
  private func dispatch(_ channelMessage: ChannelMessage, _ handle: LinkHandler) throws {
    switch channelMessage.kind {
    case .message:
      consumed += 1
      guard let (message, signed, peers) = try? channelMessage.message(codec), let sender = peers.first else {
        return disconnect("their process sent an invalid record")
      }
      // The process may have accepted the message before it learned of the node's generation.
      if !message.traits.crossesGenerations, channelMessage.generation(codec) != codec.generation {
        return countDropped(from: sender, Session.ReceiveError.generation.rawValue)
      }
      try handle(.event(.received(message, from: sender, signed: signed)))
    case .status:
      if let status = channelMessage.decoded(LinkStatus.self) { try handle(.status(status)) }
    case .failed:
      // The links could not be opened, perhaps because an earlier process still has the address. `poll` retries.
      disconnect(channelMessage.text)
    case .report:
      latestReport = channelMessage.decoded(LinkReport.self) ?? latestReport
    case .ready, .reportReply, .setUp, .reportRequest, .end, .fileTaken:
      break
    }
  }

  /// Sends `channelMessage` to the process, or ends a process that does not read, so that `poll` replaces it.
  private func write(_ channelMessage: ChannelMessage) {
    guard let channel = connection?.channel else { return }
    do {
      if try !deliver(channelMessage, over: channel) { disconnect("their process does not read") }
    } catch {
      disconnect(error.reason)
    }
  }

  private func deliver(_ channelMessage: ChannelMessage, over channel: Channel) throws(Channel.End) -> Bool {
    // The timeout applies to each part of a channel message, since a large vector takes longer.
    func hasRoom() -> Bool { waitUntil(ContinuousClock.now + timeout, for: POLLOUT, of: channel.descriptor) }
    while try !channel.write(channelMessage) { guard hasRoom() else { return false } }
    while try !channel.flush() { guard hasRoom() else { return false } }
    return true
  }

  private func nextRecord() -> ChannelMessage? {
    if !pending.isEmpty { return pending.removeFirst() }
    do {
      let channelMessage = try connection?.channel.next()
      if channelMessage?.payload?.file != nil { write(ChannelMessage(kind: .fileTaken)) }
      return channelMessage
    } catch {
      disconnect(error.reason)
      return nil
    }
  }

  /// Waits for a channel message of one of these kinds, and keeps the others; nil after `time`.
  private func receive(_ kinds: Set<ChannelMessage.Kind>, for time: Duration) -> ChannelMessage? {
    let deadline = ContinuousClock.now + time
    var others: [ChannelMessage] = []
    defer { pending += others }
    while let channel = connection?.channel {
      while let channelMessage = nextRecord() {
        if kinds.contains(channelMessage.kind) { return channelMessage }
        others.append(channelMessage)
      }
      guard waitUntil(deadline, for: POLLIN, of: channel.descriptor) else { return nil }
    }
    return nil
  }

  /// Returns false after the deadline.
  private func waitUntil(_ deadline: ContinuousClock.Instant, for events: Int32, of descriptor: Int32) -> Bool {
    let rest = deadline - .now
    guard rest > .zero else { return false }
    var item = pollfd(fd: descriptor, events: Int16(events), revents: 0)
    return Glibc.poll(&item, 1, Int32(rest / .milliseconds(1)) + 1) != 0
  }

  private func wait(atMost milliseconds: Int?) {
    var items = [waker.readEnd, connection?.channel.descriptor ?? -1].map {
      pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
    }
    let limit =
      connection == nil ? min(milliseconds ?? .max, Int(Self.restartInterval / .milliseconds(1))) : milliseconds
    _ = Glibc.poll(&items, nfds_t(items.count), limit.map { Int32(clamping: max(0, $0)) } ?? -1)
    if items[0].revents != 0 { waker.drain() }
  }
}

// MARK: - The process

extension RemoteLinks {
  private func connect(isRestart: Bool) throws {
    guard let (own, other) = try? OwnedDescriptor.socketPair() else { throw LinkFailure(cannot: "make a socket pair") }
    startedAt = .now
    connection = (Channel(own), try start(other.rawValue))
    write(ChannelMessage(kind: .setUp, payload: SharedBytes(try setUp(isRestart))))
  }

  private func disconnect(_ reason: String) {
    guard let (_, process) = connection else { return }
    connection = nil
    lossReason = "\(reason); \(process.end())"
    consumed = 0
    previousCounters = previousCounters + latestReport.counters
    previousCPUSeconds += latestReport.cpuSeconds
    latestReport = LinkReport()
  }

  private func restartIfDue(_ handle: LinkHandler) throws {
    guard ContinuousClock.now - startedAt >= Self.restartInterval else { return }
    let reason = lossReason
    // If this fails, `poll` retries.
    do { try connect(isRestart: true) } catch { lossReason = "\(error)" }
    try handle(.status(.restarted(reason: reason)))
  }
}
