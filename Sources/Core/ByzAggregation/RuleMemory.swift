import ByzNumerics

/// What an aggregation rule keeps from step to step. Each server has its own, and attackers that search predict it.
///
/// Only the rule knows what its memory means. A rule with a memory states its ``AggregationRule/memorySize``, and
/// implements ``AggregationRule/aggregate(_:tolerating:in:updating:)``. There it uses one or both of these:
///
/// | part | outlives | example |
/// | --- | --- | --- |
/// | ``saved``, one vector | a restart, since checkpoints have it | ``CenteredClipping`` |
/// | a ``RuleState`` of the rule's own type | a generation, but not a restart | ``GuardedMinimumDiameterAveraging`` |
///
/// A state for each sender finds them in ``AggregationContext/senders``, which is nil after bucketing.
///
/// No guarantee of a rule may depend on its memory: a server that has caught up continues with an older one.
public struct RuleMemory: Sendable {
  /// How many vectors a rule remembers, for estimates of memory and disk space.
  public struct Size: Sendable {
    /// Whether the rule sets ``RuleMemory/saved``.
    public let savesVector: Bool
    /// The vectors in its state for each sender, if any sender may be Byzantine.
    public let vectorsPerSender: Int

    public init(savesVector: Bool = false, vectorsPerSender: Int = 0) {
      self.savesVector = savesVector
      self.vectorsPerSender = vectorsPerSender
    }
  }

  /// The vector that checkpoints have, as long as an input.
  public var saved: Vector?
  /// Nil until the rule has called ``withState(_:)``.
  public private(set) var state: (any RuleState)?

  /// By default, the memory before the first aggregation.
  public init(saved: Vector? = nil, state: (any RuleState)? = nil) {
    self.saved = saved
    self.state = state
  }

  /// Lets `body` change the state. This memory keeps no second reference to the state's vectors meanwhile.
  public mutating func withState<State: RuleState, Result>(_ body: (inout State) -> Result) -> Result {
    var taken = state as? State ?? State()
    state = nil
    defer { state = taken }
    return body(&taken)
  }

  /// See ``RuleState/noteGather(_:)``.
  public mutating func noteGather(_ move: GatherMove?) { state?.noteGather(move) }

  /// All vectors of the memory. Servers compare their hashes.
  public var vectors: [Vector] { [saved].compactMap(\.self) + (state?.vectors ?? []) }

  /// See ``RuleState/identity``.
  package var identity: [UInt64]? {
    let ofSaved = [saved?.identity ?? 0]
    guard let state else { return ofSaved }
    return state.identity.map { ofSaved + $0 }
  }
}

/// The part of a ``RuleMemory`` whose type belongs to one rule. Only the initializer is required.
public protocol RuleState: Sendable {
  /// The state before the first aggregation.
  init()

  /// Called after each gather.
  ///
  /// - Parameter move: nil if it is unknown, or if the server does not move its model by rate times aggregate.
  mutating func noteGather(_ move: GatherMove?)

  /// For reports: how much the sender of each input of the last aggregation counts in the long run, from 0 to 1. Empty
  /// if the rule has no such weights.
  var senderWeights: [Double] { get }

  /// The vectors that decide later aggregates, in an order that is the same on all servers. By their hashes, servers
  /// that agree on their inputs notice that their states differ.
  var vectors: [Vector] { get }

  /// Numbers that are equal only for states that behave alike. With them, the servers of a simulation share an
  /// aggregation. With nil, each computes its own.
  var identity: [UInt64]? { get }
}

extension RuleState {
  public mutating func noteGather(_ move: GatherMove?) {}

  public var senderWeights: [Double] { [] }

  public var vectors: [Vector] { [] }

  public var identity: [UInt64]? { nil }
}

/// How a gather has changed the trained parameters of a server. Both vectors are finite.
public struct GatherMove: Sendable {
  public let start, end: Vector
  /// The learning rate of the gather's step.
  public let rate: Double

  public init(from start: Vector, to end: Vector, rate: Double) {
    self.start = start
    self.end = end
    self.rate = rate
  }
}
