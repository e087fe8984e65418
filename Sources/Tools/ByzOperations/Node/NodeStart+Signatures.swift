import ByzCrypto
import ByzNode
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology

extension NodeStart {
  static let warningOfLostRecord =
    "this node's signing record is lost, so it signs only what its peers prove to be new, and its site counts towards "
    + "f; see Documentation/protocol.md#restarted-nodes"

  /// Opens this node's record of the run, and finds out whether it may have lost an earlier one.
  ///
  /// - Parameters:
  ///   - records: the directory that has the node's signing records.
  ///   - keys: the one that has its key.
  func openSigningRecord(
    of topology: Topology, in records: KeyDirectory, for keys: KeyDirectory, isOfSite: Bool
  ) throws -> RestartRecord {
    let directory = records.signingRecords(of: id)
    // No directory reaches a pod with its key, and earlier releases made none.
    let isMarked = keys.hasMarkOfRecords(id)
    if secretName != nil || !isMarked { try records.makeSigningRecords(of: id) }
    if !isMarked { keys.markRecords(of: id) }
    // If all keys were copied like that, no node could confirm another, and the run would never begin.
    try require(
      hasLauncher || isDirectory(directory),
      "the signing records \(directory) are missing. They were made beside the key as \(id).signed; move that "
        + "directory here, and never copy it. If it is lost, make an empty directory in its place: the node then signs "
        + "only what its peers prove to be new")
    let isNew = records.isNew(id, in: topology.digestText)
    // A launcher of all nodes has just drawn the run's id.
    let hasNewID = hasLauncher && !isOfSite && (!resume || withOthers)
    let record = try RestartRecord(in: directory, run: topology.digestText, mayBeLost: !isNew && !hasNewID)
    if isNew { try records.noteUse(of: id, in: topology.digestText) }
    return record
  }

  /// What to do if `node` has signed under the run's id, but has no unfinished run in its directory.
  func adviceOnReusedID(of topology: Topology, by node: NodeID, recordsIn keys: KeyDirectory) -> String {
    func isUsed(_ name: String) -> Bool {
      let renamed = topology.with { $0.runID = name }
      return RestartRecord.mayHaveSigned(in: keys.signingRecords(of: "\(node)"), run: renamed.digestText)
    }
    // Nodes that took part in the same runs suggest the same id.
    var number = 2
    while isUsed("run-\(number)") { number += 1 }
    let command = [executableName] + programArguments.dropFirst() + ["--set", "run_id=run-\(number)"]
    return "\(node) has already signed vectors of a run of this topology, and will not sign these steps again. To "
      + "continue that run, pass its directory with --run-directory and --resume. A new run needs a new id, the same "
      + "at all nodes. Sites accept a proposal with another name. If all "
      + "nodes are yours, start each like this: \(command.map(\.shellQuoted).joined(separator: " "))"
  }
}
