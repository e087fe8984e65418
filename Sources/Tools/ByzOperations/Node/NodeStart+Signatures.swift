import ByzCrypto
import ByzNode
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology

extension NodeStart {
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
