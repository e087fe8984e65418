import ByzPython
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What the terms cover of one Python file of a topology: the file, each module that it can import from its directory,
/// and `launch.files`. Other files that a program opens may be a site's own data.
package struct AgreedFiles {
  private let code: CodeFile
  let directory: String
  /// Relative to `directory`, and sorted.
  let names: [String]

  /// Executes none of the files.
  ///
  /// - Throws: also if a reader may see other code in a module than Python does.
  package static func all(of topology: Topology) throws -> [AgreedFiles] {
    try topology.code().map { try AgreedFiles($0, in: topology) }
  }

  private init(_ code: CodeFile, in topology: Topology) throws {
    let directory = parentDirectory(of: code.path)
    let listed = try Self.listed(in: topology, beside: directory)
    // A listed module runs with its imports. The name of a module has no character of a pattern.
    let modules = topology.listedFiles.filter { $0.hasSuffix(".py") && Set($0).isDisjoint(with: "*?[") }
    let importedByListed = try modules.isEmpty ? [] : PythonNeeds(of: [code.path], patterns: modules).files
    let local = LocalModules(of: code)
    let allModules = try local.withImports(and: importedByListed.map(\.path) + listed.filter(LocalModules.isModule))
    let hidden = local.hiddenCode(in: allModules).prefix(10)
    guard hidden.isEmpty else {
      let heading = "these files can hide code from a reader, so sites cannot agree on them:"
      throw Failure(description: ([heading] + hidden).joined(separator: "\n  "))
    }
    let paths = allModules + listed
    self.code = code
    self.directory = directory
    names = Set(paths.map { $0.pathNames.dropFirst(directory.pathNames.count).joined(separator: "/") }).sorted()
  }

  var paths: [String] { names.map { "\(directory)/\($0)" } }

  /// The paths of `launch.files`. Sites show each other their terms, so a pattern of the proposer would reveal the
  /// names of a site's files.
  private static func listed(in topology: Topology, beside directory: String) throws(Failure) -> [String] {
    var paths: [String] = []
    for name in topology.listedFiles {
      let path = "\(directory)/\(name)"
      var status = stat()
      guard !name.pathNames.contains(".."), stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
        throw Failure(
          description: "\(topology.field(listing: name)): '\(name.shown())' is no file below the program's "
            + "directory. Partners see the names and hashes of these files, so list each by its name, and none that "
            + "has your data")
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
  func removeCompiledCopies() throws(Failure) {
    for path in paths where path.hasSuffix(".py") {
      let cache = LocalModules.cache(of: path)
      guard Self.removeFiles(in: cache, beginningWith: CodeFile.name(of: path).dropLast("py".count)) else {
        throw Failure(
          description: "cannot empty \(cache.sanitized), whose files Python would run in place of the sources that you "
            + "have read; delete that directory")
      }
    }
  }

  /// Returns false if such a file may be left. The host's other nodes may do the same at the same time.
  private static func removeFiles(in cache: String, beginningWith prefix: Substring) -> Bool {
    func remove(_ path: String) -> Bool { unlink(path) == 0 || errno == ENOENT }
    // A link may lead to a directory in which the sender can still write.
    if isLink(cache) { return remove(cache) }
    guard access(cache, F_OK) == 0 else { return true }
    guard let names = try? FileManager.default.contentsOfDirectory(atPath: cache) else { return false }
    return names.filter { $0.hasPrefix(prefix) && $0.hasSuffix(".pyc") }.allSatisfy { remove("\(cache)/\($0)") }
  }
}
