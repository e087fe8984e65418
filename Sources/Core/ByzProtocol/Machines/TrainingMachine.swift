import ByzAggregation
import ByzNumerics

/// The innermost machine of a node, which trains during one generation. `GenerationMachine` follows its state.
package protocol TrainingMachine: Machine {
  var progress: TrainingProgress { get }

  /// What the aggregation rule of a server remembers.
  var ruleMemory: RuleMemory { get }

  /// What a worker has sent in its last step, if a new generation must send that again; nil otherwise.
  var lastResult: WorkerResult? { get }

  /// The step at which `peer` has left the run; nil if it has not, or if this is no server.
  func departure(of peer: NodeID) -> Int?
}

/// The result of a worker's step.
package struct WorkerResult: Sendable {
  let step: Int
  /// The vector that it has sent.
  let momentum: Vector
  let loss: Double
}

/// How far a `TrainingMachine` has come.
package struct TrainingProgress: Sendable {
  enum Stage {
    /// The machine takes steps, or finds out where to resume.
    case training
    /// A server has tried everything to resume, and still waits.
    case unableToResume
    /// The machine takes no further step, since it or too many of its peers have left.
    case stopped
    /// The machine has the final model.
    case completed
  }

  var stage = Stage.training
  /// The step of the newest model that a server has computed or adopted, or at which a worker has computed a gradient.
  var step: Int?
  /// The step of the checkpoint from which a server last resumed.
  var resumedStep: Int?
  /// Whether a server has begun a gather after step 0.
  var hasGatheredFirstStep = false
  /// How long a server may wait for slower workers in this step; nil unless it has their quorum.
  var grace: Duration?
}
