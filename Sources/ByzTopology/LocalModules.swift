import ByzText
import ByzWorkload
import Foundation

/// The modules that a Python file can import from its own directory. A reader has to review them with that file.
package struct LocalModules {
  /// Absolute paths: the file itself, and the modules and packages beside it. These replace installed ones of the same
  /// name, even if only a library imports them.
  package let neighbours: [String]
  private let directory: String

  package init(of code: CodeFile) {
    let directory = parentDirectory(of: code.path)
    self.directory = directory
    let others = Self.names(in: directory).filter { $0 != code.name }.map { "\(directory)/\($0)" }
    neighbours = [code.path] + others.flatMap { Self.isModule($0) ? [$0] : Self.modules(ofPackage: $0) }
  }

  /// `neighbours` and `others`, and all that they import from subdirectories. Python parses them, but executes none.
  package func withImports(and others: [String] = []) throws -> [String] {
    let paths = try PythonNeeds.modules(of: neighbours[0], and: neighbours.dropFirst() + others)
    return paths.filter { $0.pathNames.starts(with: directory.pathNames) }
  }

  /// A sentence for each of the modules at `paths` that may hide code, and for each file that can start further ones.
  package func hiddenCode(in paths: [String]) -> [String] {
    let inModules = paths.compactMap { path -> String? in
      do { try HiddenCode.check(fileAt: path, isStrict: true) } catch { return "\(path.harmless): \(error)" }
      return nil
    }
    let plugins = Self.names(in: directory).filter { $0.lowercased().hasSuffix("-info") }
      .map { "\(directory)/\($0)/entry_points.txt" }.filter(FileManager.default.fileExists(atPath:))
    return inModules + plugins.map { "\($0.harmless): libraries run the modules that it names as plugins; remove it" }
  }

  /// Whether Python can import a file of this name: as source, as bytecode, or as a library.
  package static func isModule(_ name: String) -> Bool { [".py", ".pyc", ".so"].contains(where: name.hasSuffix) }

  /// The directory in which Python looks for a compiled copy of the module at `path`.
  package static func cache(of path: String) -> String { "\(parentDirectory(of: path))/__pycache__" }

  private static func names(in path: String) -> [String] {
    ((try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []).sorted()
  }

  /// None if `path` is no package.
  private static func modules(ofPackage path: String) -> [String] {
    let name = CodeFile.name(of: path)
    if name == "__pycache__" || name.hasPrefix(".") { return [] }
    // Python also imports a package whose files cannot be listed. It counts as a module that cannot be read.
    if access("\(path)/.", X_OK) == 0 && access(path, R_OK) != 0 { return [path] }
    guard names(in: path).contains(where: { $0.hasPrefix("__init__.") }) else { return [] }
    guard let files = try? FileManager.default.subpathsOfDirectory(atPath: "\(path)/") else { return [path] }
    return files.filter { isModule($0) && !$0.pathNames.contains("__pycache__") }.map { "\(path)/\($0)" }
  }
}
