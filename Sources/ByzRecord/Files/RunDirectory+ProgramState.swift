import ByzProtocol
import Foundation

extension RunDirectory {
  /// Makes the directory for the state of the program of `worker`, which only this user can read, and returns its
  /// absolute path. Links are removed, not followed.
  ///
  /// - Parameter isKept: whether the contents of an earlier process stay.
  package func makeProgramState(of worker: NodeID, isKept: Bool) throws -> String {
    let state = Self.absolute(programState(of: worker))
    var status = stat()
    if lstat(state, &status) == 0 {
      if status.st_mode & S_IFMT != S_IFDIR {
        unlink(state)
      } else if !isKept {
        try FileManager.default.removeItem(atPath: state)
      }
    }
    mkdir(state, 0o700)
    let descriptor = Glibc.open(state, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    defer { close(descriptor) }
    guard descriptor >= 0, fchmod(descriptor, 0o700) == 0 else {
      throw RunDirectoryFailure(description: "cannot make the directory \(state): \(String(cString: strerror(errno)))")
    }
    return state
  }
}
