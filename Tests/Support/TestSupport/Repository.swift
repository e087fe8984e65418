import Foundation

/// The clone that the tests were built from.
package enum Repository {
  /// Its absolute path.
  package static let root = URL(filePath: #filePath).appending(path: "../../../..").standardized.path

  /// The contents of the file at `path`, which is relative to the root.
  package static func text(of path: String) throws -> String {
    try String(contentsOfFile: "\(root)/\(path)", encoding: .utf8)
  }
}
