import ByzLaunch
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// The directory of a run that begins.
package struct NewRunDirectory {
  /// The value of `--run-directory`; nil for a new name in `runs`.
  let runDirectory: String?

  package init(_ runDirectory: String?) { self.runDirectory = runDirectory }

  package func directory(for topology: Topology) throws -> RunDirectory {
    guard let runDirectory else { return RunDirectory(path: RunDirectory.newPath(for: topology.name)) }
    try checkUnused()
    return RunDirectory(path: RunDirectory.absolute(runDirectory))
  }

  package func checkUnused() throws {
    guard let runDirectory else { return }
    try require(!runDirectory.isEmpty, "--run-directory is empty; name a new directory")
    let directory = RunDirectory(path: RunDirectory.absolute(runDirectory))
    try require(
      RunDirectory.isUnused(directory.path),
      "--run-directory \(runDirectory): the directory is not empty; choose a new one"
        + (directory.hasLaunchRecord
          ? ", or watch the run in it: \(executableName) follow \(runDirectory.shellQuoted)" : ""))
  }
}
