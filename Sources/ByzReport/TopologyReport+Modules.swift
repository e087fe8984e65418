import ByzPython
import ByzText
import ByzTopology
import ByzWorkload

extension TopologyReport {
  /// Which other files a reader has to review with `files`, and where these can hide code.
  func moduleLines(of files: [CodeFile], at path: String, listing maxCount: Int) -> [String] {
    func line(_ heading: String, _ names: [String]) -> [String] {
      let others = Set(names).subtracting(files.map(\.name)).sorted().map(\.sanitized)
      let more = others.count > maxCount ? " and \(others.count - maxCount) more" : ""
      return others.isEmpty ? [] : ["  \(heading): \(others.prefix(maxCount).joined(separator: ", "))\(more)"]
    }
    guard let directory = files.first.map({ parentDirectory(of: $0.path) }) else { return [] }
    if directory != TopologyFile(path: path).directory {
      do {
        return line("and in its directory", try SealedProgram(of: files, in: topology, at: path)?.names ?? [])
      } catch {
        return ["  warning: sites would refuse this, since \(error)"]
      }
    }
    let paths = Set(files.flatMap { (try? PythonNeeds.modules(of: $0.path)) ?? [$0.path] })
      .filter { $0.isBeneath(directory) }.sorted()
    let warnings = paths.compactMap { module -> String? in
      do { try HiddenCode.check(fileAt: module, isStrict: true) } catch {
        return "  warning: CAN HIDE CODE: \(module.sanitized): \(error)"
      }
      return nil
    }
    return line("and what they import", paths.map { String($0.dropFirst(directory.count + 1)) })
      + ["  any other file beside the topology may run, too; sites accept only a program in a directory of its own"]
      + warnings.prefix(maxCount)
  }
}
