import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzTopology
import Foundation

extension RunDirectory {
  /// Makes the directory for the state of the program of `worker`, which only this user can read, and returns its
  /// absolute path. Links are removed, not followed.
  ///
  /// - Parameter isKept: whether the contents of an earlier process stay.
  package func makeProgramState(of worker: NodeID, isKept: Bool) throws -> String {
    try Self.makePrivateDirectory(at: programState(of: worker), isKept: isKept)
  }

  /// Makes the working directory of the program of `worker`, in the same way; nil if it has none of its own.
  ///
  /// - Parameter hasOwnLog: whether what the app prints must be directed to the worker's log.
  package func makeOutput(
    of worker: NodeID, in topology: Topology, hasOwnLog: Bool = false
  ) throws -> WorkloadRun.Output? {
    guard topology.hasWorkspace, worker.role == .worker else { return nil }
    if Confinement.current?.sandbox != nil { _ = try OwnedDescriptor.appending(to: "\(path)/sandboxed") }
    // A sandbox can mount only a file that exists.
    if hasOwnLog { _ = try OwnedDescriptor.appending(to: log(of: worker)) }
    return WorkloadRun.Output(
      directory: try Self.makePrivateDirectory(at: output(of: worker), isKept: true),
      log: hasOwnLog ? Self.absolute(log(of: worker)) : nil)
  }

  /// Whether the program of `worker` has saved a state here, which has its local layers. See `state_files.py`.
  package func hasSavedState(of worker: NodeID) -> Bool {
    let files = (try? FileManager.default.contentsOfDirectory(atPath: programState(of: worker))) ?? []
    return files.contains { ["state-", "recent-", "final-"].contains(where: $0.hasPrefix) }
  }

  /// Checks that `worker`, which has local layers and has run here before, can continue with them.
  package func checkLocalLayersAreKept(of worker: NodeID) throws(Failure) {
    let state = programState(of: worker)
    if isDirectory(state) { return }
    throw Failure(
      description: "\(state) is missing, so the local layers of \(worker) are lost: restore that directory, or create "
        + "an empty one to train them anew")
  }

  /// Whether the program has run under terms or in a sandbox, so that later commands must use one, too.
  package func hasProposedProgram(in topology: Topology) -> Bool {
    access("\(path)/sandboxed", F_OK) == 0 || topology.quorums.nodeIDs.contains { terms(of: $0, in: topology) != nil }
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
    do {
      let directory = try OwnedDescriptor(state, options: [.directory, .noFollow])
      try Errno.check(fchmod(directory.rawValue, 0o700))
    } catch {
      throw RunDirectoryFailure(description: "cannot make the directory \(state): \(error)")
    }
    return state
  }
}
