import ByzSchema
import ByzSystem
import ByzText

extension Field {
  /// The absolute path; relative paths start at `directory`. Nil if none is given.
  package func path(in directory: String) -> String? {
    guard let path = text() else { return nil }
    guard !path.isEmpty, !path.unicodeScalars.contains("\0") else {
      return fail("must be a path, not '\(path.shown())'")
    }
    return typedPath(path, in: directory)
  }
}

extension Specification {
  /// A copy in which the path of the Python file, if there is one, is absolute. Relative paths start at `directory`.
  package func resolved(in directory: String) -> Specification { movingCode { typedPath($0, in: directory) } }
}

/// As `absolutePath`, but `~` stands for the user's home directory.
private func typedPath(_ path: String, in directory: String) -> String {
  absolutePath(path == "~" || path.isBeneath("~") ? homeDirectory + path.dropFirst() : path, in: directory)
}
