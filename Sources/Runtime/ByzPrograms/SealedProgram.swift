import ByzTopology
import ByzModels
import ByzSystem
import ByzText
import Foundation

/// A private copy of the directory of a proposed program, with the hash of each file.
///
/// Sites compare the hashes, and run the copy. So it does not matter which files Python can import, or whether a user
/// changes the directory afterwards. The copy lasts as long as this process.
package struct SealedProgram {
  /// The absolute paths of the original and of the copy.
  package let directory, copy: String
  /// The paths of all files, relative to both.
  package private(set) var names: [String] = []
  /// The lines of the terms: each file's name and SHA-256.
  package private(set) var lines: [String] = []
  /// A sentence for each file with lines that are not ASCII.
  package private(set) var lookAlikeWarnings: [String] = []

  package static let linePrefix = "file "

  /// Copies and hashes the files, and executes none.
  ///
  /// - Throws: if the directory has anything that is no part of a program, or that can hide code from a reader.
  package init(directory: String, in topology: Topology) throws {
    try self.init(ProgramFiles(directory: directory, in: topology))
  }

  private init(_ program: ProgramFiles) throws {
    directory = program.directory
    copy = try makeTemporaryDirectory()
    try program.write(to: copy)
    for file in program.files {
      do { try seal(file.name) } catch { throw program.refusal(of: file.name, "\(error)") }
    }
  }

  /// Seals the directory of `code`, which is not empty, and to which the user has consented.
  ///
  /// - Parameter path: the file of `topology`.
  package init(of code: [CodeFile], in topology: Topology, at path: String) throws {
    let first = code[0]
    let directory = first.source.directory
    let file = absolutePath(path, in: FileManager.default.currentDirectoryPath)
    guard file == first.path || !file.isBeneath(directory), code.allSatisfy({ $0.source.directory == directory })
    else {
      throw Failure(
        description: "\(path): \(first.field): a proposed program needs a directory of its own beside the topology. "
          + "Move it and any Python rule into a new directory, such as program, and correct their paths here")
    }
    // The links of a pod stay in their directory.
    for link in [file, directory] where isLink(link) && !realPath(link).isBeneath(realPath(parentDirectory(of: link))) {
      throw Failure(description: "\(link.sanitized) is a link, so its sender may still change it; replace it by a copy")
    }
    if let advice = first.source.adviceOnScripts { throw Failure(description: "\(path): \(advice)") }
    let program = try ProgramFiles(directory: directory, in: topology)
    try program.checkNamedFiles(of: code, in: topology)
    try self.init(program)
  }

  /// Sentences on the lines that need a closer look, and on the files that may be data.
  package var warnings: [String] {
    let others = names.filter { !["py", "toml", "md"].contains($0.fileExtension) }.map(\.sanitized)
    if others.isEmpty { return lookAlikeWarnings }
    return lookAlikeWarnings + [
      "the program's directory also has \(shortList(others)). All sites get these files, so none may be private. "
        + "Make sure that the program does not read them in place of your data"
    ]
  }

  /// The list is never shortened, or harmless lines could push another out of it.
  static func warning(onLines numbers: [Int]) -> String {
    "has lines that are not ASCII; read them with cat -vn, since different names can look alike: "
      + numbers.map(String.init).joined(separator: ", ")
  }

  /// Checks that a file of the copy can be reviewed, and hashes it.
  private mutating func seal(_ name: String) throws {
    // Swift joins some letters with a following dot, which would hide an extension.
    guard name.utf8.allSatisfy({ 32...126 ~= $0 }) else {
      throw Failure(description: "its name is not ASCII; rename it")
    }
    if name.contains(/\.(pyc|so(\.\d+)*)$/) {
      throw Failure(description: "it is compiled code, which cannot be reviewed; move it out of this directory")
    }
    let path = "\(copy)/\(name)"
    if name.hasSuffix(".py") || name == "pyproject.toml" {
      let numbers: [Int]
      do { numbers = try HiddenCode.check(fileAt: path, isStrict: true) } catch {
        throw Failure(description: "CAN HIDE CODE: \(error)")
      }
      if !numbers.isEmpty { lookAlikeWarnings.append("\(name) \(Self.warning(onLines: numbers))") }
    }
    // The terms do not cover permissions, so they must be the same at all sites.
    chmod(path, 0o644)
    names.append(name)
    lines.append("\(Self.linePrefix)\(name.debugDescription) \(try sha256(ofFileAt: path).hexadecimal)")
  }
}
