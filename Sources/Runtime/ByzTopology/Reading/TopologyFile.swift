import ByzPythonBridge
import ByzSchema
import ByzSystem
import ByzText
import Foundation

extension Topology {
  /// The largest size of a topology. A thousand nodes with addresses take a hundredth of it, and 100,000 tensors half.
  package static let maxBytes = 16 << 20
}

/// A topology's file or pipe, and the directory to which its paths are relative.
package struct TopologyFile {
  let path: String

  /// The file or pipe at `path`, which is not opened yet.
  package init(path: String) { self.path = path }

  /// Reads the topology. `Topology(yaml:file:)` explains the other parameters.
  ///
  /// - Parameter isOfRun: recognizes the topology of a stored run. If the file gives that with the defaults of any
  ///   release, these apply.
  package func read(
    overriding assignments: [String] = [], faults: [String] = [], assuming defaults: [String] = [],
    preferring isOfRun: ((Topology) -> Bool)? = nil
  ) throws(TopologyError) -> Topology {
    let text = try text()
    func read(assuming assumed: [String]) throws(TopologyError) -> Topology {
      try Topology(yaml: text, file: path, overriding: assignments, faults: faults, assuming: assumed)
    }
    for assumed in isOfRun == nil ? [] : [defaults] + EarlierReleases.assumptions {
      if let topology = try? read(assuming: assumed), isOfRun?(topology) == true { return topology }
    }
    return try read(assuming: defaults)
  }

  /// The directory to which paths in the file are relative.
  package var directory: String { ownDirectory ?? FileManager.default.currentDirectoryPath }

  /// The file's directory; nil for a pipe or a terminal.
  package var ownDirectory: String? {
    let absolute = absolutePath(path, in: FileManager.default.currentDirectoryPath)
    if absolute == "/dev/stdin" || absolute.wholeMatch(of: #/\/(dev|proc/[^/]+)\/fd\/.*/#) != nil { return nil }
    return parentDirectory(of: absolute)
  }

  /// Whether it seems to be in a run directory: a `topology*.yaml` with a directory `nodes` beside it.
  package var isInRun: Bool {
    guard let ownDirectory else { return false }
    return CodeFile.name(of: path).hasPrefix("topology") && access("\(ownDirectory)/nodes", F_OK) == 0
  }

  /// The file's name without extension, with '-' for invalid characters.
  package var defaultName: String {
    let file = path.pathNames.last ?? ""
    let stem = file.lastIndex(of: ".").map { $0 > file.startIndex ? file[..<$0] : file[...] } ?? file[...]
    let name = stem.map { RunName.isPermitted($0) ? $0 : "-" }.drop { $0 == "." || $0 == "-" }.prefix(RunName.maxLength)
    return name.isEmpty ? "topology" : String(name)
  }

  /// Reads the file.
  ///
  /// - Parameters:
  ///   - known: the text; nil to read it.
  ///   - isNamedInFile: whether the path comes from another file. Then it must be a regular file.
  package func text(given known: String? = nil, isNamedInFile: Bool = false) throws(TopologyError) -> String {
    if let known { return known }
    if path.hasSuffix(".py") {
      throw TopologyError(problems: [
        "\(path) is a Python program, not a topology: train it alone with \(executableName) try \(path), or name it in "
          + "a topology with model: {python: ...}. Add --sandbox if others have written it"
      ])
    }
    if case let app = ProgramSource(named: realPath(path)), app.isFlowerApp, access(app.mainFiles[0], F_OK) == 0 {
      throw TopologyError(problems: [
        "\(path) is not a topology: train a Flower app alone with \(executableName) try \(path), or name it in a "
          + "topology with model: {flower: ...}. Add --sandbox if others have written it"
      ])
    }
    var status = stat()
    if isNamedInFile, stat(path, &status) == 0, ![S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT) {
      throw unreadable("it is not a file")
    }
    let bytes = try contents()
    if let text = String(validating: bytes, as: UTF8.self) { return text }
    // A line feed is never part of a longer character, so lines can be checked one by one.
    let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    let line = lines.firstIndex { String(validating: $0, as: UTF8.self) == nil } ?? 0
    throw Origin.line(line + 1, of: path).error("not UTF-8 text; save the file with the encoding UTF-8")
  }

  private func contents() throws(TopologyError) -> [UInt8] {
    let bytes: [UInt8]
    // One bounded read: the path may be a pipe or /dev/zero, whose size is unknown.
    do { bytes = try OwnedDescriptor(path).read(upTo: Topology.maxBytes + 1) } catch {
      throw unreadable(Self.reason(error))
    }
    guard bytes.count <= Topology.maxBytes else {
      throw unreadable("larger than \(Topology.maxBytes >> 20) MiB, which no topology needs")
    }
    return bytes
  }

  private func unreadable(_ reason: String) -> TopologyError {
    TopologyError(problems: ["cannot read \(path): \(reason)"])
  }

  private static func reason(_ error: any Error) -> String {
    switch error {
    case Errno.noSuchFileOrDirectory: "no such file"
    case Errno.isDirectory: "it is a directory"
    default: "\(error)".lowercased()
    }
  }
}

package enum RunName {
  package static let maxLength = 100

  package static func isPermitted(_ character: Character) -> Bool {
    character.isASCII && (character.isLetter || character.isNumber || "._-".contains(character))
  }

  static func problem(of name: String) -> String? {
    let rule = "1 to \(maxLength) of the characters a-z, A-Z, 0-9, '.', '_' and '-', and not begin with '.' or '-'"
    return isGood(name) ? nil : "must be \(rule); it is '\(name.shown())'"
  }

  /// A dot at the start would hide the directory, and a hyphen would look like an option.
  package static func isGood(_ name: String) -> Bool {
    (1...maxLength).contains(name.count) && name.allSatisfy(isPermitted) && !name.hasPrefix(".") && !name.hasPrefix("-")
  }
}
