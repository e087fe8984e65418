// The kernel finds slashes by bytes. Swift's `split` and `hasPrefix` do not: they take a slash with a combining mark
// for one character. So an attacker who chooses a file's name could make it seem to be in another directory.

private let slash = UInt8(ascii: "/")

extension String {
  /// What follows the last dot in this path's last component, in lower case; empty if that has no dot.
  package var fileExtension: String {
    guard let dot = lastIndex(of: "."), !self[dot...].contains("/") else { return "" }
    return self[dot...].dropFirst().lowercased()
  }

  /// The names between the slashes of this path, without empty ones.
  package var pathNames: [String] { utf8.split(separator: slash).map { String(decoding: $0, as: UTF8.self) } }

  package var isAbsolutePath: Bool { utf8.first == slash }

  /// This path up to its last slash, which is included; empty if it has none.
  package var throughLastSlash: String {
    utf8.lastIndex(of: slash).map { String(decoding: utf8[...$0], as: UTF8.self) } ?? ""
  }

  /// Whether this path begins with `directory` and a slash.
  package func isBeneath(_ directory: String) -> Bool { utf8.starts(with: "\(directory)/".utf8) }

  /// Whether this path is `directory`, or beneath it. Both are absolute.
  package func isWithin(_ directory: String) -> Bool { pathNames.starts(with: directory.pathNames) }
}

/// The absolute form of `path`, relative to `directory`. `.` and `..` are resolved in the text, without following
/// links.
package func absolutePath(_ path: String, in directory: String) -> String {
  var names: [String] = []
  for name in (path.isAbsolutePath ? path : "\(directory)/\(path)").pathNames where name != "." {
    if name == ".." { _ = names.popLast() } else { names.append(name) }
  }
  return "/" + names.joined(separator: "/")
}

/// The directory that contains the absolute `path`.
package func parentDirectory(of path: String) -> String { "/" + path.pathNames.dropLast().joined(separator: "/") }
