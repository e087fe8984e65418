import ByzSystem
import ByzText
import Glibc

/// A directory of nodes' secret keys: `server-0.secret` and so on, each readable only by its owner.
package struct KeyDirectory: Sendable {
  package let path: String

  package init(path: String) { self.path = path }

  /// The file for the secret key of the node `name`.
  package func file(of name: String) -> String { "\(path)/\(name).secret" }

  /// The directory in which the node `name` records, for each run, up to which step it has signed vectors.
  package func signingRecords(of name: String) -> String { "\(path)/\(name).signed" }

  /// Whether the file for the secret key of the node `name` exists, even if invalid.
  package func holdsSecretKey(of name: String) -> Bool {
    var status = stat()
    return lstat(file(of: name), &status) == 0 || ![.noSuchFileOrDirectory, .notDirectory].contains(Errno.last)
  }

  private static let maxFileBytes = 4096

  /// The second line in the file of a site's key. It stays with the key if that is copied to a service or a cluster.
  private static let siteMark = "only for the terms in terms.txt"

  /// Whether the secret key of the node `name` may only be used for terms that its site has accepted.
  package func isMarkedForSite(_ name: String) -> Bool { (try? lines(of: name))?.last == Self.siteMark }

  package func markForSite(_ name: String) throws(KeyFailure) {
    if isMarkedForSite(name) { return }
    let file = file(of: name)
    let text = "\(try secretKey(of: name).text)\n\(Self.siteMark)\n"
    let new = "\(file).new"
    unlink(new)
    try write(text, toNewFile: new)
    guard rename(new, file) == 0 else { throw failure(making: file) }
  }

  /// The secret key of the node `name`.
  ///
  /// - Throws: `KeyFailure` if there is no valid key, or other users can read it.
  package func secretKey(of name: String) throws(KeyFailure) -> SecretKey {
    let path = file(of: name)
    var lines = try lines(of: name)
    if lines.last == Self.siteMark { lines.removeLast() }
    guard lines.count == 1, let key = SecretKey(lines[0]) else {
      throw KeyFailure(
        description: "\(path) contains no secret key: expected one line that begins with \(SecretKey.prefix)")
    }
    return key
  }

  private func lines(of name: String) throws(KeyFailure) -> [String] {
    let path = file(of: name)
    let descriptor: OwnedDescriptor
    do { descriptor = try OwnedDescriptor(path, options: .nonBlocking) } catch {
      let hint = "; name its directory with --keys, or make it with \(executableName) keys or accept"
      throw KeyFailure(
        description: "cannot read the secret key \(path): \(error)\(error == .noSuchFileOrDirectory ? hint : "")")
    }
    guard let status = descriptor.regularFile?.rawValue else {
      throw KeyFailure(description: "the secret key \(path) is not a file")
    }
    // A Secret of Kubernetes is mounted read-only, belongs to root, and reaches the pod's user through its group.
    var system = statvfs()
    let isMounted =
      status.st_uid != geteuid() && fstatvfs(descriptor.rawValue, &system) == 0 && system.f_flag & UInt(ST_RDONLY) != 0
    guard status.st_mode & (isMounted ? 0o007 : 0o077) == 0 else {
      throw KeyFailure(
        description: "other users can read the secret key \(path): run chmod 600, or better, make a new key")
    }
    let text = String(decoding: (try? descriptor.read(upTo: Self.maxFileBytes)) ?? [], as: UTF8.self)
    return text.wordsByLine.filter { !$0.isEmpty }.map { $0.joined(separator: " ") }
  }

  /// Creates a secret key for the node `name`, and the directory if necessary.
  ///
  /// - Throws: `KeyFailure` if the file exists, which is never overwritten, or cannot be written.
  package func makeSecretKey(of name: String) throws(KeyFailure) -> SecretKey {
    let key = SecretKey()
    try write(key, of: name)
    return key
  }

  package func write(_ key: SecretKey, of name: String) throws(KeyFailure) {
    guard mkdir(path, 0o700) == 0 || Errno.last == .fileExists else { throw failure(making: path) }
    let file = file(of: name)
    var status = stat()
    guard lstat(file, &status) != 0 else {
      throw KeyFailure(
        description: "\(file) exists and is not overwritten: move it away to make a new key for \(name)")
    }
    try write("\(key.text)\n", toNewFile: file)
  }

  private func write(_ contents: String, toNewFile file: String) throws(KeyFailure) {
    do { try OwnedDescriptor.create(file, permissions: 0o600) { try $0.write(contentsOf: contents.utf8) } } catch {
      throw failure(making: file, error)
    }
  }

  private func failure(making path: String, _ error: any Error = Errno.last) -> KeyFailure {
    KeyFailure(description: "cannot create \(path): \(error)")
  }
}

/// Why a key cannot be read or created, and what to do.
package struct KeyFailure: Error, CustomStringConvertible, Equatable {
  package let description: String
}
