import ByzPrograms
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The `ProgramFiles` of a sweep's runs, as they were when it began.
///
/// Runs execute a copy, so their ids cover exactly the files that they can import.
struct SweptCode {
  /// For the code of each run: a digest of its files, and the directory beneath which they have their whole paths.
  private var copies: [[CodeFile]: (digest: String, root: String)] = [:]
  private let topologyPath: String
  /// The digests of the package `byzsgd`, which nodes also execute.
  private var library = ""
  private let executable: String
  private var data: SweptData

  /// - Parameter executable: the program `byzsgd`, which has the package beside it.
  init(topologyPath: String, executable: String, sweepPath: String) {
    data = SweptData(excluding: sweepPath, topologyPath: topologyPath)
    self.topologyPath = topologyPath
    self.executable = executable
  }

  /// Copies the code of `topology`, to which the user has consented, unless another run has the same.
  mutating func add(_ topology: Topology) throws {
    data.add(topology)
    let code = topology.code()
    guard !code.isEmpty, copies[code] == nil else { return }
    let modules = try PythonPackage(beside: executable).modules()
    library = try modules.map { digest(of: try Data(contentsOf: URL(filePath: $0))) }.joined()
    let programs = try ProgramFiles.read(code, in: topology, at: topologyPath)
    let root = try makeTemporaryDirectory()
    for program in programs { try program.write(to: root + program.directory) }
    PermittedCode.add(code.map { root + $0.path })
    copies[code] = (Self.digests(of: programs), root)
  }

  /// Changes with any file that nodes of `topology` execute, and with their data.
  func digests(for topology: Topology) -> String {
    (copies[topology.code()].map { $0.digest + library } ?? "") + data.digests(for: topology)
  }

  /// The directory beneath which the run of `topology` has its copy; nil if it has no code.
  func root(for topology: Topology) -> String? { copies[topology.code()]?.root }

  /// `topology` as its run gets it.
  ///
  /// A proposed program stays where it is, since its place decides what the sandbox shows. Each run seals it again.
  func applied(to topology: Topology) -> Topology {
    guard Confinement.current == nil, let root = root(for: topology) else { return topology }
    // A script finds its data where they are. Those in the directory of an app are part of the copy.
    return topology.model.hasOwnRounds ? topology.movingCode(beneath: root) : topology.movingCode { root + $0.path }
  }

  /// Whether a run of `topology` may have sealed other files than its id covers.
  func hasChanged(for topology: Topology) -> Bool {
    guard Confinement.current != nil, let known = copies[topology.code()]?.digest else { return false }
    let present = try? ProgramFiles.read(topology.code(), in: topology, at: topologyPath)
    return present.map(Self.digests) != known
  }

  private static func digests(of programs: [ProgramFiles]) -> String {
    programs.flatMap(\.files).map { "\($0.name.debugDescription) \(digest(of: $0.contents))\n" }.joined()
  }
}
