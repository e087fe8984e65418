import ByzKeys
import ByzNode
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology

/// Whether a node signs, and under which name.
extension NodeCommand {
  static let unsignedAdvice =
    "this run began without signatures, and continues without them; write quorum: {signatures: false} into all "
    + "copies of the topology, since byzsgd collect and nodes without earlier files cannot know that"

  /// `topology` as this node runs it: keys do not turn signatures on in a run that began without them.
  func continued(_ topology: Topology) -> Topology {
    guard resume, let runDirectory, let node = NodeID(id), RunDirectory(path: runDirectory).hasRunUnsigned(node) else {
      return topology
    }
    return topology.continuingUnsigned ?? topology
  }

  /// What to do if `node` has signed under the run's name, but has no unfinished run in its directory.
  func adviceOnReusedName(of topology: Topology, by node: NodeID, recordsIn keys: KeyDirectory) -> String {
    func isUsed(_ name: String) -> Bool {
      let renamed = topology.with { $0.settings.signatures = name }
      return RestartRecord.mayHaveSigned(in: keys.signingRecords(of: "\(node)"), run: renamed.digestText)
    }
    // Nodes that took part in the same runs suggest the same name.
    var number = 2
    while isUsed("run-\(number)") { number += 1 }
    let command = ["byzsgd"] + programArguments.dropFirst() + ["--set", "quorum.signatures=run-\(number)"]
    return "\(node) has already signed vectors of a run of this topology, and will not sign these steps again. To "
      + "continue that run, pass its directory with --run-directory and --resume. A new run needs a new name, the same "
      + "at all nodes. Sites write it into quorum.signatures of their topologies, and compare the terms again. If all "
      + "nodes are yours, start each like this: \(command.map(\.shellQuoted).joined(separator: " "))"
  }
}
