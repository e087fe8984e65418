import ByzText
import CProcess
import Foundation

package enum ExitReason: Hashable, CustomStringConvertible {
  case exited(Int32)
  case signalled(Int32)

  /// - Parameter status: the status that `waitpid` returns.
  package init(waitStatus status: Int32) {
    self = status & 0x7F == 0 ? .exited((status >> 8) & 0xFF) : .signalled(status & 0x7F)
  }

  /// A predicate, such as "exited with status 1".
  package var description: String {
    switch self {
    case .exited(let status): "exited with status \(status)"
    case .signalled(let number): "was killed by signal \(number) (\(String(cString: strsignal(number))))"
    }
  }
}

/// A child process: a node of a run, or a run of a sweep.
package final class ChildProcess: CustomStringConvertible {
  package let pid: pid_t
  /// Nil while it runs.
  package private(set) var exitReason: ExitReason?
  /// Whether a signal such as SIGSTOP has paused it.
  package private(set) var isPaused = false

  /// Starts `arguments`, the first of which is the program.
  ///
  /// The child gets its own process group: Ctrl-C at the terminal signals only the parent, which ends its children in
  /// order.
  ///
  /// - Parameters:
  ///   - name: for messages.
  ///   - input: standard input; /dev/null by default.
  ///   - output: standard output; /dev/null by default.
  ///   - errors: the file to which standard error is appended; /dev/null by default.
  ///   - errorOutput: a descriptor for standard error, instead of `errors`.
  ///   - hasOwnSession: whether the child survives the end of the parent's session.
  ///   - environment: all variables of the child; by default, those of this process.
  package init(
    _ name: String, _ arguments: [String], input: Int32? = nil, output: Int32? = nil, errors: String? = nil,
    errorOutput: Int32? = nil, hasOwnSession: Bool = false, environment: [String: String]? = nil
  ) throws {
    let errorFile = try errors.map { try OwnedDescriptor.appending(to: $0) }
    defer { withExtendedLifetime(errorFile) {} }
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    let ends = [
      (STDIN_FILENO, input), (STDOUT_FILENO, output), (STDERR_FILENO, errorOutput ?? errorFile?.rawValue),
    ]
    for (descriptor, source) in ends {
      if let source {
        posix_spawn_file_actions_adddup2(&actions, source, descriptor)
      } else {
        posix_spawn_file_actions_addopen(
          &actions, descriptor, "/dev/null", descriptor == STDIN_FILENO ? O_RDONLY : O_WRONLY, 0)
      }
    }
    // An inherited writing end of a pipe would keep its reader from seeing the end of file.
    byz_add_close_others(&actions)
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    // Signals that the parent ignores or blocks have their default action in the child.
    var all = sigset_t()
    var none = sigset_t()
    sigfillset(&all)
    sigemptyset(&none)
    posix_spawnattr_setsigdefault(&attributes, &all)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setpgroup(&attributes, 0)
    posix_spawnattr_setflags(
      &attributes,
      (hasOwnSession ? byz_spawn_setsid : Int16(POSIX_SPAWN_SETPGROUP))
        | Int16(POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK))

    var pid: pid_t = 0
    let pointers = arguments.map { strdup($0) } + [nil]
    let variables = (environment ?? [:]).map { strdup("\($0)=\($1)") } + [nil]
    defer { for pointer in pointers + variables { free(pointer) } }
    let error =
      environment == nil
      ? posix_spawnp(&pid, arguments[0], &actions, &attributes, pointers, environ)
      : posix_spawnp(&pid, arguments[0], &actions, &attributes, pointers, variables)
    guard error == 0 else {
      throw Failure(description: "cannot start \(name): \(Errno(rawValue: error))")
    }
    self.pid = pid
  }

  package var isRunning: Bool { exitReason == nil }

  /// Updates `exitReason` and `isPaused` without waiting.
  package func reap() {
    var status: Int32 = 0
    while isRunning, waitpid(pid, &status, WNOHANG | WUNTRACED | WCONTINUED) == pid {
      // WIFSTOPPED and WIFCONTINUED, which Swift cannot see.
      isPaused = status & 0xFF == 0x7F
      let hasContinued = status == 0xFFFF
      if !isPaused, !hasContinued { exitReason = ExitReason(waitStatus: status) }
    }
  }

  package func wait(atMostMilliseconds timeout: Int) {
    let deadline = MonotonicTime.now.milliseconds + timeout
    reap()
    while isRunning && MonotonicTime.now.milliseconds < deadline {
      usleep(10_000)
      reap()
    }
  }

  package func send(signal: Int32) {
    if isRunning { Foundation.kill(pid, signal) }
  }

  /// Sends SIGKILL and waits.
  package func kill() {
    send(signal: SIGKILL)
    var status: Int32 = 0
    if waitpid(pid, &status, 0) == pid { exitReason = ExitReason(waitStatus: status) }
  }

  package var description: String { exitReason?.description ?? "is still running" }
}

