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
  var replies: ReplyThrottle
  /// The increments of recent steps. One is missing if the server came to the next model in another way: by a gather
  /// that moved it, by catching up, or by a restart.
  private var increments: Retention
  /// The last update of a quantized run, until the next model is published.
  var update: (step: Int, increment: Vector, result: Vector)?
  private let configuration: ProtocolConfiguration

  init(_ configuration: ProtocolConfiguration) {
    models = Retention(steps: configuration.settings.retainedSteps)
    gatherModels = Retention(steps: configuration.settings.retainedSteps)
    replies = ReplyThrottle(
      configuration.settings, dimension: configuration.dimension, precision: configuration.training.precision)
    increments = Retention(steps: configuration.retainedIncrements)
    self.configuration = configuration
  }

  /// Forgets all but the R steps in `kept`.
  ///
  /// - Parameter checkpoints: older steps whose checkpoints peers can still request.
  mutating func retain(_ kept: ClosedRange<Int>, servingCheckpointsOf checkpoints: Set<Int>) {
    models.advance(to: kept.upperBound)
    gatherModels.advance(to: kept.upperBound)
    increments.advance(to: kept.upperBound - 1)
    replies.forget(before: kept.lowerBound, except: checkpoints)
  }

  // MARK: Waiting workers

  /// The step for which `worker` waits; nil if it does not wait.
  func awaitedStep(of worker: NodeID) -> Int? { waiting[worker]?.step }

  /// Stores a request until its model exists. Requests can arrive out of order, so the one for the newest step wins. At
  /// the same step, a request for a hash does not replace an earlier request.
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
  mutating func publish(_ model: Vector, of step: Int, at time: Duration) -> (actions: [Action], receivers: [NodeID]) {
    models.keep(model, of: step)
    if let update = update.take(), update.step == step - 1, update.result == model {
      increments.keep(update.increment.spilled, of: update.step)
    } else {
      // No increment leads to this model, so peers need all of it through no fault of their own.
      replies.renewQuotas()
    }
    let due = waiting.filter { $0.value.step <= step }.sorted { $0.key < $1.key }
    var sent: [(message: Message, receivers: [NodeID])] = []
    for (worker, request) in due {
      waiting[worker] = nil
      let messages =
        configuration.isQuantized
        ? reply(request.delivery, of: model, step: step, to: worker, at: time)
        : messages(request.delivery, of: model, step: step)
      for message in messages {
        if let index = sent.firstIndex(where: { $0.message == message }) {
          sent[index].receivers.append(worker)
        } else {
          sent.append((message, [worker]))
        }
      }
    }
    let vectorsFirst = sent.filter { $0.message.vector != nil } + sent.filter { $0.message.vector == nil }
    return (vectorsFirst.map { .send($0, to: $1) }, due.map(\.key))
  }

  // MARK: Answers

  /// Sends `peer` the requested `messages` that `ReplyThrottle` permits.
  mutating func answer(_ peer: NodeID, with messages: [Message], at time: Duration) -> [Action] {
    replies.send(messages, to: peer, at: time)
  }

  /// The models of `first` and later steps, newest first, since a server that has fallen behind continues from that.
  func history(from first: Int) -> [Message] { models.vectors(from: first).map { .vector(.model, step: $0, $1) } }

  /// The messages that deliver `model` to `worker`. A worker that has used up its quota gets only the hash, which it
  /// may be able to match with another server's model.
  mutating func reply(_ delivery: ModelDelivery, of model: Vector, step: Int, to worker: NodeID, at time: Duration)
    -> [Message]
  {
    let granted = messages(delivery, of: model, step: step).filter { replies.grant($0, to: worker, at: time) }
    return granted.isEmpty && replies.lateness != nil ? messages(.hash, of: model, step: step) : granted
  }

  private func messages(_ delivery: ModelDelivery, of model: Vector, step: Int) -> [Message] {
    if delivery == .hash { return [.hash(.model, step: step, model.hash)] }
    if case .increments(let base) = delivery, step - base <= configuration.maxIncrementsInReply,
      !configuration.sendsWholeModels
    {
      let chain = (base..<step).compactMap { step in increments[step].map { Message.increment(step: step, $0) } }
      if chain.count == step - base { return chain + messages(.hash, of: model, step: step) }
    }
    return [.vector(.model, step: step, model)]
  }
}
