import ByzText
import Foundation
import Synchronization

/// Shows progress: on a terminal as rewritten lines, in a log as one line every two seconds at most.
package final class Display {
  package struct Size: Equatable {
    package let columns: Int
    package let rows: Int
  }

  package let isQuiet: Bool
  private let output: FileHandle
  private let writer: NonblockingOutput
  package let isTerminal: Bool
  /// The lines on the terminal, which the next progress replaces.
  private var shown: [String] = []
  /// The one-line form of the progress, which `finish` leaves.
  private var line = ""
  private var lastPlain: MonotonicTime?

  /// - Parameters:
  ///   - isQuiet: show messages only, no progress.
  ///   - output: where messages and progress go.
  ///   - environment: says what the terminal can show.
  package init(
    isQuiet: Bool, output: FileHandle = .standardError,
    environment: [String: String] = ProcessInfo.processInfo.environment
  ) {
    self.isQuiet = isQuiet
    self.output = output
    writer = NonblockingOutput(output)
    isTerminal =
      isatty(output.fileDescriptor) == 1 && environment["NO_COLOR", default: ""].isEmpty
      && environment["TERM"] != "dumb"
  }

  /// How often callers should update the progress.
  package static let refreshMilliseconds = 250
  private static let plainMilliseconds = 2_000

  /// - Parameters:
  ///   - line: the progress in one line.
  ///   - isMilestone: whether a log gets this line even if the last one is less than two seconds old.
  ///   - view: the lines for a terminal of the given size, whose last row stays free.
  package func show(progress line: String, isMilestone: Bool = false, view: ((Size) -> [String])? = nil) {
    guard !isQuiet, !writer.isBlocked else { return }
    if isTerminal {
      let lines = view?(size) ?? [String(line.prefix(size.columns))]
      guard lines != shown else { return }
      writer.write(rewinding + lines.joined(separator: "\u{1B}[K\n") + "\u{1B}[K\u{1B}[J")
      shown = lines
      self.line = line
    } else if line != self.line,
      isMilestone
        || lastPlain.map({ MonotonicTime.now.milliseconds - $0.milliseconds >= Self.plainMilliseconds }) ?? true
    {
      // A carriage return tells the Python package that a notebook can replace the previous progress.
      writer.write(ResultFile.path == nil ? "\(line)\n" : "\r\(line)\n")
      self.line = line
      lastPlain = .now
    }
  }

  /// Lines are overwritten without being erased first, to avoid flicker.
  private var rewinding: String { shown.count > 1 ? "\r\u{1B}[\(shown.count - 1)A" : "\r" }

  /// The size without one column and one row: wrapped lines could not be rewritten.
  private var size: Size {
    var size = winsize()
    guard ioctl(output.fileDescriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 1, size.ws_row > 1 else {
      return Size(columns: 79, rows: 23)
    }
    return Size(columns: Int(size.ws_col) - 1, rows: Int(size.ws_row) - 1)
  }

  /// Shows a message that remains visible.
  package func show(_ message: String) {
    writer.write(shown.isEmpty ? "\(message)\n" : rewinding + "\u{1B}[J\(message)\n" + shown.joined(separator: "\n"))
    if !isTerminal { line = "" }
  }

  private static let shownWarnings = Mutex<Set<String>>([])

  /// Shows a warning, unless this process has already done so.
  package func warn(_ warning: String) {
    if Self.shownWarnings.withLock({ $0.insert(warning).inserted }) { show("warning: \(warning)") }
  }

  /// A line for each of a program's untrusted `warnings` that this process has not shown yet. The caller shows them.
  package static func newLines(forWarnings warnings: [String]) -> [String] {
    warnings.map { $0.sanitized(atMost: 500) }.filter { text in shownWarnings.withLock { $0.insert(text).inserted } }
      .map { "warning: \($0)" }
  }

  /// Whether the reader of standard output has seen `warning`, since standard error goes to the same terminal or file.
  /// A summary puts the names of nodes before their programs' warnings.
  package static func hasShownBesideOutput(_ warning: String) -> Bool {
    var output = stat()
    var errors = stat()
    guard fstat(STDOUT_FILENO, &output) == 0, fstat(STDERR_FILENO, &errors) == 0 else { return false }
    return (output.st_dev, output.st_ino) == (errors.st_dev, errors.st_ino)
      && shownWarnings.withLock { $0.contains { warning == $0 || warning.hasSuffix(": \($0)") } }
  }

  /// Ends the progress and leaves its one-line form.
  package func finish() {
    if !shown.isEmpty { writer.write(rewinding + "\u{1B}[J\(line.prefix(size.columns))\n") }
    shown = []
    line = ""
  }
}
