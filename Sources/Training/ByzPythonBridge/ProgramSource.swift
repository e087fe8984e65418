import ByzSystem
import ByzText

/// Where a user's code is. All paths are absolute.
package enum ProgramSource: Hashable, Sendable {
  /// A Python file, with its modules beside it.
  case file(String)
  /// Without `scripts`, the app's `pyproject.toml` says what runs.
  case flowerApp(directory: String, scripts: FlowerScripts? = nil)

  static let projectFile = "pyproject.toml"

  /// The source that a user means by `path`: a file, or an app's directory or `pyproject.toml`.
  package init(named path: String) {
    if path.pathNames.last == Self.projectFile {
      self = .flowerApp(directory: parentDirectory(of: path))
    } else {
      self = isDirectory(path) ? .flowerApp(directory: path) : .file(path)
    }
  }

  /// The path by which topologies, options and messages name it.
  package var path: String {
    switch self {
    case .file(let path), .flowerApp(let path, _): path
    }
  }

  package var isFlowerApp: Bool { if case .flowerApp = self { true } else { false } }

  package var scripts: FlowerScripts? { if case .flowerApp(_, let scripts) = self { scripts } else { nil } }

  /// The key of the section `model` that names it.
  package var key: String { isFlowerApp ? "flower" : "python" }

  /// The directory with all of its files.
  package var directory: String { isFlowerApp ? path : parentDirectory(of: path) }

  /// `path`, relative to `directory`. It is the same for all copies.
  package var name: String { isFlowerApp ? "." : path.pathNames.last ?? path }

  /// The files at which execution begins, relative to `directory`.
  package var mainNames: [String] { isFlowerApp ? scripts?.all.map(\.file) ?? [Self.projectFile] : [name] }

  package var mainFiles: [String] { isFlowerApp ? mainNames.map { absolutePath($0, in: path) } : [path] }

  /// The fields of the section `model`, as `key: value`.
  package var yaml: [String] { ["\(key): \(path.yamlScalar)"] + (scripts?.yaml ?? []) }

  /// The same source at another path.
  package func moved(to path: String) -> ProgramSource {
    isFlowerApp ? .flowerApp(directory: path, scripts: scripts) : .file(path)
  }
}
