import ByzText
import Foundation

/// Creates the directory at the absolute `path`, and its parents. Returns the reason on failure.
package func makeDirectories(_ path: String) -> String? {
  var made = ""
  // Foundation's error would lack the reason.
  for part in path.pathNames {
    made += "/\(part)"
    guard mkdir(made, 0o777) == 0 || errno == EEXIST else { return String(cString: strerror(errno)) }
  }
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
    throw WriteFailure(path: NSTemporaryDirectory(), reason: ReadFailure(errno).description)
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
  package let isDiskFull: Bool

  package init(path: String, reason: String, isDiskFull: Bool = false) {
    self.path = path
    self.reason = reason
    self.isDiskFull = isDiskFull
  }

  package var description: String { "cannot write \(path): \(reason)" }
}

extension FileHandle {
  package func wholeText() throws -> String {
    try seek(toOffset: 0)
    return String(decoding: try readToEnd() ?? Data(), as: UTF8.self)
  }

  /// Keeps the contents of the file, which is created if it is missing.
  package static func updating(_ path: String) throws(WriteFailure) -> FileHandle {
    FileHandle(fileDescriptor: try openOrCreate(at: path, mode: 0o666), closeOnDealloc: true)
  }

  /// Several processes may append to the file, which is created if it is missing.
  package static func appending(to path: String) throws(WriteFailure) -> FileHandle {
    FileHandle(fileDescriptor: try openOrCreate(at: path, O_APPEND, mode: 0o666), closeOnDealloc: true)
  }
}

/// Opens the file at `path` for reading and writing, and creates it if it is missing.
///
/// - Throws: also for links, pipes and devices: an untrusted run directory must not lead to files outside it.
func openOrCreate(at path: String, _ flags: Int32 = 0, mode: mode_t) throws(WriteFailure) -> Int32 {
  let descriptor = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | flags, mode)
  guard descriptor >= 0 else { throw WriteFailure(path: path, reason: ReadFailure(errno).description) }
  guard isFile(descriptor) else {
    close(descriptor)
    throw WriteFailure(path: path, reason: "it is not a file")
  }
  return descriptor
}

func isFile(_ descriptor: Int32) -> Bool {
  var status = stat()
  return fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
}

/// Atomically replaces the file at `path` with `data`.
package func replaceFile(at path: String, with data: Data) throws {
  try data.withUnsafeBytes { try replaceFile(at: path, with: [$0]) }
}

/// Atomically replaces the file at `path` with the concatenated `pieces`. Durable on return.
package func replaceFile(at path: String, with pieces: [UnsafeRawBufferPointer]) throws(WriteFailure) {
  func check(_ isDone: Bool, _ cleanUp: () -> Void = {}) throws(WriteFailure) {
    guard !isDone else { return }
    let code = errno
    cleanUp()
    throw WriteFailure(
      path: path, reason: String(cString: strerror(code)), isDiskFull: code == ENOSPC || code == EDQUOT)
  }
  // The temporary file has a fixed name. It replaces what a killed process has left, and pipes and links in an
  // untrusted directory.
  let new = path + ".new"
  unlink(new)
  let file = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o666)
  try check(file >= 0)
  let isWritten = pieces.allSatisfy { writeAll($0, to: file) } && fsync(file) == 0
  try check(isWritten) {
    close(file)
    unlink(new)
  }
  close(file)
  try check(rename(new, path) == 0) { unlink(new) }
  // The renaming is durable once the directory is synced.
  let directory = open(URL(filePath: path).deletingLastPathComponent().path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
  guard directory >= 0 else { return }
  fsync(directory)
  close(directory)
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

  package static func write(_ value: some Encodable, to path: String) throws {
    try replaceFile(at: path, with: text(of: value))
  }
}
