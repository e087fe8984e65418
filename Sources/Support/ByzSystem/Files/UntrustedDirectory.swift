import ByzText
import Foundation

/// Opens `path`, which must be beneath `directory`. Links are followed up to `directory`, which the user has named, but
/// not beneath it.
private func openUntrusted(_ path: String, beneath root: String, options: FileDescriptor.OpenOptions = [])
  throws(ReadFailure) -> OwnedDescriptor
{
  var names = path.utf8.dropFirst(root.utf8.count).split(separator: UInt8(ascii: "/")).map { String(Substring($0)) }
  guard path.utf8.starts(with: root.utf8), !names.contains("..") else {
    throw ReadFailure("it is not in \(root)")
  }
  let last = names.popLast() ?? "."
  return try ReadFailure.converting {
    var directory = try OwnedDescriptor(root.isEmpty ? "." : root, options: .directory)
    for name in names {
      do {
        directory = try OwnedDescriptor(name, options: [.directory, .noFollow], in: directory)
      } catch Errno.notDirectory {
        throw ReadFailure("\(name) is a link or not a directory")
      }
    }
    // Without `nonBlocking`, opening a pipe waits for a writer.
    return try OwnedDescriptor(last, options: options.union([.noFollow, .nonBlocking]), in: directory)
  }
}

/// A directory from an untrusted source. Links in it are not followed.
package final class UntrustedDirectory {
  /// For messages.
  package let path: String
  /// The sorted names of its entries, at most `maxNames`. A run has fewer.
  package let names: [String]
  private let descriptor: OwnedDescriptor

  private static let maxNames = 10_000

  private init(_ name: String, in parent: UntrustedDirectory?, path: String) throws(ReadFailure) {
    self.path = path
    descriptor = try ReadFailure.converting {
      try OwnedDescriptor(name, options: [.directory, .noFollow], in: parent?.descriptor)
    }
    names = Self.names(in: descriptor)
  }

  /// Opens the directory at `path`. Links above it are followed.
  package convenience init(path: String) throws(ReadFailure) { try self.init(path, in: nil, path: path) }

  package func subdirectory(_ name: String) throws(ReadFailure) -> UntrustedDirectory {
    try UntrustedDirectory(name, in: self, path: "\(path)/\(name)")
  }

  package func file(_ name: String) throws(ReadFailure) -> UntrustedFile {
    try ReadFailure.converting {
      try UntrustedFile(owning: OwnedDescriptor(name, options: [.noFollow, .nonBlocking], in: descriptor))
    }
  }

  /// The sorted names in the directory at `path`; none if it cannot be read. Links beneath `root` are not followed.
  package static func names(at path: String, beneath root: String) -> [String] {
    (try? openUntrusted(path, beneath: root, options: .directory)).map(names) ?? []
  }

  package static func names(in descriptor: OwnedDescriptor) -> [String] {
    // Neither swift-system nor Foundation can list an open directory, or stop after some names.
    guard let stream = opendir("/proc/self/fd/\(descriptor.rawValue)") else { return [] }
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
  let descriptor: OwnedDescriptor
  /// The length of the file when it was opened, in bytes.
  package let size: Int
  /// Changes whenever a file is replaced or written.
  package let version: Version

  package struct Version: Equatable {
    let number: UInt
    /// The time of the last change, since 1970.
    package let seconds: Int
    let nanoseconds: Int
  }

  fileprivate init(owning descriptor: OwnedDescriptor) throws(ReadFailure) {
    guard let status = descriptor.regularFile?.rawValue else { throw ReadFailure("it is not a file") }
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
    try self.init(owning: openUntrusted(path, beneath: root))
  }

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
    // `Data(count:)` would end the process if memory is short.
    guard let bytes = malloc(count) else { throw ReadFailure(Errno.noMemory) }
    var data = Data(bytesNoCopy: bytes, count: count, deallocator: .free)
    data.count = try ReadFailure.converting {
      try data.withUnsafeMutableBytes { try descriptor.fill($0, from: offset) }
    }
    return data
  }

  /// Maps the whole file, so that its pages are read when they are needed; nil if that fails.
  ///
  /// Only for a file that no other party can write: reading a mapping of a truncated file ends the process.
  package func mapped() -> Mapping? {
    guard let base = mmap(nil, size, PROT_READ, MAP_SHARED, descriptor.rawValue, 0), base != MAP_FAILED else {
      return nil
    }
    return Mapping(bytes: UnsafeRawBufferPointer(start: base, count: size))
  }

  package final class Mapping {
    package let bytes: UnsafeRawBufferPointer

    fileprivate init(bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    deinit { munmap(UnsafeMutableRawPointer(mutating: bytes.baseAddress), bytes.count) }
  }

  /// Copies at most `limit` bytes into a new file, even if this one grows meanwhile.
  package func copy(atMost limit: Int, to path: String) throws(ReadFailure) {
    guard size <= limit else { throw Self.tooLarge(limit) }
    do {
      try OwnedDescriptor.create(path, permissions: 0o644, isDurable: false) { copy in
        var offset = 0
        while case let part = try self.part(from: offset, atMost: min(1 << 18, limit - offset)), !part.isEmpty {
          try copy.write(contentsOf: part)
          offset += part.count
        }
      }
    } catch {
      throw error as? ReadFailure ?? ReadFailure("cannot write \(path): \(error)")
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

  /// - Parameter error: that of a system call.
  package init(_ error: any Error) {
    description =
      switch error {
      case Errno.tooManySymbolicLinkLevels: "it is a link"
      // Also for a link to a directory, if links are not followed.
      case Errno.notDirectory: "it is not a directory"
      default: "\(error)"
      }
    isMissing = error as? Errno == .noSuchFileOrDirectory
  }

  fileprivate static func converting<Value>(_ body: () throws -> Value) throws(ReadFailure) -> Value {
    do { return try body() } catch { throw error as? ReadFailure ?? ReadFailure(error) }
  }
}

/// Reads a file that the user has named, which may be a link or a pipe. A pipe without a writer is empty.
package func readNamedFile(_ path: String, atMost limit: Int) throws(ReadFailure) -> Data {
  try ReadFailure.converting {
    let file = try OwnedDescriptor(path, options: .nonBlocking)
    // Only the opening must not wait.
    try Errno.check(fcntl(file.rawValue, F_SETFL, 0))
    let bytes = try file.read(upTo: limit + 1)
    guard bytes.count <= limit else { throw UntrustedFile.tooLarge(limit) }
    return Data(bytes)
  }
}