extension ChildProcess {
  /// Runs a command to its end, and returns what it has printed. After `timeout` milliseconds, it is killed.
  package static func run(_ command: [String], environment: [String: String]? = nil, timeout: Int = .max / 2) throws
    -> (exitReason: ExitReason?, output: String, errors: String)
  {
    let output = try OwnedDescriptor(result: byz_open_memory())
    let errors = try OwnedDescriptor(result: byz_open_memory())
    let process = try ChildProcess(
      command[0], command, output: output.rawValue, errorOutput: errors.rawValue, environment: environment)
    process.wait(atMostMilliseconds: timeout)
    if process.isRunning { process.kill() }
    return try (process.exitReason, output.wholeText(), errors.wholeText().trimmingCharacters(in: .newlines))
  }

  /// Starts a command that reads from the returned descriptor. Its input ends when this process does, even if that is
  /// killed.
  package static func startReader(_ command: [String], output: Int32? = nil) throws -> Int32 {
    let pipe = try OwnedDescriptor.pipe()
    _ = try ChildProcess(command[0], command, input: pipe.readEnd.rawValue, output: output, hasOwnSession: true)
    pipe.writeEnd.keepOpen()
    return pipe.writeEnd.rawValue
  }

  /// Calls `handle` on any thread when a child has ended.
  package static func watchExits(_ handle: @escaping @Sendable () -> Void) -> any DispatchSourceSignal {
    let source = DispatchSource.makeSignalSource(signal: SIGCHLD, queue: .global())
    source.setEventHandler(handler: handle)
    source.resume()
    return source
  }

  /// How long a child may take to save its state, in milliseconds: many large models may go to one disk.
  package static let saveTimeout = 60_000

  /// Ends the running `children` with `signal`, and with SIGKILL after a timeout.
  ///
  /// - Parameters:
  ///   - timeout: in milliseconds.
  ///   - wake: signalled when a child has ended.
  ///   - isSaving: whether a child is saving its state. That may take `saveTimeout`, and `timeout` begins afterwards.
  package static func end(
    _ children: [ChildProcess], signal: Int32, timeout: Int, wake: DispatchSemaphore,
    isSaving: (ChildProcess) -> Bool = { _ in false }
  ) {
    for child in children {
      child.send(signal: signal)
      // A stopped process handles signals only after SIGCONT.
      child.send(signal: SIGCONT)
    }
    let start = MonotonicTime.now.milliseconds
    var savedAt = start
    while children.contains(where: \.isRunning) {
      let now = MonotonicTime.now.milliseconds
      if now - start < saveTimeout, children.contains(where: { $0.isRunning && isSaving($0) }) {
        savedAt = now
      } else if now - savedAt >= timeout {
        break
      }
      _ = wake.wait(timeout: .now() + .milliseconds(Display.refreshMilliseconds))
      for child in children { child.reap() }
    }
    for child in children where child.isRunning { child.kill() }
  }
}

/// The last five lines of a log, indented and without control characters. Each follows a line feed.
///
/// - Parameter root: see `UntrustedFile.init`.
package func lastLines(ofLog path: String, beneath root: String? = nil) -> String {
  finalLines(ofLog: path, beneath: root).suffix(5).map { "\n    \(String($0).sanitized)" }.joined()
}

/// The line with which Swift, C++ or libzmq has aborted a process that logs to `path` from `offset` on; nil for none.
package func fatalLine(ofLog path: String, beneath root: String, from offset: Int) -> String? {
  let marks = ["Fatal error", "Precondition failed", "Assertion failed", "terminate called", "FATAL ERROR"]
  let lines = finalLines(ofLog: path, beneath: root, from: offset)
  // Swift's backtrace begins there, and may quote any memory.
  let crash = lines.lastIndex { $0.contains("Program crashed") }
  let line = lines.prefix(crash ?? .max).last { marks.contains(where: $0.contains) } ?? crash.map { lines[$0] }
  return line.map(String.init)
}

private func finalLines(ofLog path: String, beneath root: String?, from offset: Int = 0) -> [Substring] {
  // An untrusted host may have written lines of any length.
  let maxBytes = 1 << 16
  guard let file = try? UntrustedFile(path, beneath: root),
    // A log that is shorter has been trimmed.
    let data = try? file.part(from: max(offset > file.size ? 0 : offset, file.size - maxBytes), atMost: maxBytes)
  else { return [] }
  // ssh ends its lines with CR LF.
  return String(decoding: data, as: UTF8.self).split { $0 == "\n" || $0 == "\r\n" }
}

/// Ends this process when its parent, with the process ID `parent`, ends.
package func dieWithParent(_ parent: Int32) { _ = byz_die_with_parent(parent) }
