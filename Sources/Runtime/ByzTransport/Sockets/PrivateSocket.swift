import ByzSystem
import Glibc

/// A socket in the directory that a running launcher has made for its nodes. Links to it need no encryption, since
/// only the kernel carries them, and only the user who has all their keys can enter that directory.
///
/// A topology can name any path, so the path alone does not make a socket private. The directory must also have a
/// launcher's lock, and be where no sandboxed program can make one. A node that is restarted by hand recognizes it,
/// too.
package struct PrivateSocket {
  /// Where the directory can be. /tmp comes first, since systemd removes a user's files from /dev/shm at logout.
  package static let parents = ["/tmp", "/dev/shm"]
  /// How the name of a launcher's directory begins.
  package static let directoryPrefix = "byzsgd-sockets-"

  private let directory: PrivateDirectory
  private let name: String

  /// Nil unless the server of `endpoint` listens at such a socket.
  init?(_ endpoint: Endpoint) {
    let prefixes = Self.parents.map { "ipc://\($0)/\(Self.directoryPrefix)" }
    guard endpoint.bind == nil, let prefix = prefixes.first(where: endpoint.address.hasPrefix) else { return nil }
    // The kernel splits a path at bytes, whereas a slash with a combining mark is another character.
    let names = endpoint.address.utf8.dropFirst(prefix.utf8.count)
      .split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
    guard names.count == 2, let directory = PrivateDirectory("\(prefix.trimmingPrefix("ipc://"))\(names[0])"),
      !directory.lock(LOCK_SH | LOCK_NB), Errno.last == .wouldBlock
    else { return nil }
    self.directory = directory
    name = names[1]
  }

  /// The address to connect to, by way of the open directory. Once a launcher has removed that, another user could make
  /// one with the same path, and pose as the server.
  var address: String { "ipc:///proc/self/fd/\(directory.descriptor.rawValue)/\(name)" }
}
