import Foundation

/// A new, empty directory that only its owner can use. It is removed with this object, so keep the object in a
/// property of the suite or in a local constant: the directory of `TemporaryDirectory().path` is gone at once.
package final class TemporaryDirectory: Sendable {
  /// Its absolute path. The name is short, because the path of a socket has at most 107 bytes.
  package let path = NSTemporaryDirectory() + "byzsgd-test-\(UUID().uuidString.prefix(8))"

  /// Ends the process if the directory cannot be made. It does not throw, so that it can initialize a property.
  package init() {
    guard mkdir(path, 0o700) == 0 else {
      fatalError("cannot create \(path): \(String(cString: strerror(errno))); set TMPDIR to a writable directory")
    }
  }

  deinit { try? FileManager.default.removeItem(atPath: path) }

  /// The path of `name` in this directory, such as "run" or "run/summary.json". Nothing is created.
  package subscript(name: String) -> String { "\(path)/\(name)" }

  /// Makes the directory `name` and those that lead to it.
  package func makeDirectory(_ name: String) throws {
    try FileManager.default.createDirectory(atPath: self[name], withIntermediateDirectories: true)
  }

  /// Writes or replaces the file `name`, and makes the directories that lead to it. Returns its path.
  @discardableResult package func write(_ text: String, to name: String) throws -> String {
    let file = URL(filePath: self[name])
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try text.write(to: file, atomically: true, encoding: .utf8)
    return self[name]
  }
}
