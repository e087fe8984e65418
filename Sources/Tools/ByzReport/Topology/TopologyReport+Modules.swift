import ByzPrograms
import ByzTopology

extension TopologyReport {
  /// Which other files a reader has to review with `files`, or why sites would refuse them.
  func moduleLines(of files: [CodeFile], at path: String, listing maxCount: Int) -> [String] {
    guard let first = files.first else { return [] }
    if first.source.directory == TopologyFile(path: path).directory {
      return ["  and any other file beside the topology; for sites or a sandbox, give the program its own directory"]
    }
    do {
      let program = try SealedProgram(of: files, in: topology, at: path)
      let others = program.names.filter { !files.flatMap(\.source.mainNames).contains($0) }
      let more = others.count > maxCount ? " and \(others.count - maxCount) more" : ""
      let list = "  and in its directory: \(others.prefix(maxCount).joined(separator: ", "))\(more)"
      return (others.isEmpty ? [] : [list]) + program.lookAlikeWarnings.map { "  warning: \($0)" }
    } catch {
      return ["  warning: sites would refuse this, since \(error)"]
    }
  }
}
