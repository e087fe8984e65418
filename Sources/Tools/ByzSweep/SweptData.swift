import ByzNumerics
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Tells whether the data of a sweep's runs have changed, by the names, sizes and dates of their files.
struct SweptData {
  private let sweep: String
  private let topologyDirectory: String
  /// By data directory.
  private var digests: [String: String] = [:]

  /// By default, the data directory is that of the topology. Users also keep these there, and edit them between sweeps.
  private static let otherExtensions: Set = ["py", "ipynb", "yaml", "yml", "md", "tex", "html", "svg", "pdf", "log"]
  /// A directory with such an entry is a sweep or a Python environment.
  private static let marksOfOthers: Set = [".sweep", "pyvenv.cfg", "conda-meta"]
  /// A run has both. Data of graphs may have the first.
  private static let marksOfRun: Set = ["nodes", "topology.yaml"]

  /// - Parameter sweep: the sweep's own directory, which may lie among the data.
  init(excluding sweep: String, topologyPath: String) {
    self.sweep = sweep
    topologyDirectory = realPath(parentDirectory(of: topologyPath))
  }

  /// Looks at the data of `topology`, unless another run has the same.
  mutating func add(_ topology: Topology) {
    for path in topology.dataPaths where digests[path] == nil {
      // This command's own output may go to files there.
      var visited = Set([sweep, "/dev/stdout", "/dev/stderr"].map { realPath($0) })
      let omitted = realPath(path) == topologyDirectory ? Self.otherExtensions : ["py"]
      digests[path] = sha256(of: Self.listing(of: path, omitting: omitted, visited: &visited).joined()).hexadecimal
    }
  }

  func digests(for topology: Topology) -> String { topology.dataPaths.compactMap { digests[$0] }.joined() }

  /// A line for each file of data at or beneath `path`, without those that have certain `extensions`.
  private static func listing(
    of path: String, omitting extensions: Set<String>, isRoot: Bool = true, visited: inout Set<String>
  ) -> [String] {
    var status = stat()
    guard stat(path, &status) == 0, visited.insert(realPath(path)).inserted else { return [] }
    guard isDirectory(path) else {
      return ["\(path.debugDescription) \(status.st_size) \(status.st_mtim.tv_sec) \(status.st_mtim.tv_nsec)\n"]
    }
    let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
    guard isRoot || (marksOfOthers.isDisjoint(with: names) && !marksOfRun.isSubset(of: names)) else { return [] }
    return names.sorted().filter { !$0.hasPrefix(".") && $0 != "__pycache__" && !extensions.contains($0.fileExtension) }
      .flatMap { listing(of: "\(path)/\($0)", omitting: extensions, isRoot: false, visited: &visited) }
  }
}
