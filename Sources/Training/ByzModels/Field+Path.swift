import ByzSchema
import ByzSystem
import ByzText

extension Field {
  /// The absolute path; nil if none is given.
  package func filePath() -> String? {
    guard let path = text() else { return nil }
    guard !path.isEmpty, !path.unicodeScalars.contains("\0") else {
      return fail("must be a path, not '\(path.shown())'")
    }
    return typedPath(path, in: directory)
  }
}

extension Form<String> {
  package static var path: Form { .text { $0.filePath() } }
}

extension Specification {
  /// A copy in which the path of the Python file, if there is one, is absolute. Relative paths start at `directory`.
  package func resolved(in directory: String) -> Specification { movingCode { typedPath($0, in: directory) } }
}

/// As `absolutePath`, but `~` stands for the user's home directory.
private func typedPath(_ path: String, in directory: String) -> String {
  absolutePath(path == "~" || path.isBeneath("~") ? homeDirectory + path.dropFirst() : path, in: directory)
}
