import ByzHistory
import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport

/// The program that users run.
enum Program {
  /// It is beside the tests, and so from the same build.
  static let path = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent()
    .appending(path: "byzsgd").path
  static let benchPath = "\(path)-bench"

  struct Result {
    let status: Int32
    /// Standard output. A summary is unwrapped, since its line breaks depend on paths and on measured numbers.
    let output: String
    let errors: String
  }

  /// Runs the program to its end.
  static func run(_ arguments: String...) throws -> Result {
    let running = try Running(arguments)
    return try running.wait()
  }
}

/// A running program and its output.
final class Running {
  let process = Process()
  private let output = Pipe()
  private let errors = Pipe()
  private var errorText = Data()

  /// Under nohup, programs would inherit that SIGHUP is ignored. They do not inherit a handler.
  private static let restoreHangUp: Void = {
    let previous = signal(SIGHUP) { _ in }
    if unsafeBitCast(previous, to: Int.self) != unsafeBitCast(SIG_IGN, to: Int.self) { signal(SIGHUP, previous) }
  }()

  init(_ arguments: [String], program: String = Program.path) throws {
    Self.restoreHangUp
    process.executableURL = URL(filePath: program)
    process.arguments = arguments
    process.standardOutput = output
    process.standardError = errors
    try process.run()
  }

  /// The part of standard error that has been read.
  var seen: String { String(decoding: errorText, as: UTF8.self) }

  /// Reads standard error until it contains `text`. Returns false if it ends before.
  func waits(for text: String) -> Bool { waits { $0.contains(text) } }

  /// Reads standard error until the progress shows a speed, which has another unit if steps are slow.
  func waitsForSteps() -> Bool { waits { $0.contains("steps/s") || $0.contains("s/step") } }

  private func waits(until isEnough: (String) -> Bool) -> Bool {
    while !isEnough(seen) {
      let data = errors.fileHandleForReading.availableData
      if data.isEmpty { return false }
      errorText += data
    }
    return true
  }

  func wait() throws -> Program.Result {
    // The summary is short enough for the pipe, so errors can be read first.
    errorText += try errors.fileHandleForReading.readToEnd() ?? Data()
    let text = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitUntilExit()
    let status = process.terminationReason == .exit ? process.terminationStatus : 128 + process.terminationStatus
    let printed = String(decoding: text, as: UTF8.self)
    let isSummary = printed.contains("  on time\n")
    return Program.Result(status: status, output: isSummary ? printed.unwrapped : printed, errors: seen)
  }
}

/// The files of a run.
struct RunFiles {
  let path: String

  func summary() throws -> RunSummary { try decode(RunSummary.self, "\(path)/summary.json") }

  /// The run's report, as HTML.
  func report(_ options: String...) throws -> String {
    _ = try Running(["report", path, "--output", "\(path).html"] + options).wait()
    return try String(contentsOfFile: "\(path).html", encoding: .utf8)
  }

  /// The directory of a node.
  func nodeDirectory(of node: String) -> String { "\(path)/nodes/\(node)" }

  func summary(of node: String) throws -> NodeSummary {
    try decode(NodeSummary.self, "\(nodeDirectory(of: node))/summary.json")
  }

  func log(of node: String) -> String {
    (try? String(contentsOfFile: "\(nodeDirectory(of: node))/log.txt", encoding: .utf8)) ?? ""
  }

  /// Whether a server has resumed from its checkpoint. One that was behind at the stop catches up with those instead.
  var hasResumedServer: Bool {
    Hosts.servers.contains { log(of: $0).contains("resumed from its checkpoint of step") }
  }

  /// The last process ID in a node's log.
  func process(of node: String) -> pid_t? {
    let words = log(of: node).split(whereSeparator: \.isWhitespace)
    return words.lastIndex(of: "process").flatMap { pid_t(words[$0 + 1]) }
  }

  /// Whether a signal has stopped the node's process.
  func isPaused(_ node: String) -> Bool {
    guard let process = process(of: node) else { return false }
    let status = FileManager.default.contents(atPath: "/proc/\(process)/status") ?? Data()
    return String(decoding: status, as: UTF8.self).contains("State:\tT")
  }

  private func decode<Value: Decodable>(_ type: Value.Type, _ path: String) throws -> Value {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: Data(contentsOf: URL(filePath: path)))
  }
}

/// Waits until a process, which need not be a child of this one, has ended; at most 20 seconds.
func waitForEnd(of pid: pid_t) throws -> Bool {
  let watch = Process()
  watch.executableURL = URL(filePath: "/usr/bin/timeout")
  // The threads of the tests block SIGTERM, and their children inherit that.
  watch.arguments = ["--signal=KILL", "20", "tail", "--pid=\(pid)", "-f", "/dev/null"]
  try watch.run()
  watch.waitUntilExit()
  return watch.terminationStatus == 0
}

/// Waits at most three minutes for `condition`, since a busy host needs over a minute to start a run with PyTorch.
/// Checks it when a file in `directory` changes, and every second.
func eventually(in directory: String, _ condition: () throws -> Bool) rethrows -> Bool {
  let changes = inotify_init()
  defer { close(changes) }
  inotify_add_watch(changes, directory, UInt32(IN_CREATE | IN_MODIFY | IN_MOVED_TO))
  let end = ContinuousClock.now + .seconds(180)
  while try !condition() {
    var interest = pollfd(fd: changes, events: Int16(POLLIN), revents: 0)
    var events = [UInt8](repeating: 0, count: 4096)
    if poll(&interest, 1, 1_000) > 0 { _ = read(changes, &events, events.count) }
    if ContinuousClock.now > end { return false }
  }
  return true
}
