import ByzPOSIX
import Foundation

/// A lock file that one process holds until it ends.
///
/// The kernel releases `fcntl` locks, so a lock is never stale. Closing any descriptor of the file releases the lock,
/// too, so nothing else may open it. On a file system without locks, `LockClaims` takes their place.
package struct FileLock {
  private let path: String
  private let isAlwaysClaimed: Bool

  /// - Parameters:
  ///   - path: the file to lock.
  ///   - isAlwaysClaimed: whether the lock must also exclude processes for which the file system's locks fail, or are
  ///     local to another host.
  package init(path: String, isAlwaysClaimed: Bool = false) {
    self.path = path
    self.isAlwaysClaimed = isAlwaysClaimed
  }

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
    let code = fcntl(descriptor.rawValue, F_SETLK, &lock) == 0 ? nil : Errno.last
    if LockClaims.isConflict(code) { return false }
    let claims = LockClaims(path: path)
    let isTaken = try code == nil && !isAlwaysClaimed ? claims.confirmedHolder() == nil : claims.take()
    if isTaken { descriptor.keepOpen() }
    if isTaken, let code {
      let warning =
        "warning: cannot lock \(path): \(code); a claim file takes the lock's place. It "
        + "excludes processes on other hosts only if clocks agree and no host stalls for \(LockClaims.lease) s\n"
      try? FileHandle.standardError.write(contentsOf: Data(warning.utf8))
    }
    return isTaken
  }

  /// The process that holds the lock; nil if none does. 0 or less if it runs in another container or on another host.
  ///
  /// - Precondition: this process does not hold the lock.
  package var holder: pid_t? {
    guard let descriptor = try? OwnedDescriptor(path, options: [.noFollow, .nonBlocking]) else { return nil }
    var lock = Self.wholeFile
    guard fcntl(descriptor.rawValue, F_GETLK, &lock) == 0, lock.l_type != Int16(F_UNLCK) else {
      return LockClaims(path: path).holder
    }
    return lock.l_pid
  }

  /// As `holder != nil`, but waits until the claim of a process on another host is renewed or expires.
  package var isHeld: Bool {
    if holder == 0 { _ = LockClaims(path: path).confirmedHolder() }
    return holder != nil
  }

  private static var wholeFile: flock {
    flock(l_type: Int16(F_WRLCK), l_whence: Int16(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0)
  }
}
