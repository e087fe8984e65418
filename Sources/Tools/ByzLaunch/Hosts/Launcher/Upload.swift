import ByzPrograms
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What hosts get besides this program and the keys: the topology, the `ProgramFiles`, and environment
/// variables.
///
/// A host keeps each file under its whole path, beneath `HostPaths.programFiles`, and runs its nodes in the copy of
/// the working directory. So relative paths mean the same there as here.
package struct Upload {
  private let topology: Topology
  private let policy: StartPolicy
  private let environment: [String: String]
  /// Whether files are copied. The hosts of a Slurm cluster share them.
  private let isCopied: Bool
  private let files: [(path: String, bytes: Int, frames: [Data])]
  /// Whether a Python file is sent without its directory.
  private let hasSingleFile: Bool

  private static let pieceSize = 1 << 20

  /// Reads all files, so that every host gets the same contents.
  ///
  /// - Parameter path: the file of `topology`.
  /// - Throws: if a variable is not set, or the files cannot be read or must not be sent.
  package init(of topology: Topology, at path: String, over shell: RemoteShell.Kind, policy: StartPolicy) throws {
    self.topology = topology
    self.policy = policy
    isCopied = shell == .ssh
    let settings = topology.launch
    environment = ProcessInfo.processInfo.environment.filter { settings.environment.contains($0.key) }
    if let unset = settings.environment.first(where: { ProcessInfo.processInfo.environment[$0] == nil }) {
      throw Failure(description: "launch.environment: \(unset) is not set here; export it, or leave it out")
    }
    let programs = try isCopied ? ProgramFiles.read(topology.code(), in: topology, at: path) : []
    hasSingleFile = !programs.allSatisfy(\.isWholeDirectory)
    files = try programs.flatMap { program in
      try program.checkSending(in: topology)
      return try program.files.map { file in
        let path = "\(program.directory)/\(file.name)"
        return (path, file.contents.count, try Self.frames(of: file, at: path))
      }
    }
  }

  private static func frames(of file: ProgramFiles.File, at path: String) throws -> [Data] {
    try stride(from: 0, to: max(1, file.contents.count), by: pieceSize).map { offset in
      let request = HostRequest.file(path: path, offset: offset, isExecutable: file.isExecutable)
      return Data(try HostFrame.encode(request, Array(file.contents.dropFirst(offset).prefix(pieceSize))))
    }
  }

  /// The size of the files.
  var bytes: Int { files.reduce(0) { $0 + $1.bytes } }

  /// The requests that tell `host` what to run.
  ///
  /// - Parameter withPreflight: whether they include the files and a preflight.
  func requests(for host: RemoteHost, of record: LaunchRecord, withPreflight: Bool) throws -> [Data] {
    let root = isCopied ? HostPaths.programFiles : ""
    let moved = topology.movingCode(beneath: root)
    let search = PythonSearch(named: topology.launch.python(on: host.name), ofLauncher: PythonSearch.local.first)
    let order = HostOrder(
      launchedAt: record.launchedAt, previousLaunch: record.previousLaunch, nodeNames: host.nodes.map(\.description),
      policy: policy,
      isDetached: record.isDetached, workingDirectory: root + FileManager.default.currentDirectoryPath,
      environment: environment, python: topology.code(of: host.nodes).isEmpty ? nil : search)
    let first = Data(try HostFrame.encode(HostRequest.order(order), Array(moved.yaml.utf8)))
    guard withPreflight else { return [first] }
    return try [first] + files.flatMap(\.frames) + [Data(HostFrame.encode(HostRequest.preflight))]
  }

  /// What the hosts get, for the user; nil if they get neither files nor variables.
  ///
  /// - Parameter maxCount: how many files to list.
  package func text(listing maxCount: Int) -> String? {
    let list =
      "the hosts get \(files.count) file\(files.count == 1 ? "" : "s") (\(size(bytes))):\n"
      + table(atMost: maxCount)
      + (hasSingleFile ? "\n\(ProgramFiles.noteOnSingleFiles)" : "")
    let variables = "the hosts get the values of \(environment.keys.sorted().joined(separator: ", "))"
    let parts = (files.isEmpty ? [] : [list]) + (environment.isEmpty ? [] : [variables])
    return parts.isEmpty ? nil : parts.joined(separator: "\n")
  }

  private func table(atMost maxCount: Int) -> String {
    let rows = files.prefix(maxCount).map { [size($0.bytes), RunDirectory.shown($0.path).sanitized] }
    let table = TextTable(rows) { $0 == 0 ? .right : .left }
    let rest = files.count > maxCount ? ["  and \(files.count - maxCount) more"] : []
    return (table.lines + rest).joined(separator: "\n")
  }
}

private func size(_ bytes: Int) -> String { byteSize(Double(bytes)) }
