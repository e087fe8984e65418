import ByzText
import Foundation
import Logging

/// Writes log lines to a file, and optionally to standard error.
package struct FileLogHandler: LogHandler {
  package var logLevel = Logger.Level.info
  package var metadata: Logger.Metadata = [:]
  private let file: LineFile
  private let standardError: NonblockingOutput?

  package init(path: String, alsoToStandardError: Bool) throws {
    file = LineFile(try OwnedDescriptor.appending(to: path))
    standardError = alsoToStandardError ? NonblockingOutput(.standardError) : nil
  }

  package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  package func log(event: LogEvent) {
    let time = Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
    let line = "\(time) \(event.level) \("\(event.message)".sanitized(atMost: 4_000))\n"
    // A node continues without its log if the disk is full.
    try? file.append(line)
    standardError?.write(line)
  }
}
