import ByzPython
import ByzSystem
import ByzText
import ByzWorkload
import Foundation

/// The modules that a Python file can import from its own directory. A reader has to review them with that file.
package struct LocalModules {
  /// Absolute paths: the file itself, and the modules beside it and in subdirectories. They can run even if only a
  /// library imports them. A directory needs no `__init__.py` for that: `import torch` tries `tqdm/auto.py`.
  package private(set) var neighbours: [String]
  private let directory: String
  /// A sentence for each subdirectory whose modules are not known.
  private var unsearched: [String] = []

  /// Directories for a site's own files, which are searched only if they have an `__init__.py`. The name decides,
  /// since a proposer can fake any contents, but cannot choose the names that libraries import.
  private static let ownDirectories = ["data", "env", "runs", "venv"]
  /// For each subdirectory. A node searches at each start.
  private static let maxEntries = 100_000

  package init(of code: CodeFile) {
    directory = parentDirectory(of: code.path)
    neighbours = [code.path]
    for name in Self.names(in: directory) where name != code.name {
      let path = "\(directory)/\(name)"
      do { neighbours += try Self.isModule(name) ? [path] : Self.modules(below: path) } catch {
        unsearched.append(
          "\(path.sanitized): libraries could import modules from it, and \(error); move it away from the program, or "
            + "give it one of the names \(Self.ownDirectories.joined(separator: ", "))")
      }
    }
  }

  /// `neighbours` and `others`, and all that they import from subdirectories. Python parses them, but executes none.
  package func withImports(and others: [String] = []) throws -> [String] {
    let paths = try PythonNeeds.modules(of: neighbours[0], and: neighbours.dropFirst() + others)
    return paths.filter { $0.pathNames.starts(with: directory.pathNames) }
  }

  /// A sentence for each of the modules at `paths` that may hide code, and for each path that can add further ones.
  package func hiddenCode(in paths: [String]) -> [String] {
    let inModules = paths.compactMap { path -> String? in
      do { try HiddenCode.check(fileAt: path, isStrict: true) } catch { return "\(path.sanitized): \(error)" }
      return nil
    }
    let plugins = Self.names(in: directory).filter { $0.lowercased().hasSuffix("-info") }
      .map { "\(directory)/\($0)/entry_points.txt" }.filter(FileManager.default.fileExists(atPath:))
    return inModules + plugins.map { "\($0.sanitized): libraries run the modules that it names as plugins; remove it" }
      + unsearched
  }

  /// Whether Python can import a file of this name: as source, as bytecode, or as a library.
  package static func isModule(_ name: String) -> Bool { [".py", ".pyc", ".so"].contains(where: name.hasSuffix) }

  /// The directory in which Python looks for a compiled copy of the module at `path`.
  package static func cache(of path: String) -> String { "\(parentDirectory(of: path))/__pycache__" }

  private static func names(in path: String) -> [String] {
    ((try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []).sorted()
  }

  /// Whether `path` is a directory, or a link to one, that an import statement can name.
  private static func isImportable(_ path: String) -> Bool {
    let name = CodeFile.name(of: path)
    return name != "__pycache__" && name.first?.isNumber == false
      && name.allSatisfy { $0.isLetter || $0.isNumber || $0 == "_" } && access("\(path)/.", X_OK) == 0
  }

  /// - Throws: a clause that says why they are not known.
  private static func modules(below top: String) throws(Failure) -> [String] {
    guard isImportable(top) else { return [] }
    var modules: [String] = []
    var pending = [top]
    var visited: Set<String> = []
    var entryCount = 0
    while let path = pending.popLast() {
      // Links may form cycles.
      guard visited.insert(URL(filePath: path).resolvingSymlinksInPath().path).inserted else { continue }
      // Python also imports a package whose files cannot be listed. It counts as a module that cannot be read.
      if access(path, R_OK) != 0 { modules.append(path) }
      let entries = names(in: path)
      let isPackage = entries.contains { $0.hasPrefix("__init__.") }
      if path == top, !isPackage, ownDirectories.contains(CodeFile.name(of: top)) { break }
      if entries.contains("pyvenv.cfg") || entries.contains("conda-meta") {
        throw Failure(description: "it has a Python environment")
      }
      entryCount += entries.count
      if entryCount > maxEntries { throw Failure(description: "it has more than \(maxEntries) files") }
      let paths = entries.map { "\(path)/\($0)" }
      modules += paths.filter(isModule)
      pending += paths.filter(isImportable)
    }
    return modules
  }
}
