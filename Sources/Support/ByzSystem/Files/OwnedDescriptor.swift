// ByzSystem wraps what ByzSGD needs of Linux: files, processes, the terminal, a monotonic clock, and a small HTTP
// server. It does not depend on the protocol. `OwnedDescriptor` is an open file or socket, `ChildProcess` starts and
// watches a process, `Display` shows progress, and `WebServer` serves read-only pages. `Failure` is an error with a
// message for the user, and `ExitStatus` lists how a command can end.
//
// A descriptor is closed with the last reference to its owner. `replaceFile` is atomic, so a reader sees either the old
// file or the new one. Files that an attacker may have written are read through `UntrustedDirectory` and
// `UntrustedFile`, which follow no links, do not block on pipes, and limit each read.

import Glibc
@_exported import SystemPackage

/// An open file, directory, pipe or socket, which is closed with the last reference to it.
///
/// swift-system's `FileDescriptor` is only a number, and leaves the closing to its user. Child processes do not inherit
/// the descriptors that this type opens.
package final class OwnedDescriptor: Sendable {
  /// Valid while this object lives.
  package let borrowed: FileDescriptor
  package var rawValue: Int32 { borrowed.rawValue }

  package init(_ descriptor: FileDescriptor) { borrowed = descriptor }

  /// Takes the result of a system call that returns a new descriptor, or throws its error.
  package convenience init(result: @autoclosure () -> Int32) throws(Errno) {
    self.init(FileDescriptor(rawValue: try Errno.check(result())))
  }

  /// Opens `path`, relative to `directory` if there is one. swift-system has no `openat`, which untrusted paths need.
  ///
  /// - Parameter permissions: those of a new file, before the umask.
  package convenience init(
    _ path: String, _ mode: FileDescriptor.AccessMode = .readOnly, options: FileDescriptor.OpenOptions = [],
    permissions: mode_t = 0o666, in directory: OwnedDescriptor? = nil
  ) throws(Errno) {
    let flags = mode.rawValue | options.union(.closeOnExec).rawValue
    try self.init(result: openat(directory?.rawValue ?? AT_FDCWD, path, flags, permissions))
  }

  deinit { try? borrowed.close() }

  package static func pipe() throws(Errno) -> (readEnd: OwnedDescriptor, writeEnd: OwnedDescriptor) {
    let ends = try FileDescriptor.pipe(options: .closeOnExec)
    return (OwnedDescriptor(ends.readEnd), OwnedDescriptor(ends.writeEnd))
  }

  /// Both ends of a local stream.
  package static func socketPair() throws(Errno) -> (OwnedDescriptor, OwnedDescriptor) {
    var ends: [Int32] = [0, 0]
    try Errno.check(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends))
    return try (OwnedDescriptor(result: ends[0]), OwnedDescriptor(result: ends[1]))
  }

  /// Writes a file that must not exist yet. Removes it if `write` fails.
  ///
  /// - Parameter isDurable: whether to wait until the file is on the disk.
  package static func create(
    _ path: String, permissions: mode_t = 0o666, isDurable: Bool = true, _ write: (OwnedDescriptor) throws -> Void
  ) throws {
    let file = try OwnedDescriptor(path, .writeOnly, options: [.create, .exclusiveCreate], permissions: permissions)
    do {
      try write(file)
      if isDurable { try Errno.check(fsync(file.rawValue)) }
    } catch {
      unlink(path)
      throw error
    }
  }

  /// The metadata of a regular file; nil for anything else, such as a pipe or a device.
  package var regularFile: Stat? { (try? borrowed.stat()).flatMap { $0.type == .regular ? $0 : nil } }

  package func makeNonblocking() { _ = fcntl(rawValue, F_SETFL, O_NONBLOCK) }

  /// Reads until `buffer` is full or the file ends, and returns the number of bytes.
  ///
  /// - Parameter offset: nil for the current position, which is the only one that a pipe has.
  package func fill(_ buffer: UnsafeMutableRawBufferPointer, from offset: Int? = nil) throws -> Int {
    var done = 0
    while done < buffer.count {
      let rest = UnsafeMutableRawBufferPointer(rebasing: buffer[done...])
      let count =
        try offset.map { try borrowed.read(fromAbsoluteOffset: Int64($0 + done), into: rest) }
        ?? borrowed.read(into: rest)
      if count == 0 { break }
      done += count
    }
    return done
  }

  /// As `fill`, into a new array.
  package func read(upTo maxCount: Int, from offset: Int? = nil) throws -> [UInt8] {
    // With a capacity of 0, the initializer writes to the storage that all empty arrays share, which is a data race.
    guard maxCount > 0 else { return [] }
    return try [UInt8](unsafeUninitializedCapacity: maxCount) { buffer, count in
      count = try fill(UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: maxCount), from: offset)
    }
  }

  /// What has arrived in a nonblocking pipe, which may be nothing; nil once it is closed or broken.
  package func readAvailable(upTo maxCount: Int) -> [UInt8]? {
    do {
      let bytes = try [UInt8](unsafeUninitializedCapacity: maxCount) { $1 = try borrowed.read(into: .init($0)) }
      return bytes.isEmpty ? nil : bytes
    } catch {
      return error as? Errno == .wouldBlock ? [] : nil
    }
  }

  package func write(contentsOf bytes: some Sequence<UInt8>) throws { try borrowed.writeAll(bytes) }

  /// Writes all of `bytes` to a socket. A peer that has closed it causes an error, and no SIGPIPE.
  package func send(_ bytes: ArraySlice<UInt8>) throws(Errno) {
    var rest = bytes
    while !rest.isEmpty {
      let count = try Errno.check(
        rest.withUnsafeBytes { Glibc.send(rawValue, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) })
      rest = rest.dropFirst(count)
    }
  }
}

/// For the system calls that swift-system lacks.
extension Errno {
  /// The error of this thread's last system call.
  package static var last: Errno { Errno(rawValue: errno) }

  /// Makes a system call, and repeats it if a signal has interrupted it. Throws its error if the result is negative.
  @discardableResult package static func check<Result: SignedInteger>(_ call: @autoclosure () -> Result) throws(Errno)
    -> Result
  {
    while true {
      let result = call()
      if result >= 0 { return result }
      if case let error = last, error != .interrupted { throw error }
    }
  }
}
