import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import Foundation

/// Keeps what a proposed program reads apart from a site's keys, runs and other files. If it came in loose files, a
/// partner has written the paths in its topology, and may have sent links.
struct SiteDirectories {
  let keys: [String]
  var run: String?
  /// The directory of the program.
  var program: String?
  /// The data directories and the initial model that the user has chosen or accepted. They need no grant.
  var chosen: [String] = []

  /// Directories of which the program may read nothing.
  private var closed: [String] { (keys + [run, stateDirectory].compactMap(\.self)).map(RunDirectory.absolute) }

  /// Directories that the program must not see as a whole. The one above the program has the topology.
  var secrets: [String] { closed + [homeDirectory] + [program.map(parentDirectory)].compactMap(\.self) }

  /// All paths that the program may read: `data`, the initial model, and `granted`.
  ///
  /// - Throws: if one of them is missing, needs a grant, or contains something secret.
  func inputs(data: [String], of topology: Topology, granted: [String]) throws -> [String] {
    for path in data {
      try require(
        program.map(realPath).map { realPath(path).isWithin($0) || $0.isWithin(realPath(path)) } != true,
        "data.path is missing, or \(path) overlaps the program. With a sandbox, or near a site's keys, the data need "
          + "a directory of their own, such as data. Name it in data.path, or without a topology with --data")
      guard isDirectory(path) else {
        throw UsageFailure(description: "data: there is no directory \(path)", nodeStatus: ExitStatus.temporary)
      }
    }
    let proposed = data + [topology.initialModel].compactMap(\.self).filter { access($0, F_OK) == 0 }
    for path in proposed.map(realPath) where !isBesideProgram(path) && !chosen.map(realPath).contains(path) {
      try require(
        granted.contains { path.isWithin(realPath($0)) },
        "the topology lets the program read \(path), which is not among its own files. If you want that, add "
          + "--allow-path \(path.shellQuoted)")
    }
    let inputs = Set(proposed + granted.filter { access($0, F_OK) == 0 }).sorted()
    try check(inputs)
    return inputs
  }

  /// Nothing counts if the proposal lies directly in the home directory, where it could name any of the user's files.
  private func isBesideProgram(_ path: String) -> Bool {
    guard let root = program.map({ realPath(parentDirectory(of: $0)) }) else { return false }
    return path.isBeneath(root) && !realPath(homeDirectory).isWithin(root) && !path.dropFirst(root.count).contains("/.")
  }

  /// - Throws: if the program must not read one of `paths`, even with a grant.
  func check(_ paths: [String]) throws {
    for path in paths.map(realPath) {
      let contained = secrets.map(realPath).first { $0.isWithin(path) }
      // An exported model may lie in its run directory.
      let containing = closed.map(realPath).first { path.isWithin($0) && path.fileExtension != "safetensors" }
      if let secret = try contained ?? containing ?? Self.firstSecret(in: path) {
        throw UsageFailure(
          description: "the program must not read \(path), since it would reach \(secret). Name a directory without "
            + "keys, runs, sockets, pipes or your home directory")
      }
      if let parent = PrivateSocket.parents.first(where: { realPath($0).isWithin(path) }) {
        throw UsageFailure(
          description: "the program must not read \(path), since other runs may put their sockets into \(parent). "
            + "Name a subdirectory")
      }
    }
  }

  /// A secret key, the directory of a node, or a socket or pipe, which works even in a read-only mount.
  private static func firstSecret(in path: String) throws -> String? {
    let ofNode = #".*/\(nodes/\(server\|worker\)-[0-9]+\(/.*\)?\|\(server\|worker\)-[0-9]+\.\(secret\|signed\)\)"#
    let command = ["find", path, "(", "-type", "s,p", "-o", "-regex", ofNode, ")", "-print", "-quit"]
    return try ChildProcess.run(command).output.split(separator: "\n").first.map(String.init)
  }
}
