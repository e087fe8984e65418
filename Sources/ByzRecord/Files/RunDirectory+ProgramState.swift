import ByzProtocol
import ByzTopology
import ByzWorkload
import Foundation

extension RunDirectory {
  /// Makes the directory for the state of the program of `worker`, which only this user can read, and returns its
  /// absolute path. Links are removed, not followed.
  ///
  /// - Parameter isKept: whether the contents of an earlier process stay.
  package func makeProgramState(of worker: NodeID, isKept: Bool) throws -> String {
    try Self.makePrivateDirectory(at: programState(of: worker), isKept: isKept)
  }

  /// Makes the directory in which the Flower app of `worker` runs, in the same way; nil for other models.
  ///
  /// - Parameter hasOwnLog: whether what the app prints must be directed to the worker's log.
  package func makeOutput(
    of worker: NodeID, in topology: Topology, hasOwnLog: Bool = false
  ) throws -> WorkloadRun.Output? {
    guard topology.isFlowerApp, worker.role == .worker else { return nil }
    return WorkloadRun.Output(
      directory: try Self.makePrivateDirectory(at: output(of: worker), isKept: true),
      log: hasOwnLog ? Self.absolute(log(of: worker)) : nil)
  }

  private static func makePrivateDirectory(at path: String, isKept: Bool) throws -> String {
    let state = absolute(path)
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
