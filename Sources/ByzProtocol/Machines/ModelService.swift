import ByzNumerics

/// The models that a server offers to its peers, and the workers that wait for one.
struct ModelService {
  /// A worker's request that cannot be answered yet.
  struct Request {
    /// The oldest step that the worker can use.
    let step: Int
    let delivery: ModelDelivery
  }

  /// The models with which the last R steps began.
  var models: Retention
  /// The server's inputs to the gathers of these steps.
  var gatherModels: Retention
  private var waiting: [NodeID: Request] = [:]
  private var replies: ReplyThrottle
  /// Made when a worker needs them, and only for steps in `models`.
  private var roundedModels: [Int: Vector] = [:]
  private let encoding: VectorEncoding

  init(_ configuration: ProtocolConfiguration) {
    models = Retention(steps: configuration.settings.retainedSteps)
    gatherModels = Retention(steps: configuration.settings.retainedSteps)
    replies = ReplyThrottle(configuration.settings, dimension: configuration.dimension)
    encoding = configuration.encoding
  }

  /// Forgets all but the R steps in `kept`.
  ///
  /// - Parameter checkpoints: older steps whose checkpoints peers can still request.
  mutating func retain(_ kept: ClosedRange<Int>, servingCheckpointsOf checkpoints: Set<Int>) {
    models.advance(to: kept.upperBound)
    gatherModels.advance(to: kept.upperBound)
    roundedModels = roundedModels.filter { models[$0.key] != nil }
    replies.forget(before: kept.lowerBound, except: checkpoints)
  }

  // MARK: Waiting workers

  /// The step for which `worker` waits; nil if it does not wait.
  func awaitedStep(of worker: NodeID) -> Int? { waiting[worker]?.step }

  /// Momentums can overtake each other. The worker's request for the newest step counts, and at the same step that for
  /// a model rather than a hash.
  mutating func postpone(_ request: Request, of worker: NodeID) {
    // A request for the next model may have overtaken the momentum, and remains valid.
    if request.delivery == .nothing { return dropRequest(of: worker, upTo: request.step - 1) }
    let known = waiting[worker]?.step ?? -1
    if known > request.step || (known == request.step && request.delivery == .hash) { return }
    waiting[worker] = request
  }

  mutating func dropRequest(of worker: NodeID, upTo step: Int = .max) {
    if let request = waiting[worker], request.step <= step { waiting[worker] = nil }
  }

  /// Offers the `model` of a new step, and answers the workers that have waited for it.
  ///
  /// - Returns: the answers, and the workers that get one.
  mutating func publish(_ model: Vector, of step: Int) -> (actions: [Action], receivers: [NodeID]) {
    models.keep(model, of: step)
    let due = waiting.filter { $0.value.step <= step }
    for worker in due.keys { waiting[worker] = nil }
    let actions = [ModelDelivery.model, .hash].flatMap { delivery in
      send(delivery, of: model, step: step, to: due.filter { $0.value.delivery == delivery }.keys.sorted())
    }
    return (actions, Array(due.keys))
  }

  // MARK: Answers

  /// Sends `peer` those of the vectors that it has requested which it did not get a moment ago.
  mutating func answer(_ peer: NodeID, with messages: [Message], at time: Duration) -> [Action] {
    replies.send(messages, to: peer, at: time)
  }

  /// The models of `first` and later steps, newest first, since a server that has fallen behind continues from that.
  ///
  /// - Parameter areSigned: a server may sign only one model of a step, which is the one that workers get.
  mutating func history(from first: Int, areSigned: Bool) -> [Message] {
    models.vectors(from: first).map { step, model in
      .vector(.model, step: step, areSigned ? rounded(model, of: step) : model)
    }
  }

  mutating func send(_ delivery: ModelDelivery, of model: Vector, step: Int, to workers: [NodeID]) -> [Action] {
    workers.isEmpty ? [] : [.send(message(delivery, of: model, step: step), to: workers)]
  }

  mutating func message(_ delivery: ModelDelivery, of model: Vector, step: Int) -> Message {
    let model = rounded(model, of: step)
    return delivery == .hash ? .hash(.model, step: step, model.hash) : .vector(.model, step: step, model)
  }

  /// `model` in the precision in which workers get it.
  private mutating func rounded(_ model: Vector, of step: Int) -> Vector {
    if encoding.precision == .float32 { return model }
    let rounded = roundedModels[step] ?? encoding.rounded(model).spilled
    roundedModels[step] = rounded
    return rounded
  }
}
