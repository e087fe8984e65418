import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

/// What the terms cover of one Python file of a topology: the file, each module that it can import from its directory,
/// and `launch.files`. Other files that a program opens may be a site's own data.
package struct AgreedFiles {
  private let code: CodeFile
  private let directory: String
  /// Relative to `directory`, and sorted.
  private let names: [String]

  /// Executes none of the files.
  package static func all(of topology: Topology) throws -> [AgreedFiles] {
    try topology.code().map { try AgreedFiles($0, in: topology) }
  }

  private init(_ code: CodeFile, in topology: Topology) throws {
    let directory = parentDirectory(of: code.path)
    // A module beside the program replaces an installed one, even if only a library imports it.
    let neighbours = CodeConsent(beside: code.path).importable(by: code).flatMap {
      Self.modules(at: "\(directory)/\($0)")
    }
    let listed = try Self.listed(in: topology, beside: directory)
    // A listed module runs with its imports. The name of a module has no character of a pattern.
    let modules = (topology.launch.files ?? []).filter { $0.hasSuffix(".py") && Set($0).isDisjoint(with: "*?[") }
    let imported = try PythonNeeds(of: [code.path] + neighbours.filter { $0.hasSuffix(".py") }, patterns: [])
    let importedByListed = try modules.isEmpty ? [] : PythonNeeds(of: [code.path], patterns: modules).files
    let paths = (imported.files + importedByListed).map(\.path) + neighbours + listed
    self.code = code
    self.directory = directory
    names = Set(paths.map { $0.pathNames.dropFirst(directory.pathNames.count).joined(separator: "/") }).sorted()
  }

  /// The module `path`, or all modules of the package `path`.
  private static func modules(at path: String) -> [String] {
    guard let names = try? FileManager.default.subpathsOfDirectory(atPath: "\(path)/"), !names.isEmpty else {
      return [path]
    }
    return names.filter { CodeFile.isModule($0) && !$0.pathNames.contains("__pycache__") }.map { "\(path)/\($0)" }
  }

  /// The paths of `launch.files`. Sites show each other their terms, so a pattern of the proposer would reveal the
  /// names of a site's files.
  private static func listed(in topology: Topology, beside directory: String) throws(Failure) -> [String] {
    var paths: [String] = []
    for name in topology.launch.files ?? [] {
      let path = "\(directory)/\(name)"
      var status = stat()
      guard !name.pathNames.contains(".."), stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
        throw Failure(
          description: "launch.files: '\(name.shown())' is no file below the program's directory. Partners see the "
            + "names and hashes of these files, so list each by its name, and none that has your data")
      }
      paths.append(path)
    }
    return paths
  }

  /// The lines of the terms.
  func lines() throws -> [String] {
    try ["\(code.field) \(code.name.debugDescription)"]
      + names.map { "file \($0.debugDescription) \(try sha256(ofFileAt: "\(directory)/\($0)").hexadecimal)" }
  }

  /// Deletes the compiled copies of these modules. Python prefers them to the sources that the sites have read, and a
  /// partner's archive can bring some with other code.
  package func removeCompiledCopies() throws {
    for name in names where name.hasSuffix(".py") {
      let cache = "\(parentDirectory(of: "\(directory)/\(name)"))/__pycache__"
      let prefix = CodeFile.name(of: name).dropLast("py".count)
      let copies = (try? FileManager.default.contentsOfDirectory(atPath: cache)) ?? []
      for copy in copies where copy.hasPrefix(prefix) && copy.hasSuffix(".pyc") {
        try FileManager.default.removeItem(atPath: "\(cache)/\(copy)")
      }
    }
  }
}
