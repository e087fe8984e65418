import ByzText
import ByzTopology
import Foundation

extension TopologyReport {
  /// Which other modules can run with `files`, and where any of them can hide code. `files` are in one directory.
  func moduleLines(of files: [CodeFile], listing maxCount: Int) -> [String] {
    guard let first = files.first else { return [] }
    let directory = parentDirectory(of: first.path)
    func name(_ path: String) -> String { path.pathNames.dropFirst(directory.pathNames.count).joined(separator: "/") }
    let modules = LocalModules(of: first)
    var paths = modules.neighbours
    var lines: [String] = []
    do { paths = try modules.withImports() } catch {
      lines.append("  their imports from subdirectories are not known: \("\(error)".sanitized)")
    }
    let others = Set(paths.map(name)).subtracting(files.map(\.name)).sorted().map(\.sanitized)
    if !others.isEmpty {
      let more = others.count > maxCount ? " and \(others.count - maxCount) more" : ""
      lines.append("  and if these import them: \(others.prefix(maxCount).joined(separator: ", "))\(more)")
    }
    let caches = Set(paths.map(LocalModules.cache)).filter(FileManager.default.fileExists(atPath:)).map {
      name($0).sanitized
    }.sorted()
    if !caches.isEmpty {
      lines.append(
        "  and their compiled copies; delete these if you have received them: \(caches.joined(separator: ", "))")
    }
    return lines + modules.hiddenCode(in: paths).prefix(maxCount).map { "  warning: CAN HIDE CODE: \($0)" }
  }
}
