import ByzProtocol
import ByzSystem
import ByzText
import Foundation

/// The version of the format of checkpoints, best models and program states. Raise it if older nodes would misread one.
///
/// What no version may change: a checkpoint or best model keeps the beginning of its name and the header of a
/// safetensors file, whose metadata have the version under `key`. A program state of another version than 1 has it in a
/// file of that name. Files without a version have version 1.
package enum FileFormat {
  struct Unusable: NodeError, CustomStringConvertible {
    let path: String
    let theirs: String

    var nodeStatus: Int32 { ExitStatus.usage }

    var description: String {
      "\(path) has format version \(String(theirs.unicodeScalars.prefix(20)).sanitized), and this byzsgd reads only "
        + "version \(version): use the byzsgd that wrote it, or move it away to continue without it"
    }
  }

  package static let version = "1"
  static let key = "format_version"

  /// - Parameter theirs: the version of the file at `path`; nil if it has none.
  static func check(_ theirs: String?, of path: String) throws(Unusable) {
    let theirs = theirs ?? "1"
    guard theirs == version else { throw Unusable(path: path, theirs: theirs) }
  }
}

extension RunDirectory {
  /// Checks that `node` can use the formats of all its saved files. It would otherwise continue without them, and then
  /// replace or delete them. Damaged files pass.
  func checkFormats(of node: NodeID) throws(FileFormat.Unusable) {
    for name in names(of: node).sorted() where Self.isModelFile(name) && !name.hasSuffix(".new") {
      let path = "\(nodeDirectory(of: node))/\(name)"
      try FileFormat.check((try? open(path)).flatMap(Safetensors.formatVersion), of: path)
    }
    let state = programState(of: node)
    let text = read("\(state)/\(FileFormat.key)", atMost: 1_024).map { String(decoding: $0, as: UTF8.self) }
    try FileFormat.check(text?.trimmingCharacters(in: .whitespacesAndNewlines), of: state)
  }

  /// Whether `name` is that of a checkpoint or best model, of any step.
  static func isModelFile(_ name: String) -> Bool {
    NodeFile.all.contains { $0.isLarge && name.hasPrefix($0.name.prefix { $0 != "*" }) }
  }
}
