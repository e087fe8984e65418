import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import Foundation

/// A launcher's connection to a host, through ssh or srun.
final class HostConnection {
  enum State: Equatable {
    /// The greeting has not arrived.
    case connecting
    /// The host has answered, and is starting its nodes.
    case working
    /// All nodes run. Their files so far were received.
    case running
    /// All nodes have ended. Their files were received.
    case finished
    /// The connection has failed for this reason. Another one may succeed.
    case lost(String)
    /// The host has reported that it cannot do what it was told.
    case refused(String)
    /// The host has violated the protocol.
    case failed(String)
  }

  let host: RemoteHost
  private(set) var state = State.connecting
  private(set) var files: HostFiles
  private let shownCommand: String
  private let log: ErrorLog
  let process: ChildProcess
  private let input: Int32
  private let output: Int32
  private var events = HostFrameReader<HostEvent>(awaitsGreeting: true)
  /// The program, until the host requests it. Nil if it must be installed on the host.
  private var archive: Data?
  /// What is not sent yet of the program, or of one of the first requests.
  private var inFlight = Data()
  /// The first requests that have not begun to be sent. They wait for the greeting.
  private var firstCommands: ArraySlice<Data>
  /// Later requests that are not sent yet.
  private var outbox = Data()
  private var isInputClosed = false
  private let waitsForever: Bool
  /// The result of the host's preflight; nil until it has arrived.
  private(set) var preflight: PreflightReport?
  /// Whether the host has started nodes again that had died.
  private(set) var hasRestarted = false
  private var isRestartTaken = false
  /// When the current timeout began: first for the greeting, then for running nodes.
  private var requestedAt = MonotonicTime.now
  private var lastSent = MonotonicTime.now
  private var lastReceived = MonotonicTime.now
  /// `lastReceived` in seconds since 1970, a clock that also runs while this host is suspended.
  private(set) var heardAt = Date().timeIntervalSince1970

  /// - Parameters:
  ///   - command: connects to the host. `shown` is its form for messages.
  ///   - requests: the first frames.
  ///   - archive: the program, for a host that lacks it.
  ///   - log: the file for standard error.
  ///   - waitsForever: whether the connection stays open if a host with running nodes is silent.
  init(
    _ host: RemoteHost, command: (arguments: [String], shown: String), sending requests: [Data],
    archive: Data?, files: HostFiles, log: String, waitsForever: Bool = false
  ) throws {
    self.waitsForever = waitsForever
    self.archive = archive
    self.host = host
    shownCommand = command.shown
    self.files = files
    self.log = try ErrorLog(path: log)
    firstCommands = requests[...]
    // A host is tried again and again, so a failed attempt must not leave descriptors open.
    var (own, others) = ([self.log.reading], [self.log.writing])
    defer { for descriptor in own + others { close(descriptor) } }
    let toHost = try PrivatePipe()
    (own, others) = (own + [toHost.writing], others + [toHost.reading])
    let fromHost = try PrivatePipe()
    (own, others) = (own + [fromHost.reading], others + [fromHost.writing])
    (input, output) = (toHost.writing, fromHost.reading)
    for descriptor in [input, output] { _ = fcntl(descriptor, F_SETFL, O_NONBLOCK) }
    process = try ChildProcess(
      "what reaches \(host.name)", command.arguments, input: toHost.reading, output: fromHost.writing,
      errorOutput: self.log.writing)
    own = []
  }

  var hasAnswered: Bool { !events.awaitsGreeting }

  var isOpen: Bool {
    switch state {
    case .connecting, .working, .running: true
    case .finished, .lost, .refused, .failed: false
    }
  }

  /// Why the connection has ended; nil while it is open, and if the host has finished.
  var failure: String? {
    switch state {
    case .lost(let reason), .failed(let reason): reason
    case .refused(let reason): "it reported: \(reason)"
    case .connecting, .working, .running, .finished: nil
    }
  }

  func isSilent(at now: MonotonicTime) -> Bool { now.milliseconds - lastReceived.milliseconds >= Heartbeat.silence }

  /// Returns true once if `hasRestarted`.
  func takeRestart() -> Bool {
    defer { isRestartTaken = hasRestarted }
    return hasRestarted && !isRestartTaken
  }

  /// Whether a piece of a checkpoint arrived recently. Checkpoints delay all other files over a slow connection.
  var isSendingCheckpoints: Bool {
    isOpen && (files.checkpointPieceAt.map { MonotonicTime.now.milliseconds - $0.milliseconds < 20_000 } ?? false)
  }

  var pollDescriptors: [pollfd] {
    guard isOpen else { return [] }
    let reading = pollfd(fd: output, events: Int16(POLLIN), revents: 0)
    let writing = pollfd(fd: input, events: Int16(POLLOUT), revents: 0)
    let errors = pollfd(fd: log.reading, events: Int16(POLLIN), revents: 0)
    return [reading] + (log.isOpen ? [errors] : []) + (hasOutput ? [writing] : [])
  }

