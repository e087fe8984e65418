import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Foundation

/// A directory for the sockets of a local run that only this user can open.
///
/// It is not in the run directory, because a socket's path has at most 107 bytes.
package final class SocketDirectory {
  package var path: String { sockets.path }
  private let sockets: LockedDirectory
  /// The directory in memory for shared vectors, which change a hundred times a second; nil if there is none.
  private let memory: LockedDirectory?

  /// A directory that is locked until the launcher ends. Launchers in other containers see the lock, too.
  private struct LockedDirectory {
    let path: String
    let directory: PrivateDirectory

    init?(lockedAt path: String) {
      guard let directory = PrivateDirectory(path) else { return nil }
      guard flock(directory.descriptor.rawValue, LOCK_EX) == 0 else {
        rmdir(path)
        return nil
      }
      self.path = path
      self.directory = directory
    }
  }

  /// systemd removes a user's files from /dev/shm at logout (`RemoveIPC`). A run continues without vectors there, but
  /// nodes need the sockets to restart.
  private static let parents = ["/tmp", "/dev/shm"]
  private static let prefix = "byzsgd-sockets-"

  package init() throws {
    for parent in Self.parents { Self.removeOrphans(in: parent) }
    guard let sockets = Self.makeLockedDirectory(in: "/tmp") ?? Self.makeLockedDirectory(in: "/dev/shm") else {
      throw Failure(
        description: "cannot make a directory for sockets in /tmp or /dev/shm: \(Errno.last)")
    }
    self.sockets = sockets
    let vectors = Transport.memoryDirectory(ofSocketsIn: sockets.path)
    memory = vectors != sockets.path && mkdir(vectors, 0o700) == 0 ? LockedDirectory(lockedAt: vectors) : nil
    if vectors == sockets.path || memory != nil { Transport.shareVectors(besideSocketsIn: vectors) }
  }

  private static func makeLockedDirectory(in parent: String) -> LockedDirectory? {
    var template = Array("\(parent)/\(prefix)\(getpid())-XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else { return nil }
    return LockedDirectory(lockedAt: String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self))
  }

  /// New addresses for servers without one, or with one in the directory of a previous launcher.
  func addresses(for topology: Topology) -> [NodeID: String] {
    let unplaced = topology.quorums.serverIDs.filter { server in
      guard let address = topology.nodes[server]?.address else { return true }
      return Self.parents.contains { address.hasPrefix("ipc://\($0)/\(Self.prefix)") }
    }
    return Dictionary(uniqueKeysWithValues: unplaced.map { ($0, "ipc://\(path)/\($0)") })
  }

  package func remove() {
    for locked in [sockets, memory].compactMap(\.self) { Self.remove(locked.directory, at: locked.path) }
  }

  private static func removeOrphans(in parent: String) {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? []
    for path in names.filter({ $0.hasPrefix(prefix) }).map({ "\(parent)/\($0)" }) {
      guard let directory = PrivateDirectory(path) else { continue }
      // An empty directory may belong to a launcher that has not locked it yet.
      let isOrphan =
        flock(directory.descriptor.rawValue, LOCK_EX | LOCK_NB) == 0
        && !UntrustedDirectory.names(in: directory.descriptor).isEmpty
      if isOrphan { remove(directory, at: path) }
    }
  }

  /// The directory stays if it contains anything but sockets and vectors.
  private static func remove(_ directory: PrivateDirectory, at path: String) {
    directory.removeEntries(S_IFSOCK)
    if let vectors = PrivateDirectory(Transport.vectorDirectory, in: directory) {
      vectors.removeEntries(S_IFREG)
      unlinkat(directory.descriptor.rawValue, Transport.vectorDirectory, AT_REMOVEDIR)
    }
    rmdir(path)
  }
}

extension PrivateDirectory {
  fileprivate func removeEntries(_ type: mode_t) {
    for name in UntrustedDirectory.names(in: descriptor) {
      var status = stat()
      guard fstatat(descriptor.rawValue, name, &status, AT_SYMLINK_NOFOLLOW) == 0, status.st_mode & S_IFMT == type
      else {
        continue
      }
      unlinkat(descriptor.rawValue, name, 0)
    }
  }
}
