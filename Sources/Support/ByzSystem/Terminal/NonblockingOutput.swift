import Foundation

/// Output to a terminal or pipe that may block for long, for example after Ctrl-S.
final class NonblockingOutput: @unchecked Sendable {  // Safe: queues and groups belong to no thread.
  private let file: FileHandle
  private let queue = DispatchQueue(label: "output")
  private let waiting = DispatchGroup()

  init(_ file: FileHandle) { self.file = file }

  var isBlocked: Bool { waiting.wait(timeout: .now()) == .timedOut }

  /// Writes `text` after all waiting output. Returns once it is written, or after a second. Ignores errors, such as a
  /// closed pipe.
  func write(_ text: String) {
    queue.async(group: waiting) { [file] in _ = try? file.write(contentsOf: Data(text.utf8)) }
    _ = waiting.wait(timeout: .now() + .seconds(1))
  }
}
