import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Foundation

/// A directory for the sockets of a local run that only this user can open. Each is a `PrivateSocket`.
///
/// It is not in the run directory, because a socket's path has at most 107 bytes.
package final class SocketDirectory {
  package let path: String
  /// Locked until the launcher ends. Launchers in other containers see the lock, too.
  private let directory: PrivateDirectory

  private static let parents = PrivateSocket.parents
  private static let prefix = PrivateSocket.directoryPrefix

  package init() throws {
    for parent in Self.parents { Self.removeOrphans(in: parent) }
    (path, directory) = try Self.makeLockedDirectory()
  }

  private static func makeLockedDirectory() throws -> (String, PrivateDirectory) {
    for parent in parents {
      var template = Array("\(parent)/\(prefix)\(getpid())-XXXXXX".utf8CString)
      guard mkdtemp(&template) != nil else { continue }
      let path = String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
      if let directory = PrivateDirectory(path), directory.lock(LOCK_EX) { return (path, directory) }
      rmdir(path)
    }
    throw Failure(description: "cannot make a directory for sockets in /tmp or /dev/shm: \(Errno.last)")
  }

  /// New addresses for servers without one, or with one in the directory of a previous launcher.
  func addresses(for topology: Topology) -> [NodeID: String] {
    let unplaced = topology.quorums.serverIDs.filter { server in
      guard let address = topology.nodes[server]?.address else { return true }
      return Self.parents.contains { address.hasPrefix("ipc://\($0)/\(Self.prefix)") }
    }
    return Dictionary(uniqueKeysWithValues: unplaced.map { ($0, "ipc://\(path)/\($0)") })
  }

  package func remove() { Self.remove(directory, at: path) }

  private static func removeOrphans(in parent: String) {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? []
    for path in names.filter({ $0.hasPrefix(prefix) }).map({ "\(parent)/\($0)" }) {
      guard let directory = PrivateDirectory(path) else { continue }
      // An empty directory may belong to a launcher that has not locked it yet.
      let isOrphan = directory.lock(LOCK_EX | LOCK_NB) && !UntrustedDirectory.names(in: directory.descriptor).isEmpty
      if isOrphan { remove(directory, at: path) }
    }
  }

  /// The directory stays if it contains anything but sockets.
  private static func remove(_ directory: PrivateDirectory, at path: String) {
    for name in UntrustedDirectory.names(in: directory.descriptor) {
      var status = stat()
      fstatat(directory.descriptor.rawValue, name, &status, AT_SYMLINK_NOFOLLOW)
      if status.st_mode & S_IFMT == S_IFSOCK { unlinkat(directory.descriptor.rawValue, name, 0) }
    }
    rmdir(path)
  }
}
