import Foundation
import Synchronization

/// What has happened to a Python program of this process.
package enum ProgramEvent: Sendable {
  /// It has failed in a way that may pass, and its request is repeated in a new process.
  case restarting(cause: String)
  /// A new process is ready for requests.
  case started

  /// Gets all events, on any thread. If nil, warnings go to standard error.
  package static let listener = Mutex<(@Sendable (ProgramEvent) -> Void)?>(nil)

  /// The line for a log; nil if the event needs none.
  package var warning: String? { if case .restarting(let cause) = self { "\(cause); restarting it" } else { nil } }

  func send() {
    if let listener = Self.listener.withLock({ $0 }) { return listener(self) }
    if let warning { try? FileHandle.standardError.write(contentsOf: Data("\(warning)\n".utf8)) }
  }
}
