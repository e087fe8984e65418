import Foundation

/// A temporary file, for code that reads from a path.
final class ScratchFile {
  let path = "\(Scratch.path)/\(UUID().uuidString)"
  private let descriptor: Int32

  init(_ bytes: some Collection<UInt8>) {
    descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL, 0o600)
    precondition(descriptor >= 0, "cannot create \(path)")
    append(bytes)
  }

  func append(_ bytes: some Collection<UInt8>) {
    let bytes = Array(bytes)
    precondition(write(descriptor, bytes, bytes.count) == bytes.count, "cannot write to \(path)")
  }

  deinit {
    close(descriptor)
    unlink(path)
  }
}

/// A temporary directory, removed when the process exits without a crash.
enum Scratch {
  static let path: String = {
    let path = "\(NSTemporaryDirectory())/byzsgd-fuzz-\(getpid())"
    precondition(mkdir(path, 0o700) == 0, "cannot create \(path)")
    atexit { try? FileManager.default.removeItem(atPath: Scratch.path) }
    return path
  }()
}
