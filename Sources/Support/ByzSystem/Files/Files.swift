import ByzText
import Foundation

/// Creates the directory at the absolute `path`, and its parents. Returns the reason on failure.
package func makeDirectories(_ path: String) -> String? {
  var made = ""
  // Foundation's error would lack the reason.
  for part in path.pathNames {
    made += "/\(part)"
    guard mkdir(made, 0o777) == 0 || Errno.last == .fileExists else { return Errno.last.description }
  }
  return nil
}

/// As `makeDirectories`, and closes the last one to other users, also if it exists.
package func makePrivateDirectory(_ path: String) -> String? {
  if let reason = makeDirectories(parentDirectory(of: path)) { return reason }
  guard mkdir(path, 0o700) == 0 || Errno.last == .fileExists else { return Errno.last.description }
  var status = stat()
  // A sticky directory, such as /tmp, belongs to all users. A volume may have another owner, who decides.
  if stat(path, &status) == 0, status.st_mode & S_ISVTX == 0 { chmod("\(path)/.", 0o700) }
  return nil
}

/// Whether `path` is a directory, or a link to one.
package func isDirectory(_ path: String) -> Bool { access("\(path)/.", F_OK) == 0 }

package func isLink(_ path: String) -> Bool {
  (try? FileManager.default.destinationOfSymbolicLink(atPath: path)) != nil
}

/// The absolute `path` without links, as far as it exists.
package func realPath(_ path: String) -> String {
  guard let resolved = realpath(path, nil) else {
    return path.pathNames.last.map { absolutePath($0, in: realPath(parentDirectory(of: path))) } ?? path
  }
  defer { free(resolved) }
  return String(cString: resolved)
}

/// Makes a directory that only this user can open. It is removed when this process ends, even if that is killed.
package func makeTemporaryDirectory() throws -> String {
  var template = Array("\(NSTemporaryDirectory())byzsgd-XXXXXX".utf8CString)
  guard mkdtemp(&template) != nil else {
    throw WriteFailure(path: NSTemporaryDirectory(), Errno.last)
  }
  let path = realPath(String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self))
  _ = try ChildProcess.startReader(["/bin/sh", "-c", #"read _; rm -rf "$0""#, path])
  // systemd-tmpfiles deletes old files, unless their directory is locked.
  flock(open(path, O_RDONLY | O_CLOEXEC), LOCK_SH)
  return path
}

package var homeDirectory: String { ProcessInfo.processInfo.environment["HOME"] ?? NSHomeDirectory() }

/// The directory for what this account must remember beyond a run, such as its privacy ledgers.
package var stateDirectory: String {
  let state = ProcessInfo.processInfo.environment["XDG_STATE_HOME"].flatMap { $0.isAbsolutePath ? $0 : nil }
  return "\(state ?? "\(homeDirectory)/.local/state")/byzsgd"
}

package struct WriteFailure: NodeError, CustomStringConvertible {
  package var nodeStatus: Int32 { ExitStatus.temporary }
  package let path: String
  package let reason: String
  /// Whether the disk or the quota of the user is full.
  package private(set) var isDiskFull = false

  package init(path: String, reason: String) {
    self.path = path
    self.reason = reason
  }

  /// - Parameter error: that of a system call.
  package init(path: String, _ error: any Error) {
    self.init(path: path, reason: ReadFailure(error).description)
    isDiskFull = [.noSpace, .diskQuotaExceeded].contains(error as? Errno)
  }

  package var description: String { "cannot write \(path): \(reason)" }
}

extension OwnedDescriptor {
  package func wholeText() throws -> String {
    String(decoding: try read(upTo: Int(borrowed.stat().size), from: 0), as: UTF8.self)
  }

  /// Opens the file at `path` for reading and writing, and creates it if it is missing.
  ///
  /// - Throws: also for links, pipes and devices: an untrusted run directory must not lead to files outside it.
  package static func updating(_ path: String, options: FileDescriptor.OpenOptions = [], permissions: mode_t = 0o666)
    throws(WriteFailure) -> OwnedDescriptor
  {
    do {
      let options = options.union([.create, .noFollow, .nonBlocking])
      let file = try OwnedDescriptor(path, .readWrite, options: options, permissions: permissions)
      if file.regularFile != nil { return file }
    } catch {
      throw WriteFailure(path: path, error)
    }
    throw WriteFailure(path: path, reason: "it is not a file")
  }

  /// As `updating`, but several processes may append to the file.
  package static func appending(to path: String) throws(WriteFailure) -> OwnedDescriptor {
    try updating(path, options: .append)
  }

  /// Keeps it open until this process ends, and with it any lock on the file.
  func keepOpen() { _ = Unmanaged.passRetained(self) }
}

/// Atomically replaces the file at `path` with `data`.
package func replaceFile(at path: String, with data: Data) throws {
  try data.withUnsafeBytes { try replaceFile(at: path, with: [$0]) }
}

/// Atomically replaces the file at `path` with the concatenated `pieces`. Durable on return.
package func replaceFile(at path: String, with pieces: [UnsafeRawBufferPointer]) throws(WriteFailure) {
  // The temporary file has a fixed name. It replaces what a killed process has left, and pipes and links in an
  // untrusted directory.
  let new = path + ".new"
  unlink(new)
  do {
    try OwnedDescriptor.create(new) { file in try pieces.forEach(file.write) }
    try Errno.check(rename(new, path))
  } catch {
    unlink(new)
    throw WriteFailure(path: path, error)
  }
  // The renaming is durable once the directory is synced.
  if let directory = try? OwnedDescriptor("\(path.throughLastSlash).") { fsync(directory.rawValue) }
}

package enum JSON {
  /// Pretty-printed JSON with sorted names in snake case.
  package static func text(of value: some Encodable) throws -> Data {
    let encoder = JSONEncoder()
    encoder.keyEncodingStrategy = .convertToSnakeCase
    encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
    return try encoder.encode(value) + Data("\n".utf8)
  }

  /// The same in a single line, with its line feed.
  package static func line(of value: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.keyEncodingStrategy = .convertToSnakeCase
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return String(decoding: try encoder.encode(value), as: UTF8.self) + "\n"
  }

  package static func value<Value: Decodable>(_ type: Value.Type, in data: Data) throws -> Value {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: data)
  }

  /// The value in a file that this account has written; nil if there is no such file.
  ///
  /// - Throws: if the file cannot be read or decoded. Taking it for absent would lead to its replacement.
  package static func value<Value: Decodable>(_ type: Value.Type, savedAt path: String) throws(Failure) -> Value? {
    guard access(path, F_OK) == 0 else { return nil }
    guard let data = FileManager.default.contents(atPath: path), let saved = try? value(type, in: data) else {
      throw Failure(
        description: "cannot read the record \(path): it is damaged, not readable, or from a later version of byzsgd; "
          + "restore it, or move it away to continue without it")
    }
    return saved
  }

  package static func write(_ value: some Encodable, to path: String) throws {
    try replaceFile(at: path, with: text(of: value))
  }
}
