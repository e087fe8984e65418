import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A run directory may be sent to others, and may come from them. So it neither leads to keys outside of it, nor
/// chooses them.
extension KeyDirectory {
  /// The keys for the topology at `path`, if the user names none: those beside it, or those with which this account has
  /// launched the run.
  ///
  /// - Parameter resumed: the run that continues with this topology.
  /// - Throws: if the topology is in a run directory whose keys are unknown.
  package static func find(for path: String, resuming resumed: RunDirectory? = nil) throws(Failure) -> KeyDirectory {
    let file = RunDirectory.absolute(path)
    let beside = beside(topology: file)
    let exists = access(beside.path, F_OK) == 0
    let run = resumed ?? RunDirectory(path: parentDirectory(of: file))
    let isInRun = resumed == nil ? TopologyFile(path: file).isInRun : file.isBeneath(run.path)
    if !isInRun && (exists || resumed == nil) { return beside }
    if let record = try OwnRun.saved(for: run.path) { return KeyDirectory(path: record.keys) }
    // A launcher of all nodes makes keys for that run alone, if the topology has none.
    if !isInRun || exists && run.site == nil && !beside.hasLinks { return beside }
    throw Failure(
      description: "the secret keys of the run in \(RunDirectory.shown(run.path)) are not known: it was moved, or "
        + "launched by another account. If it is your run, name their directory with --keys",
      nodeStatus: ExitStatus.usage)
  }

  /// Lets `find` return these keys for `run`.
  ///
  /// - Parameter terms: those with which one site's run may continue.
  package func remember(for run: RunDirectory, terms: Terms?) throws(Failure) {
    if path.isBeneath(RunDirectory.absolute(run.path)) && terms == nil { return }
    try OwnRun(keys: path, terms: terms?.value).save(for: run.path)
  }

  /// Removes the record of `run`, and a link to keys in it, which an archive of the run could follow.
  package static func forget(_ run: RunDirectory) {
    OwnRun.remove(for: run.path)
    // This removes no directory.
    unlink(beside(topology: run.topology).path)
  }

  /// Whether a process signs with the key of `node`, in any run.
  package func isInUse(by node: NodeID) -> Bool {
    let records = KeyDirectory(path: signingRecords(of: "\(node)"))
    return records.entries.contains { FileLock(path: "\(records.path)/\($0)").isHeld }
  }

  var entries: [String] { (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? [] }

  package var hasLinks: Bool { isLink(path) || entries.contains { isLink("\(path)/\($0)") } }
}
