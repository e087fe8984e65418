import Foundation

/// A lock file that one process holds until it ends.
///
/// The kernel releases `fcntl` locks, so a lock is never stale. Closing any descriptor of the file releases the lock,
/// too, so nothing else may open it. On a file system without locks, every process gets it, with a warning.
package struct FileLock {
  private let path: String

  package init(path: String) { self.path = path }

  /// Takes the lock until this process ends. Returns false if another process still holds it after `timeout`.
  package func take(timeout: Duration = .zero) throws -> Bool {
    let end = ContinuousClock.now + timeout
    while try !takeNow() {
      guard ContinuousClock.now < end else { return false }
      usleep(10_000)
    }
    return true
  }

  private func takeNow() throws -> Bool {
    let descriptor = try OwnedDescriptor.updating(path, permissions: 0o600)
    var lock = Self.wholeFile
    if fcntl(descriptor.rawValue, F_SETLK, &lock) != 0 {
      let code = Errno.last
      if code == .wouldBlock || code == .permissionDenied { return false }
      let warning = "warning: cannot lock \(path): \(code); make sure yourself that no second process uses it\n"
      try? FileHandle.standardError.write(contentsOf: Data(warning.utf8))
    }
    descriptor.keepOpen()
    return true
  }

  /// The process that holds the lock; nil if none does. 0 or less if it runs in another container or on another host.
  ///
  /// - Precondition: this process does not hold the lock.
  package var holder: pid_t? {
    guard let descriptor = try? OwnedDescriptor(path, options: [.noFollow, .nonBlocking]) else { return nil }
    var lock = Self.wholeFile
    guard fcntl(descriptor.rawValue, F_GETLK, &lock) == 0, lock.l_type != Int16(F_UNLCK) else { return nil }
    return lock.l_pid
  }

  package var isHeld: Bool { holder != nil }

  /// Whether the file exists on a file system without locks. `holder` is then always nil.
  ///
  /// - Precondition: this process does not hold the lock.
  package var isUnsupported: Bool {
    guard let descriptor = try? OwnedDescriptor(path, options: [.noFollow, .nonBlocking]) else { return false }
    var lock = Self.wholeFile
    return fcntl(descriptor.rawValue, F_GETLK, &lock) != 0
  }

  private static var wholeFile: flock {
    flock(l_type: Int16(F_WRLCK), l_whence: Int16(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0)
  }
}
