import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import Foundation

/// A launcher's connection to a host, through ssh or srun. It has no timeouts; `LaunchMachine` has them.
final class HostConnection {
  enum State: Equatable {
    case open
    /// The connection has failed for this reason. Another one may succeed.
    case lost(String)
    /// The host has reported that it cannot do what it was told.
    case refused(String)
    /// The host has violated the protocol.
    case failed(String)
  }

  let host: RemoteHost
  private(set) var state = State.open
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
  /// The last status; nil until one has arrived.
  private(set) var status: HostStatus?
  private var lastSent = MonotonicTime.now

  /// - Parameters:
  ///   - command: connects to the host. `shown` is its form for messages.
  ///   - requests: the first frames.
  ///   - archive: the program, for a host that lacks it.
  ///   - log: the file for standard error.
  init(
    _ host: RemoteHost, command: (arguments: [String], shown: String), sending requests: [Data],
    archive: Data?, files: HostFiles, log: String
  ) throws {
    self.archive = archive
    self.host = host
    shownCommand = command.shown
    self.files = files
    self.log = try ErrorLog(path: log)
    firstCommands = requests[...]
    // A host is tried again and again, so a failed attempt must not leave descriptors open.
    var own = [self.log.reading]
    var others = [self.log.writing]
    defer { for descriptor in own + others { close(descriptor) } }
    let toHost = try PrivatePipe()
    own.append(toHost.writing)
    others.append(toHost.reading)
    let fromHost = try PrivatePipe()
    own.append(fromHost.reading)
    others.append(fromHost.writing)
    input = toHost.writing
    output = fromHost.reading
    for descriptor in [input, output] { _ = fcntl(descriptor, F_SETFL, O_NONBLOCK) }
    process = try ChildProcess(
      "what reaches \(host.name)", command.arguments, input: toHost.reading, output: fromHost.writing,
      errorOutput: self.log.writing)
    own = []
  }

  var hasAnswered: Bool { !events.awaitsGreeting }

  var isOpen: Bool { state == .open }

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

  func apply(_ desired: DesiredHostState) {
    // Small files that are replaced as a whole are sent again: another version may have the same length.
    let lengths = files.lengths.filter { key, _ in
      ![NodeFile.summary, .list, .heartbeat, .exitStatus].contains { key.hasSuffix("/\($0.name)") }
    }
    send(.apply(desired, nodes: host.nodes.map(\.description), lengths: lengths))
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
  /// Reads and writes without waiting. Returns whether the host has shown life: it has sent more than the text of a
  /// login, or has taken a part of the program.
  func work() -> Bool {
    guard isOpen else { return false }
    log.work()
    var isActive = false
    do {
      isActive = try read() && hasAnswered
    } catch {
      isActive = hasAnswered
      end(as: .failed("\(error); the connection was closed"))
    }
    if MonotonicTime.now.milliseconds - lastSent.milliseconds >= KeepAlive.milliseconds {
      lastSent = .now
      send(.alive)
      if files.checkpointPieceAt != nil { send(.model(step: files.modelStep)) }
    }
    let unsent = inFlight.count
    if isOpen && hasOutput { write() }
    return isActive || !hasAnswered && inFlight.count < unsent
  }

  /// Returns whether bytes have arrived.
  private func read() throws -> Bool {
    var bytes = [UInt8](repeating: 0, count: 1 << 18)
    let count = Glibc.read(output, &bytes, bytes.count)
    guard count > 0 else {
      if count == 0 || errno != EAGAIN && errno != EINTR { end(as: .lost(exitText)) }
      return false
    }
    events.append(bytes.prefix(count))
    if let archive, events.takeRequest(ProgramBundle.request) {
      inFlight = archive
      self.archive = nil
    }
    while isOpen, let (event, bytes) = try events.next() { try note(event, bytes) }
    return true
  }

  private func note(_ event: HostEvent, _ bytes: [UInt8]) throws {
    switch event {
    case .piece(let node, let file, let offset): try files.write(bytes, node: node, file: file, offset: offset)
    case .status(let status): self.status = status
    case .refused(let reason):
      let lines = reason.split(separator: "\n").prefix(10).map { String($0).sanitized }
      end(as: .refused(lines.joined(separator: "\n")))
    }
  }

  private func write() {
    if inFlight.isEmpty, let next = firstCommands.popFirst() { inFlight = next }
    guard !inFlight.isEmpty else { return outbox = unwritten(of: outbox) }
    inFlight = unwritten(of: inFlight)
    if isInputClosed {
      firstCommands = []
      outbox = Data()
    }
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