  /// Before the greeting, only the program can be sent.
  private var hasOutput: Bool { !inFlight.isEmpty || hasAnswered && !(firstCommands.isEmpty && outbox.isEmpty) }

  /// Whether nodes that were told to end at `start` may still be saving their state. The host sends heartbeats
  /// meanwhile.
  func isEnding(since start: MonotonicTime, now: MonotonicTime = .now) -> Bool {
    isOpen && now.milliseconds - max(start, lastReceived).milliseconds < Heartbeat.silence
      && now.milliseconds - start.milliseconds < ChildProcess.saveTimeout + Heartbeat.silence
  }

  func send(_ request: HostRequest) {
    // Encoding a request cannot fail.
    if isOpen && !isInputClosed { outbox += (try? HostFrame.encode(request)) ?? [] }
  }

  /// Closes the connection. Detached nodes continue.
  func disconnect() {
    if isOpen { end(as: .lost("the connection was closed")) }
  }

  /// Ends the process of a closed connection.
  func reap() {
    process.reap()
    if process.isRunning { process.kill() }
  }

  private func end(as last: State) {
    close(input)
    close(output)
    log.end()
    state = last
  }
}

// MARK: - Input and output

extension HostConnection {
  func work(at now: MonotonicTime = .now) {
    guard isOpen else { return }
    log.work()
    do {
      if try !read() { return end(as: .lost(exitText)) }
    } catch {
      return end(as: .failed("\(error); the connection was closed"))
    }
    if isOpen { checkHeartbeat(at: now) }
    if isOpen && hasOutput { write() }
  }

  private func checkHeartbeat(at now: MonotonicTime) {
    let waited = now.milliseconds - requestedAt.milliseconds
    if state == .connecting {
      if waited > Heartbeat.timeout {
        return end(as: .lost("it did not answer within \(Heartbeat.timeout / 1000) s (\(shownCommand))"))
      }
    } else if now.milliseconds - lastReceived.milliseconds > Heartbeat.timeout && !(waitsForever && state == .running) {
      return end(as: .lost("it has been silent for \(Heartbeat.timeout / 1000) s"))
    } else if state == .working, case let limit = Preflight.milliseconds + 2 * Heartbeat.timeout, waited > limit {
      return end(as: .lost("it did not start its nodes within \(limit / 1000) s (\(shownCommand))"))
    }
    if now.milliseconds - lastSent.milliseconds >= Heartbeat.milliseconds {
      lastSent = now
      send(.alive)
      if files.checkpointPieceAt != nil { send(.model(step: files.modelStep)) }
    }
  }

  /// Returns false at the end of the output.
  private func read() throws -> Bool {
    var bytes = [UInt8](repeating: 0, count: 1 << 18)
    let count = Glibc.read(output, &bytes, bytes.count)
    guard count > 0 else { return count < 0 && (errno == EAGAIN || errno == EINTR) }
    (lastReceived, heardAt) = (.now, Date().timeIntervalSince1970)
    events.append(bytes.prefix(count))
    if let archive, events.takeRequest(ProgramBundle.request) { (inFlight, self.archive) = (archive, nil) }
    while isOpen, let (event, bytes) = try events.next() { try note(event, bytes) }
    if state == .connecting && !events.awaitsGreeting {
      state = .working
      requestedAt = .now
    }
    return true
  }

  private func note(_ event: HostEvent, _ bytes: [UInt8]) throws {
    switch event {
    case .piece(let node, let file, let offset):
      try files.write(bytes, node: node, file: file, offset: offset)
      // A host that is sending files has not timed out.
      requestedAt = .now
    case .tried(let report): preflight = report
    case .restarted: hasRestarted = true
    case .running: state = .running
    case .refused(let reason):
      let lines = reason.split(separator: "\n").prefix(10).map { String($0).harmless }
      end(as: .refused(lines.joined(separator: "\n")))
    case .over: end(as: .finished)
    case .alive: break
    }
  }

  private func write() {
    if inFlight.isEmpty, let next = firstCommands.popFirst() { inFlight = next }
    guard !inFlight.isEmpty else { return outbox = unwritten(of: outbox) }
    let rest = unwritten(of: inFlight)
    // Sending the program or its files over a slow connection may take longer than the timeout.
    if rest.count < inFlight.count { requestedAt = .now }
    inFlight = rest
    if isInputClosed { (firstCommands, outbox) = ([], Data()) }
  }

  /// Writes as much of `data` as the pipe takes, and returns the rest; nothing if the host has closed its input. Its
  /// output is still read then.
  private func unwritten(of data: Data) -> Data {
    let count = data.withUnsafeBytes { Glibc.write(input, $0.baseAddress, min($0.count, 1 << 16)) }
    if count < 0 && errno != EAGAIN && errno != EINTR { isInputClosed = true }
    return isInputClosed || count == data.count ? Data() : data.dropFirst(max(0, count))
  }

  private var exitText: String {
    process.wait(atMostMilliseconds: 1_000)
    log.work()
    return "\(shownCommand) \(process)\(lastLines(ofLog: log.path))"
  }
}
