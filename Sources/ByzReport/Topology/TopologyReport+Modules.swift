import ByzText
import ByzTopology

extension TopologyReport {
  /// Which other files a reader has to review with `files`, or why sites would refuse them.
  func moduleLines(of files: [CodeFile], at path: String, listing maxCount: Int) -> [String] {
    guard let first = files.first else { return [] }
    if first.source.directory == TopologyFile(path: path).directory {
      return ["  and any other file beside the topology; for sites or a sandbox, give the program its own directory"]
    }
    do {
      let others = try SealedProgram(of: files, in: topology, at: path).names.filter {
        !files.flatMap(\.source.mainNames).contains($0)
      }
      let more = others.count > maxCount ? " and \(others.count - maxCount) more" : ""
      return others.isEmpty ? [] : ["  and in its directory: \(others.prefix(maxCount).joined(separator: ", "))\(more)"]
    } catch {
      return ["  warning: sites would refuse this, since \(error)"]
    }
  }
}
