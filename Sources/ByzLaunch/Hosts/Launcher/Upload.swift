import ByzFields
import ByzProtocol
import ByzRecord
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

/// What hosts get besides this program and the keys: the topology, the files of the user's program, and environment
/// variables.
///
/// A host keeps each file under its whole path, beneath `HostPaths.programFiles`, and runs its nodes in the copy of
/// the working directory. So relative paths mean the same there as here.
package struct Upload {
  private let topology: Topology
  private let policy: StartPolicy
  private let needs: PythonNeeds?
  private let environment: [String: String]
  /// Whether files are copied. The hosts of a Slurm cluster share them.
  private let isCopied: Bool
  private let files: [(file: PythonNeeds.File, frames: [Data])]

  private static let pieceSize = 1 << 20

  /// Reads all files, so that every host gets the same contents.
  ///
  /// - Parameter opened: see `PythonNeeds.Request`.
  /// - Throws: if a variable is not set, or the files cannot be read or are too large.
  package init(of topology: Topology, over shell: RemoteShell.Kind, policy: StartPolicy, opened: String?) throws {
    self.topology = topology
    self.policy = policy
    isCopied = shell == .ssh
    let settings = topology.launch
    environment = ProcessInfo.processInfo.environment.filter { settings.environment.contains($0.key) }
    if let unset = settings.environment.first(where: { ProcessInfo.processInfo.environment[$0] == nil }) {
      throw Failure(description: "launch.environment: \(unset) is not set here; export it, or leave it out")
    }
    let sources = topology.code().map(\.path)
    let data = [topology.model.python?.dataPath] + topology.nodes.values.map(\.dataPath)
    let request = PythonNeeds.Request(
      sources: sources, patterns: isCopied ? settings.files : [], opened: opened, excluded: data.compactMap(\.self),
      withData: topology.dataInProgramDirectory != nil && topology.nodes.values.contains { $0.dataPath == nil })
    needs = try sources.isEmpty ? nil : PythonNeeds(request)
    if let pattern = needs?.unmatched.first {
      throw Failure(
        description:
          "launch.files: '\(pattern)' matches no file in the program's directory; hidden files, secret keys, run "
          + "directories, Python environments and links that lead out of it are never sent")
    }
    let sent = isCopied ? needs?.files ?? [] : []
    if Ledger.isCurrentLimited { try Self.rejectData(among: sent) }
    let bytes = sent.reduce(0) { $0 + $1.bytes }
    guard bytes <= settings.maxMegabytes * 1_000_000 else {
      throw Failure(
        description:
          "the program's files have \(size(bytes)), more than launch.max_megabytes (\(settings.maxMegabytes)); raise "
          + "that, list the files to send in launch.files, or put data on the hosts and name their directory in "
          + "data.path. The "
          + "largest are:\n" + Self.table(of: sent.sorted { $0.bytes > $1.bytes }, atMost: 5))
    }
    files = try sent.map { file in
      let contents = try Data(contentsOf: URL(filePath: file.path))
      let frames = try stride(from: 0, to: max(1, contents.count), by: Self.pieceSize).map { offset in
        let request = HostRequest.file(path: file.path, offset: offset, isExecutable: access(file.path, X_OK) == 0)
        return Data(try HostFrame.encode(request, Array(contents.dropFirst(offset).prefix(Self.pieceSize))))
      }
      return (file, frames)
    }
  }

  /// A site with a privacy limit sends only code. Not even `launch.files` adds to that, since a partner may have
  /// written the topology.
  private static func rejectData(among files: [PythonNeeds.File]) throws {
    let others = files.filter { !$0.path.hasSuffix(".py") }
    if others.isEmpty { return }
    throw Failure(
      description: "this site's ledger has a limit, so hosts get only Python files. Put the following ones on the "
        + "hosts that may have them, name their directory in data.path, and set launch.files to []:\n"
        + table(of: others, atMost: 10))
  }

  /// The size of the files.
  var bytes: Int { files.reduce(0) { $0 + $1.file.bytes } }

  /// The requests that tell `host` what to run.
  ///
  /// - Parameter withPreflight: whether they include the files and a preflight.
  func requests(for host: RemoteHost, of record: LaunchRecord, withPreflight: Bool) throws -> [Data] {
    let relocate = { (path: String) in isCopied ? HostPaths.programFiles + path : path }
    var moved = topology.movingCode(relocate)
    if var model = moved.model.python, let directory = topology.dataInProgramDirectory {
      model.dataPath = relocate(directory)
      moved.model = model
    }
    let search = needs.map {
      PythonSearch(
        modules: $0.modules, laterModules: $0.laterModules, named: topology.launch.python(on: host.name),
        ofLauncher: $0.python)
    }
    let order = HostOrder(
      launchedAt: record.launchedAt, previousLaunch: record.previousLaunch, nodeNames: host.nodes.map(\.description),
      policy: policy,
      isDetached: record.isDetached, workingDirectory: relocate(FileManager.default.currentDirectoryPath),
      environment: environment, python: topology.code(of: host.nodes).isEmpty ? nil : search)
    let first = Data(try HostFrame.encode(HostRequest.order(order), Array(moved.yaml.utf8)))
    guard withPreflight else { return [first] }
    let hasOwnData = host.nodes.allSatisfy { topology.nodes[$0]?.dataPath != nil }
    return try [first] + files.filter { !$0.file.isData || !hasOwnData }.flatMap(\.frames)
      + [Data(HostFrame.encode(HostRequest.preflight))]
  }

  /// What the hosts get, for the user; nil if they get neither files nor variables.
  ///
  /// - Parameter maxCount: how many files to list.
  package func text(listing maxCount: Int) -> String? {
    let list =
      "the hosts get \(files.count) file\(files.count == 1 ? "" : "s") (\(size(bytes))):\n"
      + Self.table(of: files.map(\.file), atMost: maxCount)
    let variables = "the hosts get the values of \(environment.keys.sorted().joined(separator: ", "))"
    let parts = (files.isEmpty ? [] : [list]) + (environment.isEmpty ? [] : [variables])
    return parts.isEmpty ? nil : parts.joined(separator: "\n")
  }

  private static func table(of files: [PythonNeeds.File], atMost maxCount: Int) -> String {
    let rows = files.prefix(maxCount).map { file in
      let text = size(file.bytes)
      return String(repeating: " ", count: max(0, 10 - text.count))
        + "\(text)  \(RunDirectory.shown(file.path).harmless)"
        + (file.isData ? " (data)" : "")
    }
    let rest = files.count > maxCount ? ["  and \(files.count - maxCount) more"] : []
    return (rows + rest).joined(separator: "\n")
  }
}

private func size(_ bytes: Int) -> String { byteSize(Double(bytes)) }

extension Topology {
  /// The data directory if it is that of the program, as it is by default. Any other is each host's own.
  fileprivate var dataInProgramDirectory: String? {
    guard let model = model.python else { return nil }
    return model.sources.map(parentDirectory).first { $0 == model.dataPath }
  }
}
