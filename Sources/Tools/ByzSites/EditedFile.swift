import ByzPrograms
import ByzRunStore
import ByzSystem
import Foundation

/// Atomically replaces the text of a user's file. Keeps its permissions, and its owner and group if the system
/// permits.
///
/// - Throws: if the file no longer contains `previous`, or cannot be written.
package func editFile(at path: String, from previous: String, to text: String) throws(Failure) {
  // Compares bytes, since Foundation drops a byte order mark from text.
  guard FileManager.default.contents(atPath: path)?.elementsEqual(previous.utf8) == true else {
    throw Failure(description: "\(path) was changed by another program; run the command again")
  }
  let real = realPath(path)
  let isOwn = Authorship.hasWritten(path)
  let temporary = "\(real).\(UUID().uuidString.prefix(6))"
  do {
    guard case let status = try FilePath(real).stat(), status.type == .regular else {
      throw ReadFailure("it is not a file")
    }
    try OwnedDescriptor.create(temporary, permissions: 0o600) { file in
      // Only root may change the owner.
      _ = fchown(file.rawValue, uid_t.max, status.groupID.rawValue)
      _ = fchown(file.rawValue, status.userID.rawValue, gid_t.max)
      try file.write(contentsOf: text.utf8)
      try Errno.check(fchmod(file.rawValue, status.permissions.rawValue))
    }
    try Errno.check(rename(temporary, real))
    if isOwn { Authorship.record(fileAt: path) }
  } catch {
    unlink(temporary)
    throw Failure(description: "cannot write \(path): \(error)")
  }
}
