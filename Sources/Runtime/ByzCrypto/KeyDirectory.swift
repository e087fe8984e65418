import ByzSystem
import ByzText
import Glibc

/// A directory of nodes' secret keys: `server-0.secret` and so on, each readable only by its owner.
package struct KeyDirectory: Sendable {
  package let path: String

  package init(path: String) { self.path = path }

  /// The file for the secret key of the node `name`.
  package func file(of name: String) -> String { "\(path)/\(name).secret" }

  /// Whether the file for the secret key of the node `name` exists, even if invalid.
  package func holdsSecretKey(of name: String) -> Bool {
    var status = stat()
    return lstat(file(of: name), &status) == 0 || ![.noSuchFileOrDirectory, .notDirectory].contains(Errno.last)
  }

  private static let maxFileBytes = 4096

  /// A line in the file of a site's key. It stays with the key if that is copied to a service or a cluster.
  private static let siteMark = "only for the terms in terms.txt"
  /// A line in the file of a key whose signing records exist. Without them, they are lost.
  private static let recordsMark = "only with its signing records"

  /// Whether the secret key of the node `name` may only be used for terms that its site has accepted.
  package func isMarkedForSite(_ name: String) -> Bool { (try? lines(of: name))?.contains(Self.siteMark) == true }

  package func markForSite(_ name: String) throws(KeyFailure) {
    if isMarkedForSite(name) { return }
    let file = file(of: name)
    let text = try (lines(of: name) + [Self.siteMark]).map { "\($0)\n" }.joined()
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
    let lines = try lines(of: name).filter { ![Self.siteMark, Self.recordsMark].contains($0) }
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

  /// Creates a secret key for the node `name`, its signing records, and the directory if necessary.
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
    try makeSigningRecords(of: name)
    try write("\(key.text)\n\(Self.recordsMark)\n", toNewFile: file)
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

// MARK: - Signing records

/// The directory of a node's signing records is made with its key, and lists the runs in which the key was used. So a
/// node can tell a lost record from a new run: it is new only if the list exists, and lacks the run.
extension KeyDirectory {
  private static let runsHeading = "byzsgd runs 1\n"

  /// The directory in which the node `name` records, for each run, up to which step it has signed vectors.
  package func signingRecords(of name: String) -> String { "\(path)/\(name).signed" }

  private func runsFile(of name: String) -> String { "\(signingRecords(of: name))/runs" }

  /// False for the key of an earlier release, until `markRecords` has changed it.
  package func hasMarkOfRecords(_ name: String) -> Bool { (try? lines(of: name))?.contains(Self.recordsMark) == true }

  /// Notes in the key's file that its signing records exist. A read-only key stays as it is.
  package func markRecords(of name: String) {
    try? OwnedDescriptor(file(of: name), .writeOnly, options: .append).write(contentsOf: "\n\(Self.recordsMark)\n".utf8)
  }

  /// Makes an empty list of runs, unless there is a list.
  package func makeSigningRecords(of name: String) throws(KeyFailure) {
    let directory = signingRecords(of: name)
    guard mkdir(directory, 0o700) == 0 || Errno.last == .fileExists else { throw failure(making: directory) }
    if access(runsFile(of: name), F_OK) != 0 { try write(Self.runsHeading, toNewFile: runsFile(of: name)) }
  }

  /// Whether the key of the node `name` was certainly not used in the run with this digest.
  package func isNew(_ name: String, in run: String) -> Bool {
    guard let data = try? readNamedFile(runsFile(of: name), atMost: 1 << 26) else { return false }
    let text = String(decoding: data, as: UTF8.self)
    return text.hasPrefix(Self.runsHeading) && !text.contains(run)
  }

  /// Ends `isNew`. The list is on the disk when this returns.
  package func noteUse(of name: String, in run: String) throws {
    let file = try OwnedDescriptor.appending(to: runsFile(of: name))
    try file.write(contentsOf: "\(run)\n".utf8)
    try Errno.check(fsync(file.rawValue))
  }
}

/// Why a key cannot be read or created, and what to do.
package struct KeyFailure: Error, CustomStringConvertible, Equatable {
  package let description: String
}
