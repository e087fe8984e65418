import ByzText
import Foundation

/// Opens `path`, which must be beneath `directory`. Links are followed up to `directory`, which the user has named, but
/// not beneath it.
private func openUntrusted(_ path: String, beneath root: String, _ flags: Int32) throws(ReadFailure)
  -> Int32
{
  var names = path.utf8.dropFirst(root.utf8.count).split(separator: UInt8(ascii: "/")).map { String(Substring($0)) }
  guard path.utf8.starts(with: root.utf8), !names.contains("..") else {
    throw ReadFailure("it is not in \(root)")
  }
  let last = names.popLast() ?? "."
  let isDirectory = O_RDONLY | O_DIRECTORY | O_CLOEXEC
  var directory = open(root.isEmpty ? "." : root, isDirectory)
  guard directory >= 0 else { throw ReadFailure(errno) }
  for name in names {
    let next = openat(directory, name, isDirectory | O_NOFOLLOW)
    let reason = errno
    close(directory)
    guard next >= 0 else {
      throw reason == ENOTDIR
        ? ReadFailure("\(name) is a link or not a directory") : ReadFailure(reason)
    }
    directory = next
  }
  defer { close(directory) }
  // Without O_NONBLOCK, opening a pipe waits for a writer.
  let descriptor = openat(directory, last, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
  guard descriptor >= 0 else { throw ReadFailure(errno) }
  return descriptor
}

/// A directory from an untrusted source. Links in it are not followed.
package final class UntrustedDirectory {
  /// For messages.
  package let path: String
  /// The sorted names of its entries, at most `maxNames`. A run has fewer.
  package let names: [String]
  private let descriptor: Int32

  private static let maxNames = 10_000
  private static let flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC

  private init(_ name: String, in parent: UntrustedDirectory?, path: String) throws(ReadFailure) {
    self.path = path
    descriptor = openat(parent?.descriptor ?? AT_FDCWD, name, Self.flags)
    guard descriptor >= 0 else { throw ReadFailure(errno) }
    names = Self.names(in: descriptor)
  }

  /// Opens the directory at `path`. Links above it are followed.
  package convenience init(path: String) throws(ReadFailure) { try self.init(path, in: nil, path: path) }

  deinit { close(descriptor) }

  package func subdirectory(_ name: String) throws(ReadFailure) -> UntrustedDirectory {
    try UntrustedDirectory(name, in: self, path: "\(path)/\(name)")
  }

  package func file(_ name: String) throws(ReadFailure) -> UntrustedFile {
    let file = openat(descriptor, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
    guard file >= 0 else { throw ReadFailure(errno) }
    return try UntrustedFile(owning: file)
  }

  /// The sorted names in the directory at `path`; none if it cannot be read. Links beneath `root` are not followed.
  package static func names(at path: String, beneath root: String) -> [String] {
    guard let descriptor = try? openUntrusted(path, beneath: root, O_RDONLY | O_DIRECTORY) else { return [] }
    defer { close(descriptor) }
    return names(in: descriptor)
  }

  package static func names(in descriptor: Int32) -> [String] {
    // A new descriptor starts at the first entry, and is closed with the stream.
    let own = openat(descriptor, ".", flags)
    guard let stream = fdopendir(own) else {
      if own >= 0 { close(own) }
      return []
    }
    defer { closedir(stream) }
    var names: [String] = []
    // An entry is not copied as a whole: a `dirent` is allocated only as long as its name.
    guard let offset = MemoryLayout<dirent>.offset(of: \.d_name) else { return [] }
    while names.count < maxNames, let entry = readdir(stream) {
      let name = String(cString: UnsafeRawPointer(entry).advanced(by: offset).assumingMemoryBound(to: CChar.self))
      if name != "." && name != ".." { names.append(name) }
    }
    return names.sorted()
  }
}

/// A file from an untrusted source, such as every file of a run directory. Links are not followed, pipes do not
/// block, and every reading has a limit.
package final class UntrustedFile {
  let descriptor: Int32
  /// The length of the file when it was opened, in bytes.
  package let size: Int
  /// Changes whenever a file is replaced or written.
  package let version: Version

  package struct Version: Equatable, CustomStringConvertible {
    let number: UInt
    /// The time of the last change, since 1970.
    package let seconds: Int
    let nanoseconds: Int

    package var description: String { "\(number)-\(seconds)-\(nanoseconds)" }
  }

  /// Takes ownership of `descriptor`, also on failure.
  fileprivate init(owning descriptor: Int32) throws(ReadFailure) {
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
      close(descriptor)
      throw ReadFailure("it is not a file")
    }
    self.descriptor = descriptor
    size = Int(status.st_size)
    version = Version(number: UInt(status.st_ino), seconds: status.st_mtim.tv_sec, nanoseconds: status.st_mtim.tv_nsec)
  }

  /// Opens the file at `path`.
  ///
  /// - Parameter root: a directory above the file. Links are followed up to it, but not beneath it. Default: the
  ///   directory of the file.
  package convenience init(_ path: String, beneath root: String? = nil) throws(ReadFailure) {
    let root = root ?? path.throughLastSlash
    try self.init(owning: openUntrusted(path, beneath: root, O_RDONLY))
  }

  deinit { close(descriptor) }

  package func read(atMost limit: Int) throws(ReadFailure) -> Data {
    guard size <= limit else { throw Self.tooLarge(limit) }
    // A sparse file can be larger than the memory.
    guard size < ProcessInfo.processInfo.physicalMemory else {
      throw ReadFailure("it is larger than the memory of this host")
    }
    return try part(from: 0, atMost: size)
  }

  package func part(from offset: Int, atMost count: Int) throws(ReadFailure) -> Data {
    if count <= 0 { return Data() }
    guard let bytes = malloc(count) else { throw ReadFailure(ENOMEM) }
    var done = 0
    while done < count {
      let length = pread(descriptor, bytes + done, count - done, off_t(offset + done))
      if length < 0 && errno == EINTR { continue }
      guard length >= 0 else {
        let reason = errno
        free(bytes)
        throw ReadFailure(reason)
      }
      if length == 0 { break }
      done += length
    }
    return Data(bytesNoCopy: bytes, count: done, deallocator: .free)
  }

  /// Maps the whole file, so that its pages are read when they are needed; nil if that fails.
  ///
  /// Only for a file that no other party can write: reading a mapping of a truncated file ends the process.
  package func mapped() -> Mapping? {
    guard let base = mmap(nil, size, PROT_READ, MAP_SHARED, descriptor, 0), base != MAP_FAILED else { return nil }
    return Mapping(bytes: UnsafeRawBufferPointer(start: base, count: size))
  }

  package final class Mapping {
    package let bytes: UnsafeRawBufferPointer

    fileprivate init(bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    deinit { munmap(UnsafeMutableRawPointer(mutating: bytes.baseAddress), bytes.count) }
  }

  package func copy(atMost limit: Int, to path: String) throws(ReadFailure) {
    guard size <= limit else { throw Self.tooLarge(limit) }
    try copy(first: limit, to: path)
  }

  /// Copies at most `limit` bytes into a new file.
  package func copy(first limit: Int, to path: String) throws(ReadFailure) {
    let copy = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0o644)
    guard copy >= 0 else { throw ReadFailure("cannot write \(path): \(String(cString: strerror(errno)))") }
    defer { close(copy) }
    do throws(ReadFailure) {
      var offset = 0
      while case let part = try self.part(from: offset, atMost: min(1 << 18, limit - offset)), !part.isEmpty {
        guard part.withUnsafeBytes({ writeAll($0, to: copy) }) else {
          throw ReadFailure("cannot write \(path): \(String(cString: strerror(errno)))")
        }
        offset += part.count
      }
    } catch {
      unlink(path)
      throw error
    }
  }

  package static func tooLarge(_ limit: Int) -> ReadFailure {
    ReadFailure("it is larger than the limit of \(limit) bytes")
  }
}

package struct ReadFailure: Error, CustomStringConvertible {
  package let description: String
  package var isMissing = false

  package init(_ description: String) { self.description = description }

  package init(_ code: Int32) {
    description =
      switch code {
      case ELOOP: "it is a link"
      // Also for a link to a directory, because of O_DIRECTORY.
      case ENOTDIR: "it is not a directory"
      default: String(cString: strerror(code))
      }
    isMissing = code == ENOENT
  }
}

/// Reads a file that the user has named, which may be a link or a pipe. A pipe without a writer is empty.
package func readNamedFile(_ path: String, atMost limit: Int) throws(ReadFailure) -> Data {
  let descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
  guard descriptor >= 0 else { throw ReadFailure(errno) }
  defer { close(descriptor) }
  var bytes = [UInt8](repeating: 0, count: limit + 1)
  var done = 0
  while done < bytes.count {
    let count = bytes.withUnsafeMutableBytes { read(descriptor, $0.baseAddress.map { $0 + done }, $0.count - done) }
    if count < 0 && errno == EAGAIN {
      var readable = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
      poll(&readable, 1, -1)
    } else if count < 0 && errno != EINTR {
      throw ReadFailure(errno)
    } else if count == 0 {
      return Data(bytes.prefix(done))
    } else if count > 0 {
      done += count
    }
  }
  throw UntrustedFile.tooLarge(limit)
}
