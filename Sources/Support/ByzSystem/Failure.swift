import Foundation

/// An error with a message for the user.
package struct Failure: Error, NodeError, Hashable, CustomStringConvertible {
  package let description: String
  package let nodeStatus: Int32

  package init(description: String, nodeStatus: Int32 = ExitStatus.failed) {
    self.description = description
    self.nodeStatus = nodeStatus
  }
}

extension Error {
  /// A message with file and reason, which Foundation's errors lack by default.
  package var inWords: String {
    if let message = (self as? any LocalizedError)?.errorDescription { return message }
    guard let error = self as? CocoaError, let path = error.filePath ?? error.url?.path else { return "\(self)" }
    let reason = (error.underlying as? POSIXError).map { String(cString: strerror($0.code.rawValue)) }
    return "\(path): \(reason ?? error.localizedDescription)"
  }
}
