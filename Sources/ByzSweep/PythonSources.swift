import ByzTopology
import Foundation

/// Digests of the Python files that runs may import. Each directory is read once.
final class PythonSources {
  /// The directory of the package `byzsgd`, which nodes also execute.
  private let library: String
  private var known: [String: String] = [:]

  /// - Parameter executable: the program `byzsgd`, which has the package beside it.
  init(beside executable: String) {
    library = "\((executable as NSString).deletingLastPathComponent)/byzsgd_ByzWorkload.resources/Python/byzsgd"
  }

  /// A line for each file that nodes of `topology` may import; empty without Python files.
  func digests(for topology: Topology) -> String {
    let directories = Set(topology.code().map { ($0.path as NSString).deletingLastPathComponent })
    if directories.isEmpty { return "" }
    return (directories.sorted() + [library]).map { digests(in: $0) }.joined(separator: "\n")
  }

  /// Covers `directory`, and directories below it whose names occur in a file that was read. Others cannot be imported,
  /// and may be large.
  private func digests(in directory: String) -> String {
    if let digests = known[directory] { return digests }
    var lines: [String] = []
    var words: Set<Data> = []
    var next: String? = directory
    var others: [String] = []
    // Links may form cycles.
    var seen: Set<String> = []
    while let path = next {
      if seen.insert(URL(filePath: path).resolvingSymlinksInPath().path).inserted {
        for name in ((try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []).sorted() {
          if name.hasSuffix(".py") {
            let contents = FileManager.default.contents(atPath: "\(path)/\(name)") ?? Data()
            lines.append("\(path.dropFirst(directory.count))/\(name) \(digest(of: contents))\n")
            words.formUnion(contents.split { !Self.isInWord($0) })
          } else if name.utf8.allSatisfy(Self.isInWord) {
            others.append("\(path)/\(name)")
          }
        }
      }
      next = others.firstIndex { words.contains(Data(($0 as NSString).lastPathComponent.utf8)) }
        .map { others.remove(at: $0) }
    }
    known[directory] = lines.joined()
    return lines.joined()
  }

  private static func isInWord(_ byte: UInt8) -> Bool {
    byte >= 128 || byte == UInt8(ascii: "_") || isalnum(Int32(byte)) != 0
  }
}
