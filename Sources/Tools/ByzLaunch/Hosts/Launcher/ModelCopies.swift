import ByzProtocol
import ByzTopology

/// Where the servers' checkpoints are, after a launcher has stopped a run and fetched what it could.
///
/// It has no claim of a host. One that has finished has sent all its checkpoints from the run's model on, or lies.
struct ModelCopies {
  /// The step of the run's model in the run directory; nil if there is none.
  var modelStep: Int?
  /// By server: the steps of its checkpoints in the run directory.
  var fetched: [NodeID: Set<Int>]
  /// The servers whose hosts have not finished, or whose files could not be written here. They may have any step.
  var unfinished: Set<NodeID>

  /// Whether a removal could destroy a newer model than the one here.
  ///
  /// A model needs 2 f + 1 copies. So f servers that never send anything prevent a removal only if f + 1 others have
  /// sent a newer step. They cannot be told from honest servers that have the missing copies.
  func mayLackNewestModel(in topology: Topology) -> Bool {
    let bound = topology.quorums.servers.byzantine
    let later = Set(fetched.values.joined()).union([topology.training.steps]).filter { $0 > modelStep ?? 0 }
    return !unfinished.isEmpty
      && later.contains { step in unfinished.union(fetched.filter { $1.contains(step) }.keys).count > 2 * bound }
  }
}
