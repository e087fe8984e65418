import ByzFields
import ByzProtocol
import ByzPython
import ByzRecord
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

/// What hosts get besides this program and the keys: the topology, the user's Python files with what they import,
/// `launch.files`, and environment variables.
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
  /// - Throws: if a variable is not set, or the files cannot be read or are too large.
  package init(of topology: Topology, over shell: RemoteShell.Kind, policy: StartPolicy) throws {
    self.topology = topology
    self.policy = policy
    isCopied = shell == .ssh
    let settings = topology.launch
    environment = ProcessInfo.processInfo.environment.filter { settings.environment.contains($0.key) }
    if let unset = settings.environment.first(where: { ProcessInfo.processInfo.environment[$0] == nil }) {
      throw Failure(description: "launch.environment: \(unset) is not set here; export it, or leave it out")
    }
    let sources = topology.code().map(\.source)
    let patterns = isCopied ? topology.listedFiles : []
    needs = try sources.isEmpty ? nil : PythonNeeds(of: sources, patterns: patterns)
    if isCopied, let needs { try Self.checkSending(needs, of: topology) }
    let sent = isCopied ? needs?.files ?? [] : []
    let bytes = sent.reduce(0) { $0 + $1.bytes }
    guard bytes <= settings.maxMegabytes * 1_000_000 else {
      throw Failure(
        description:
          "the program's files have \(size(bytes)), more than launch.max_megabytes (\(settings.maxMegabytes)); raise "
          + "that, or put data on the hosts and name their directory in data.path instead of launch.files. The "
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

  /// - Throws: if a pattern of `launch.files` matches nothing, or if a file must not leave this site.
  static func checkSending(_ needs: PythonNeeds, of topology: Topology) throws(Failure) {
    if let pattern = needs.unmatched.first {
      throw Failure(
        description:
          "\(topology.field(listing: pattern)): '\(pattern)' matches no file in the program's directory; hidden files, "
          + "secret keys, run directories, Python environments and links that lead out of it are never sent")
    }
    func isModule(_ name: String) -> Bool { [".py", ".pyc", ".so"].contains(where: name.hasSuffix) }
    // Otherwise a partner's archive could pass the site's data off as a module.
    for file in needs.files where isModule(file.path) {
      let target = URL(filePath: file.path).resolvingSymlinksInPath().lastPathComponent
      if isModule(target) || target.contains(".so.") { continue }
      throw Failure(
        description: "\(RunDirectory.shown(file.path).sanitized) is a link to \(target.sanitized), which is not a "
          + "module; remove the link, or replace it by a copy if all hosts may read that file")
    }
    // A site with a privacy limit sends only code. Not even `launch.files` adds to that, since a partner may have
    // written the topology.
    let others = needs.files.filter { !$0.path.hasSuffix(".py") }
    guard !others.isEmpty, Ledger.isCurrentLimited else { return }
    throw Failure(
      description: "this site's ledger has a limit, so hosts get only Python files. Put the following ones on the "
        + "hosts that may have them, name their directory in data.path, and remove them from launch.files:\n"
        + table(of: others, atMost: 10))
  }

  /// The size of the files.
  var bytes: Int { files.reduce(0) { $0 + $1.file.bytes } }

  /// The requests that tell `host` what to run.
  ///
  /// - Parameter withPreflight: whether they include the files and a preflight.
  func requests(for host: RemoteHost, of record: LaunchRecord, withPreflight: Bool) throws -> [Data] {
    let relocate = { (path: String) in isCopied ? HostPaths.programFiles + path : path }
    var moved = topology.movingCode { relocate($0.path) }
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
    return try [first] + files.flatMap(\.frames) + [Data(HostFrame.encode(HostRequest.preflight))]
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
    let rows = files.prefix(maxCount).map { [size($0.bytes), RunDirectory.shown($0.path).sanitized] }
    let table = TextTable(rows) { $0 == 0 ? .right : .left }
    let rest = files.count > maxCount ? ["  and \(files.count - maxCount) more"] : []
    return (table.lines + rest).joined(separator: "\n")
  }
}

private func size(_ bytes: Int) -> String { byteSize(Double(bytes)) }

extension Upload {
  /// What to do if a host's `errors` name files that are in the program's directory here, but are not sent over ssh;
  /// nil if they name none.
  ///
  /// A hostile host can name any file. So only the user can add one, and the advice says to think first.
  static func adviceOnUnsentFiles(namedIn errors: [String], of topology: Topology) -> String? {
    let sources = topology.code().map(\.source)
    if sources.isEmpty || errors.isEmpty { return nil }
    let data = [topology.model.python?.dataPath] + topology.nodes.values.map(\.dataPath)
    // The errors are shown in any case, also where no Python can be started.
    let names = try? PythonNeeds.unsentFiles(
      namedIn: errors, of: sources,
      patterns: topology.listedFiles, data: data.compactMap(\.self))
    guard let names, !names.isEmpty else { return nil }
    return "named in a host's error, but not sent: \(names.joined(separator: ", ").sanitized); add to launch.files "
      + "what all hosts need and may read. Put private data on their own hosts, and name their directory in data.path"
  }
}

extension Topology {
  /// The data directory if it is that of the program, as it is by default. Any other is each host's own.
  fileprivate var dataInProgramDirectory: String? {
    guard let model = model.python else { return nil }
    return model.source.directory == model.dataPath ? model.dataPath : nil
  }
}
