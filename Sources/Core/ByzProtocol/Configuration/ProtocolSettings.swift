import ByzSchema

/// The protocol, how long a node waits in milliseconds, how much it keeps, and how often it saves checkpoints.
package struct ProtocolSettings: Hashable, Sendable {
  package var kind: ProtocolKind
  /// The longest time that a node with a quorum waits for the other vectors.
  package var graceMilliseconds: Int
  /// How long a server of an asynchronous run waits for further momentums, as a share of the time until its quorum was
  /// complete.
  package var graceShare: Double
  /// The shortest grace period of step 0, in which processes start one after the other.
  package var startGraceMilliseconds: Int
  /// Delta: the smallest `graceMilliseconds` that a synchronous run uses, and the deadline of votes on inputs.
  package var deltaMilliseconds: Int
  /// The shortest interval at which a waiting node repeats its requests.
  package var retryMilliseconds: Int
  /// How long a node that has its result serves the others.
  package var lingerMilliseconds: Int
  /// R: the number of recent steps whose vectors a node keeps for others.
  package var retainedSteps: Int
  /// The number of steps after which servers that agree on inputs compare the memories of their rules.
  package var memoryCheckEvery = 100
  /// The number of steps between checkpoints; 0 for none.
  package var checkpointEvery: Int
  /// The number of its best evaluated models that a server keeps.
  package var keptBestModels = 3

  /// The defaults are those of a long run's topology, except for `kind`: the machines of `paper` need no signer.
  package init(
    kind: ProtocolKind = .paper, graceMilliseconds: Int = maxGraceMilliseconds, startGraceMilliseconds: Int = 10_000,
    deltaMilliseconds: Int = 500,
    retryMilliseconds: Int = 250, lingerMilliseconds: Int = 600_000, retainedSteps: Int = 3,
    checkpointEvery: Int = 100
  ) {
    self.kind = kind
    graceShare = kind == .agreed ? 4 : 0.25
    self.graceMilliseconds = graceMilliseconds
    self.startGraceMilliseconds = startGraceMilliseconds
    self.deltaMilliseconds = deltaMilliseconds
    self.retryMilliseconds = retryMilliseconds
    self.lingerMilliseconds = lingerMilliseconds
    self.retainedSteps = retainedSteps
    self.checkpointEvery = checkpointEvery
  }

  /// 30 days, which no real grace period reaches.
  package static let maxGraceMilliseconds = 30 * maxWait

  package static let maxGraceShare = 100.0

  /// One day.
  private static let maxWait = 86_400_000

  /// The section `quorum` of a topology, except the quorums themselves.
  package static let fields: [FieldDeclaration<Self>] = [
    .integer(
      "grace_ms", \.graceMilliseconds, in: 0...maxGraceMilliseconds,
      "The upper limit of the grace period, by default 30 days. The period itself is a share of the time that the "
        + "step has taken: `grace_share` for momentums and an eighth for models, with "
        + "[some additions](../protocol.md#the-waits)."),
    .number(
      "grace_share", \.graceShare, in: NumberBounds(0...maxGraceShare, description: "a number from 0 to 100"),
      hasFixedDefault: false,
      "How long a server waits for [slower workers](../slow-sites.md#slow-workers), as a multiple of the time "
        + "until its quorum was complete. Without them, the rule protects less. A larger value admits slower workers, "
        + "and lets Byzantine ones prolong each step further. Default: 4. It is 0.25 with `protocol: paper`, and for "
        + "several servers that neither vote nor gather in every step."),
    .integer(
      "start_grace_ms", \.startGraceMilliseconds, in: 0...maxWait,
      "The shortest grace period of the first step, which gives all nodes time to start."),
    .integer(
      "delta_ms", \.deltaMilliseconds, in: 0...maxWait,
      "A bound on delays, called Delta. In agreed runs, a vote must travel between honest servers in half of it, and "
        + "all nodes must have the same value. A node of a synchronous run with a quorum waits up to this long for the "
        + "other vectors, or for a fraction of the step's time if that is longer."),
    .integer(
      "retry_ms", \.retryMilliseconds, in: 1...maxWait,
      "The shortest interval at which a waiting node repeats its requests. Within a step, the interval doubles up to "
        + "four times this. Where steps take longer than this and 250 ms, a node waits for about a step instead."),
    .integer(
      "linger_ms", \.lingerMilliseconds, in: 0...maxWait,
      "How long a node [serves the final model](../protocol.md#the-end-of-a-run) to peers that lack it. The "
        + "default of ten minutes lets a host reboot. A launcher that has all nodes has a default of 15 seconds."),
    .integer(
      "retained_steps", \.retainedSteps, in: 2...1000, scope: .shared,
      "The number of recent steps whose vectors a node keeps, so that slower nodes can still ask for them."),
    .integer(
      "memory_check_every", \.memoryCheckEvery, in: 1...NumberBounds.maxValue / 10, scope: .shared,
      hasFixedDefault: false,
      "In agreed runs, the number of steps after which servers compare what their aggregation rule remembers. They "
        + "[clear it](../protocol.md#the-rules-memory) if honest ones differ. Default: 100 from 500 steps on, "
        + "and otherwise a fiftieth of the steps, at least 1."),
  ]

  /// The section `checkpoint` of a topology.
  package static let checkpointFields: [FieldDeclaration<Self>] = [
    .integer(
      "every", \.checkpointEvery, in: 0...NumberBounds.maxValue, scope: .shared, hasFixedDefault: false,
      "The number of steps between checkpoints; 0 for none. A node that is stopped saves one, too. Default: a "
        + "fiftieth of the steps, from 1 to 100, and at least 4 for a built-in model with a million parameters or "
        + "more. With `training.privacy`, it is also at most a fifth of the steps that its `reserve` pays for."),
    .integer(
      "keep_best", \.keptBestModels, in: 0...100, scope: .shared,
      "The number of its [best models](../results.md#the-best-model) that each server keeps for "
        + "`byzsgd export --best`; 0 for none."),
  ]
}
