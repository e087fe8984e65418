import ByzAggregation

/// What a node knows of its run beyond one generation.
///
/// Each generation has a new machine, which begins with the node's checkpoints and with this state. Everything else
/// that the previous machine knew is gone. `GenerationMachine` owns the state.
package struct CrossGenerationState: Sendable {
  /// The part that also outlives the process, since `Action.persistGenerations` writes it to the disk. It belongs
  /// to one digest of the topology, and `byzsgd resume` begins without it.
  package struct Durable: Hashable, Sendable {
    /// Lives as long as the run.
    package var generations: GenerationRecord
    /// The peers that have told a server that they left, each with the first step in which it takes no part. They may
    /// have ended, and cannot say so again. An entry lives until its peer takes part again, or the server ends
    /// because too many have left.
    package var departures: [NodeID: Int] = [:]
    /// Whether the node has its result, in a run without certificates. Its checkpoint of the last step does not show
    /// this, since it may be from a run with other settings. `Action.persistResult` sets it for good.
    package var hasCompleted = false

    package init(generations: GenerationRecord = GenerationRecord()) { self.generations = generations }
  }

  var durable: Durable
  /// The peers proven to have equivocated. Lives as long as the run: `SigningMachine` tells each new process of the
  /// proofs on the disk.
  var convicted: [NodeID] = []
  /// What a server's rule has learned about the workers, which attackers could otherwise erase by causing generations.
  /// Lives as long as the process, since it has a vector for each worker. During a generation the machine has the only
  /// copy, so that it can change these vectors in place.
  var ruleMemory = RuleMemory()
  /// A worker's last step, if the servers await all workers. Any one of these can then make the others repeat each
  /// step. Computing it again would count its gradient twice in their momentums, and advance their programs.
  var lastResult: WorkerResult?
  /// The time already spent on the step that the new generation interrupted. It counts towards the grace period:
  /// workers continue their gradients, so the quorum may arrive at once, which would leave slower workers too little
  /// time.
  var interruptedTime = Duration.zero

  /// The state of a new process, which has found `durable` on its disk.
  package init(_ durable: Durable = Durable()) { self.durable = durable }
}
