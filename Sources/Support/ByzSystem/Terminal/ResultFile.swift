import Foundation

/// Tells the Python package the results of a command as values, so that it need not read texts for people.
///
/// The package names an empty file in an environment variable. Each result becomes a line of JSON there.
package enum ResultFile {
  package static let variable = "BYZSGD_RESULT_FILE"

  /// Nil unless the package has started this process. The first use removes the variable, which child processes must
  /// not inherit.
  package static let path: String? = {
    defer { unsetenv(variable) }
    return ProcessInfo.processInfo.environment[variable]
  }()

  package enum Key: String {
    /// That of the run or the sweep.
    case directory
    /// The message with which the command has failed.
    case error
    /// The arguments of `byzsgd resume` that continue the run.
    case resume
  }

  /// - Returns: whether the package has got the value.
  @discardableResult package static func write(_ key: Key, _ value: some Encodable) -> Bool {
    guard let path, let file = FileHandle(forWritingAtPath: path) else { return false }
    do {
      try file.seekToEnd()
      try file.write(contentsOf: JSONEncoder().encode([key.rawValue: value]) + Data("\n".utf8))
      return true
    } catch {
      return false
    }
  }
}
