import Glibc

/// A directory that only this user can enter. It stays open, so changes of its path have no effect.
package struct PrivateDirectory: Sendable {
  package let descriptor: OwnedDescriptor

  /// Nil if `path` is no directory, is a link, or is open to other users.
  package init?(_ path: String) {
    guard let opened = try? OwnedDescriptor(path, options: [.directory, .noFollow]),
      let status = try? opened.borrowed.stat(), status.userID.rawValue == geteuid(),
      status.permissions.isDisjoint(with: [.groupReadWriteExecute, .otherReadWriteExecute])
    else { return nil }
    descriptor = opened
  }

  /// Calls `flock`, and returns whether it has succeeded. The lock lasts as long as `descriptor`.
  package func lock(_ operation: Int32) -> Bool { flock(descriptor.rawValue, operation) == 0 }
}
