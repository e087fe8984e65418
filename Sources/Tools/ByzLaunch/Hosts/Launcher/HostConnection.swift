import ByzProtocol
import ByzRunStore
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
  /// Standard input and output of `process`; nil once the connection is closed.
  private var pipes: (input: OwnedDescriptor, output: OwnedDescriptor)?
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
    firstCommands = requests[...]
    let input = try OwnedDescriptor.pipe()
    let output = try OwnedDescriptor.pipe()
    let errors = try OwnedDescriptor.pipe()
    for own in [input.writeEnd, output.readEnd, errors.readEnd] { own.makeNonblocking() }
    pipes = (input.writeEnd, output.readEnd)
    self.log = try ErrorLog(path: log, from: errors.readEnd)
    process = try ChildProcess(
      "the connection to \(host.name)", command.arguments, input: input.readEnd.rawValue,
      output: output.writeEnd.rawValue,
      errorOutput: errors.writeEnd.rawValue)
  }

  var hasAnswered: Bool { !events.awaitsGreeting }

  var isOpen: Bool { state == .open }

  /// Whether a piece of a checkpoint arrived recently. Checkpoints delay all other files over a slow connection.
  var isSendingCheckpoints: Bool {
    isOpen && (files.checkpointPieceAt.map { MonotonicTime.now.milliseconds - $0.milliseconds < 20_000 } ?? false)
  }

  var pollDescriptors: [pollfd] {
    [(pipes?.output, POLLIN), (log.pipe, POLLIN), (hasOutput ? pipes?.input : nil, POLLOUT)].compactMap {
      pipe, events in
      pipe.map { pollfd(fd: $0.rawValue, events: Int16(events), revents: 0) }
    }
  }

  /// Before the greeting, only the program can be sent.
  private var hasOutput: Bool { !inFlight.isEmpty || hasAnswered && !(firstCommands.isEmpty && outbox.isEmpty) }

  func apply(_ desired: DesiredHostState) {
    // Small files that are replaced as a whole are sent again: another version may have the same length.
    let lengths = files.lengths.filter { key, _ in
      ![NodeFile.summary, .heartbeat, .exitStatus].contains { key.hasSuffix("/\($0.name)") }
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
    pipes = nil
    log.pipe = nil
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
    guard let bytes = pipes?.output.readAvailable(upTo: 1 << 18) else {
      end(as: .lost(exitText))
      return false
    }
    if bytes.isEmpty { return false }
    events.append(bytes[...])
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
    do {
      let count = try data.prefix(1 << 16).withUnsafeBytes { try pipes?.input.borrowed.write($0) } ?? 0
      return count == data.count ? Data() : data.dropFirst(count)
    } catch {
      isInputClosed = error as? Errno != .wouldBlock
      return isInputClosed ? Data() : data
    }
  }

  private var exitText: String {
    process.wait(atMostMilliseconds: 1_000)
    log.work()
    return "\(shownCommand) \(process)\(lastLines(ofLog: log.path))"
  }
}
