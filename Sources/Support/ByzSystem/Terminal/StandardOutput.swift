import CProcess
import Foundation

/// Standard output, which is for results.
package enum StandardOutput {
  /// Opens placeholders for standard input, output and error if they are closed. Otherwise a file or socket that is
  /// opened later could get one of their numbers, and receive what is meant for them. Writing to a placeholder fails.
  package static func reserveStandardDescriptors() {
    for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO] where fcntl(descriptor, F_GETFD) < 0 {
      _ = open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY)
    }
  }

  /// Sends what a user's model prints to standard error. There it reaches a node's log, and cannot spoil a result.
  package static func divertPrinting() { byz_print_to_standard_error() }

  /// Writes all of `data`.
  ///
  /// - Throws: `Failure` if it cannot be written, for example to a closed pipe.
  package static func write(_ data: Data) throws {
    do { try FileDescriptor.standardOutput.writeAll(data) } catch {
      throw Failure(description: "cannot write to standard output: \(error)")
    }
  }
}
