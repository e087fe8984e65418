import ByzSystem
import ByzText
import ByzWorkload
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
  private var remainingBytes: Int
  private var remainingEntries = maxEntries

  package static let linePrefix = "file "
  private static let maxEntries = 2000
  /// Directories that tools make differently at each site. The copy lacks them, so nothing in them can run.
  private static let omitted = ["__pycache__", ".git"]

  /// Copies and hashes the files, and executes none.
  ///
  /// - Throws: if the directory has anything that is no part of a program, or that can hide code from a reader.
  package init(directory: String, in topology: Topology) throws {
    self.directory = directory
    remainingBytes = topology.launch.maxMegabytes * 1_000_000
    copy = try makeTemporaryDirectory()
    do {
      try add(UntrustedDirectory(path: realPath(directory)), as: "")
    } catch let error as ReadFailure {
      throw Failure(description: "cannot read the program's directory \(directory.sanitized): \(error)")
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
    try self.init(directory: directory, in: topology)
    let examples = topology.training.publicExamples?.path.map { [(field: "training.public_examples", name: $0)] } ?? []
    let mainFiles = code.flatMap { file in file.source.mainNames.map { (field: file.field, name: $0) } }
    for (field, name) in mainFiles + examples where access("\(copy)/\(name)", F_OK) != 0 {
      throw Failure(description: "\(path): \(field): '\(name.shown())' is not a file in \(directory.sanitized)")
    }
  }

  /// A sentence on the files that may be data; none if there is only code.
  package var warnings: [String] {
    let others = names.filter { !["py", "toml", "md"].contains($0.fileExtension) }.map(\.sanitized)
    if others.isEmpty { return [] }
    return [
      "the program's directory also has \(shortList(others)). Partners see the names and hashes, so none may be yours. "
        + "Make sure that the program does not read them in place of your data"
    ]
  }

  private mutating func add(_ source: UntrustedDirectory, as prefix: String) throws {
    for entry in source.names where !Self.omitted.contains(entry) {
      let name = prefix + entry
      func refusal(_ problem: String) -> Failure {
        Failure(description: "the program cannot be sealed: \("\(directory)/\(name)".sanitized): \(problem)")
      }
      // Swift joins some letters with a following dot, which would hide an extension.
      guard entry.utf8.allSatisfy({ 32...126 ~= $0 }) else { throw refusal("its name is not ASCII; rename it") }
      if let kind = Self.foreignKind(of: entry) { throw refusal("it is \(kind); move it out of this directory") }
      remainingEntries -= 1
      if remainingEntries < 0 { throw refusal("there are more than \(Self.maxEntries) files; move data elsewhere") }
      if let subdirectory = try? source.subdirectory(entry) {
        try add(subdirectory, as: "\(name)/")
      } else {
        do { try add(source.file(entry), as: name) } catch { throw refusal("\(error)") }
      }
    }
  }

  private mutating func add(_ file: UntrustedFile, as name: String) throws {
    remainingBytes -= file.size
    guard remainingBytes >= 0 else {
      throw Failure(description: "the files exceed launch.max_megabytes; raise that, or move data elsewhere")
    }
    let path = "\(copy)/\(name)"
    // The copy reports an error here.
    _ = makeDirectories(parentDirectory(of: path))
    try file.copy(first: file.size, to: path)
    if name.hasSuffix(".py") || name == "pyproject.toml" {
      do { try HiddenCode.check(fileAt: path, isStrict: true) } catch {
        throw Failure(description: "CAN HIDE CODE: \(error)")
      }
    }
    names.append(name)
    lines.append("\(Self.linePrefix)\(name.debugDescription) \(try sha256(ofFileAt: path).hexadecimal)")
  }

  /// What a file or directory of this name is, if it must not be part of a program.
  private static func foreignKind(of name: String) -> String? {
    if name.contains(/\.(pyc|so(\.\d+)*)$/) { return "compiled code, which cannot be reviewed" }
    if name.hasSuffix(".secret") { return "a secret key" }
    if name.wholeMatch(of: /topology\.yaml|(server|worker)-\d+/) != nil { return "a topology, or part of a run" }
    return ["pyvenv.cfg", "conda-meta"].contains(name) ? "part of a Python environment" : nil
  }
}
