import Foundation

/// The clone that the tests were built from.
public enum Repository {
  /// Its absolute path.
  public static let root = URL(filePath: #filePath).appending(path: "../../../..").standardized.path

  /// The contents of the file at `path`, which is relative to the root.
  public static func text(of path: String) throws -> String {
    try String(contentsOfFile: "\(root)/\(path)", encoding: .utf8)
  }
}
