import ByzSites
import ByzLaunch
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

/// A file that a command writes for the user. Naming it asks for its atomic replacement, with the exceptions of
/// `check`.
package struct OutputFile {
  let path: String
  /// The files from which the command or its run has started.
  let inputs: [String]

  package init(path: String, inputs: [String] = []) {
    self.path = path
    self.inputs = inputs
  }

  /// - Throws: `UsageFailure` if the file is an input, belongs to a run or a sweep, or is a proposal with all keys.
  package func check() throws {
    let target = realPath(RunDirectory.absolute(path))
    try require(!Self.isStored(at: target), "\(path) belongs to the files of a run or a sweep; choose another name")
    guard access(target, F_OK) == 0 else { return }
    try require(
      !inputs.contains { realPath(RunDirectory.absolute($0)) == target },
      "\(path) is an input of the run; choose another name")
    guard path.fileExtension == Proposal.fileExtension else { return }
    let existing = try checkingUsage(of: "cannot tell whether sites have accepted \(path), so choose another name") {
      try Proposal(at: path)
    }
    try require(
      !existing.keylessNodes.isEmpty,
      "\(path) has all keys, so sites may have accepted it; choose another name. That proposes a new run, unless you "
        + "add --continue \(path.shellQuoted)")
  }

  /// Replaces the file after `check`, unless it already has these `contents`.
  package func write(_ contents: Data) throws {
    if (try? UntrustedFile(path).read(atMost: contents.count)) == contents { return }
    try check()
    try replaceFile(at: path, with: contents)
  }

  /// Whether the absolute `path` is in a node's directory, or is a file that a launcher or a sweep writes.
  private static func isStored(at path: String) -> Bool {
    let names = path.pathNames
    if zip(names, names.dropFirst()).contains(where: { $0 == "nodes" && NodeID($1) != nil }) { return true }
    let storedName = /(summary|hosts|members|collection|sweep|worst-case(-[0-9]+)?)\.json|results(-[0-9]+)?\.csv/
    let isInRunOrSweep = ["nodes", ".sweep"].contains { access("\(parentDirectory(of: path))/\($0)", F_OK) == 0 }
    return isInRunOrSweep && names.last?.wholeMatch(of: storedName) != nil
  }
}
