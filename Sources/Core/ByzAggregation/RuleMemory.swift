import ByzNumerics

/// What an aggregation rule keeps from step to step. Each server has its own, and some attacks predict it.
///
/// Only the rule knows what its memory means. A rule with a memory states its `AggregationRule.memorySize`, and
/// implements `AggregationRule.aggregate(_:tolerating:in:updating:)`. There it uses one or both of these:
///
/// | part | survives a restart | example |
/// | --- | --- | --- |
/// | ``saved``, one vector | yes, since checkpoints have it | ``CenteredClipping`` |
/// | a ``RuleState`` of the rule's own type | only its small records | ``GuardedMinimumDiameterAveraging`` |
///
/// To keep a state for each sender, a rule reads ``AggregationContext/senders``, which is nil after bucketing.
///
/// A rule's guarantee must also hold if its memory lacks some steps: a server that has caught up continues with an
/// older memory, and one that has restarted with what its checkpoint has.
public struct RuleMemory: Sendable {
  /// How many vectors a rule remembers, for estimates of memory and disk space.
  public struct Size: Sendable {
    /// Whether the rule sets ``RuleMemory/saved``.
    public let savesVector: Bool
    /// The space that the rule's state takes for each sender if f > 0, as a multiple of an input's size.
    public let vectorsPerSender: Double
    /// A run with fewer steps does not keep these vectors.
    package var minSteps = 0
    /// Whether the rule recovers gradients from momentums, which takes another vector for each sender with Nesterov's.
    package var recoversGradients = false

    /// Declares whether a rule sets the saved vector, and how many vectors it keeps for each sender.
    public init(savesVector: Bool = false, vectorsPerSender: Double = 0) {
      self.savesVector = savesVector
      self.vectorsPerSender = vectorsPerSender
    }
  }

  /// The vector that is written to checkpoints, and so survives a restart. It is as long as an input, or nil if the
  /// rule has saved none.
  public var saved: Vector?
  /// The rule's own state. In an empty memory, it is nil until the rule calls ``withState(length:_:)``.
  public private(set) var state: (any RuleState)?
  /// The records from which the first state is made.
  private var restored: [Int: Vector] = [:]

  /// Makes a memory with these contents. Without arguments, it is the empty memory before the first aggregation.
  public init(saved: Vector? = nil, state: (any RuleState)? = nil) {
    self.saved = saved
    self.state = state
  }

  /// Lets `body` change the state in place, and returns its result. If there is no state of this type, `body` gets a
  /// new one, which replaces any other.
  ///
  /// During the call, the memory keeps no second reference to the state, so changing it causes no copy.
  ///
  /// - Parameters:
  ///   - length: d, the number of elements of an input, for a state that is made from records.
  ///   - body: reads or changes the state.
  /// - Returns: the result of `body`.
  public mutating func withState<State: RuleState, Result>(length: Int = 0, _ body: (inout State) -> Result) -> Result {
    var taken = state as? State ?? State(records: restored, length: length)
    state = nil
    restored = [:]
    defer { state = taken }
    return body(&taken)
  }

  /// The state's ``RuleState/records(withVectors:)``.
  package func records(withVectors: Bool) -> [Int: Vector] { state?.records(withVectors: withVectors) ?? restored }

  /// Lets the state begin with these finite `records`, unless there is one already.
  package mutating func restore(_ records: [Int: Vector]) { if state == nil { restored = records } }

  /// Tells the state, if there is one, how a gather has moved the server's model.
  ///
  /// - Parameter move: nil if it is unknown, or if the server's update is not the learning rate times the aggregate.
  public mutating func noteGather(_ move: GatherMove?) { state?.noteGather(move) }

  /// The saved vector, if any, followed by those of the state. Servers compare their memories by the hashes of these.
  public var vectors: [Vector] { [saved].compactMap(\.self) + (state?.vectors ?? []) }

  /// See `RuleState.identity`.
  package var identity: [UInt64]? {
    let ofSaved = [saved?.identity ?? 0]
    guard let state else {
      let records = restored.sorted { $0.key < $1.key }
      return ofSaved + records.flatMap { [.max, UInt64($0)] + $1.elements.map { UInt64($0.bitPattern) } }
    }
    return state.identity.map { ofSaved + $0 }
  }
}

/// The part of a ``RuleMemory`` whose type belongs to one rule. Only the initializer is required.
public protocol RuleState: Sendable {
  /// The state before the first aggregation.
  init()

  /// Updates the state after a *gather*, the round in which servers exchange their models and move to the median.
  ///
  /// - Parameter move: how the server's model has changed; nil if that is unknown, or if the server's update is not the
  ///   learning rate times the aggregate.
  mutating func noteGather(_ move: GatherMove?)

  /// The state that has given these ``records(withVectors:)``, for inputs of `length` elements. Records are finite, but
  /// may come from a damaged file.
  init(records: [Int: Vector], length: Int)

  /// By sender: what the state knows of it, as finite numbers that only the rule can read.
  ///
  /// - Parameter withVectors: false for checkpoints, which take only what does not grow with the model.
  func records(withVectors: Bool) -> [Int: Vector]

  /// The vectors that affect later aggregates, in the same order on all servers. Servers that agree on their inputs
  /// compare the hashes of these to detect that their states differ.
  var vectors: [Vector] { get }

  /// A cache key, which must be equal only for states that behave alike. It lets the servers of a simulation share one
  /// aggregation. If it is nil, each server computes its own.
  var identity: [UInt64]? { get }
}

extension RuleState {
  /// By default, a gather leaves the state unchanged.
  public mutating func noteGather(_ move: GatherMove?) {}

  /// By default, the state before the first aggregation.
  public init(records: [Int: Vector], length: Int) { self.init() }

  /// Empty by default, so the state does not survive a restart.
  public func records(withVectors: Bool) -> [Int: Vector] { [:] }

  /// Empty by default, so servers do not detect differences between their states.
  public var vectors: [Vector] { [] }

  /// Nil by default, so each server of a simulation computes its own aggregation.
  public var identity: [UInt64]? { nil }
}

/// How a server's trained parameters have changed in a *gather*, the round in which servers exchange their models and
/// move to the median.
public struct GatherMove: Sendable {
  /// The d trained parameters before the gather. All are finite.
  public let start: Vector
  /// The d trained parameters after the gather. All are finite.
  public let end: Vector
  /// The learning rate of the gather's step.
  public let rate: Double

  /// Describes a move between two finite vectors of the same length, in a step with the learning rate `rate`.
  public init(from start: Vector, to end: Vector, rate: Double) {
    self.start = start
    self.end = end
    self.rate = rate
  }
}
