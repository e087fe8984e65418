import ByzNumerics
import ByzProtocol

/// An attack of workers that computes one vector from the honest momentums of a step. It learns them in three ways:
///
/// 1. Accomplices forward them (`OverheardMomentums`). An attacker sends its vector as soon as it knows enough of them,
///    even before its own gradient is ready. It uses the first that arrive, so that all attackers with the same source
///    send the same vector. While it waits, it requests the next model, to keep up with the run. After a timeout it
///    uses those that it has.
/// 2. If it receives none for `retainedSteps` steps, it estimates them until they return (`EstimatedMomentums`).
/// 3. In the simulator, they always arrive. There, attackers compute no gradients, unless they use their own data
///    (`OwnGradients.skipped`).
struct InformedAttack: Fault {
  /// Computes the vector to send: one for all servers, or one for each.
  typealias Forge = @Sendable (StepObservation, inout AttackState) -> [Vector]

  /// What becomes of the gradients that the honest machine requests.
  private enum OwnGradients {
    /// They are computed. These are the newest results, for `StepObservation`.
    case computed(momentum: Vector?, gradient: Vector?)
    /// The machine receives `zeros` in their place. `dueStep` is the step for which it is waiting.
    case skipped(zeros: Vector, dueStep: Int?)

    var areSkipped: Bool { if case .skipped = self { true } else { false } }
  }

  /// How far the node has come in a generation.
  private struct Progress {
    /// The newest step for which the honest machine has returned a momentum.
    var newestOwn = -1
    /// That momentum, while the node waits for honest ones.
    var pending: (step: Int, own: Vector)?
    /// The newest step for which a forged vector has been sent. It may be ahead of `newestOwn`.
    var newestForged = -1
    /// Forged vectors of recent steps, for servers that request them again.
    var forgeries: [Int: [Vector]] = [:]
    /// Until when the node can wait for slower honest workers, and is certainly still in time.
    var deadline = Duration.zero
  }

  private let node: NodeID
  private let configuration: ProtocolConfiguration
  private let forge: Forge
  /// How the node changes the examples of its own momentum.
  var poison: Poison?
  /// The size of the node's own batches, if the attack uses their gradients.
  var ownWork: WorkSize?
  /// The servers that get no vector from the node in a step.
  var omittedServers: @Sendable (_ step: Int) -> [NodeID] = { _ in [] }

  private var overheard: OverheardMomentums
  private var estimated: EstimatedMomentums
  private var ownGradients: OwnGradients
  private var progress = Progress()
  /// The newest model at which the honest machine has requested a gradient.
  private var model: Vector?
  private var state = AttackState()
  private var clock = StepClock()

  /// - Parameters:
  ///   - zeroGradient: zeros in place of the honest machine's gradients; nil if the node needs the true ones.
  ///   - batches: from how many batches it estimates honest momentums, including its own.
  init(
    need: OverheardMomentums.Need?, zeroGradient: Vector? = nil, batches: Int, node: NodeID,
    configuration: ProtocolConfiguration, forge: @escaping Forge
  ) {
    self.node = node
    self.configuration = configuration
    self.forge = forge
    overheard = OverheardMomentums(need: need, retainedSteps: configuration.settings.retainedSteps)
    estimated = EstimatedMomentums(count: batches - 1, in: configuration)
    if let zeroGradient {
      ownGradients = .skipped(zeros: zeroGradient, dueStep: nil)
    } else {
      ownGradients = .computed(momentum: nil, gradient: nil)
    }
  }

  mutating func advance(to time: Duration) { clock.now = time }

  mutating func enterGeneration() {
    overheard = OverheardMomentums(need: overheard.need, retainedSteps: overheard.retainedSteps)
    progress = Progress()
    if case .skipped(let zeros, _) = ownGradients { ownGradients = .skipped(zeros: zeros, dueStep: nil) }
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .computeGradient(let step, draw: 0, let poison, let work, let parameters):
      clock.reach(step)
      model = parameters
      estimated.areInUse = !overheard.areExpected(at: step)
      let action = Action.computeGradient(
        step: step, draw: 0, poison: self.poison ?? poison, work: ownWork ?? work, at: parameters)
      if estimated.areInUse {
        // The node's own batch comes last, when the estimates are ready.
        return estimated.draws.map {
          Action.computeGradient(step: step, draw: $0, poison: poison, work: work, at: parameters)
        } + [action]
      }
      guard case .skipped(let zeros, _) = ownGradients else { return [action] }
      ownGradients = .skipped(zeros: zeros, dueStep: step)
      // 1 ms is the simulator's default duration of a gradient.
      return [.schedule(.fault(step), afterMilliseconds: 1)]
    case .send(.vector(.momentum, let step, let momentum), let receivers):
      return send(step: step, own: momentum, to: receivers)
    // The honest machine reports the NaN loss that comes with the zeros.
    case .report(.nonFinite) where ownGradients.areSkipped:
      return []
    default:
      return [action]
    }
  }

  mutating func intercept(_ event: Event) -> Interception {
    switch event {
    case .gradient(_, let draw, let gradient, _, _) where draw > 0:
      if let model { estimated.update(draw: draw, gradient: gradient, at: model) }
      return Interception()
    case .gradient(_, _, let gradient, _, _) where ownWork != nil && gradient.isFinite:
      if case .computed(let momentum, _) = ownGradients {
        ownGradients = .computed(momentum: momentum, gradient: gradient)
      }
      return Interception(events: [event])
    case .overheard(.vector(.momentum, let step, let momentum), let sender):
      if momentum.count == configuration.dimension, momentum.isFinite {
        if step == clock.newest, step > overheard.newestStep { progress.deadline = clock.now + safeWait }
        overheard.record(momentum, of: sender, step: step, newestForged: progress.newestForged)
      }
      let isDue = progress.pending?.step == step || step > progress.newestOwn
      guard isDue, overheard.areComplete(at: step) else { return Interception() }
      return Interception(actions: sendForgery(step: step))
    case .timer(.fault(let step)):
      if case .skipped(let zeros, let dueStep) = ownGradients, dueStep == step {
        ownGradients = .skipped(zeros: zeros, dueStep: nil)
        return Interception(events: [.gradient(step: step, draw: 0, zeros, loss: .nan)])
      }
      guard let pending = progress.pending, pending.step == step else { return Interception() }
      let isUninformed = overheard.byStep[step] == nil
      if isUninformed && ownGradients.areSkipped {
        return Interception(actions: [.schedule(.fault(step), afterMilliseconds: timeoutMilliseconds)])
      }
      if case let rest = Int((progress.deadline - clock.now) / .milliseconds(1)), rest > 0 {
        return Interception(actions: [.schedule(.fault(step), afterMilliseconds: rest)])
      }
      return Interception(actions: sendForgery(step: step, estimating: isUninformed ? [pending.own] : nil))
    case .overheard:
      return Interception()
    default:
      return Interception(events: [event])
    }
  }
}

// MARK: - Sending

extension InformedAttack {
  /// How long the node can wait for more momentums: 80 % of the servers' grace period, if that began now. Servers
  /// that await all workers have no limit, so the node only gives up on accomplices that have fallen silent.
  private var safeWait: Duration {
    if configuration.quorums.workers.awaitsAll { return .seconds(600) }
    let settings = configuration.settings
    return min((clock.now - clock.began) * settings.graceShare, .milliseconds(settings.graceMilliseconds)) * 0.8
  }

  /// Half of the shortest time that servers wait for this node, or half of the retry interval if they do not wait.
  private var timeoutMilliseconds: Int {
    let settings = configuration.settings
    let minWait = configuration.isSynchronous ? settings.deltaMilliseconds : 50
    let wait = min(settings.graceMilliseconds, max(minWait, clock.milliseconds / 4))
    return max(1, (wait > 0 ? wait : settings.retryMilliseconds) / 2)
  }

  /// - Parameter own: the momentum that the honest machine would send.
  private mutating func send(step: Int, own: Vector, to receivers: [NodeID]) -> [Action] {
    guard step > progress.newestOwn else {
      // A server requests the vector again.
      return progress.forgeries[step].map { transmissions(of: $0, step: step, to: receivers) } ?? []
    }
    progress.newestOwn = step
    if case .computed(_, let gradient) = ownGradients { ownGradients = .computed(momentum: own, gradient: gradient) }
    progress.pending = nil
    if step > progress.newestForged {
      if overheard.areComplete(at: step) { return sendForgery(step: step) }
      if estimated.areInUse { return sendForgery(step: step, estimating: [own] + estimated.vectors) }
      progress.pending = (step, own)
    }
    let timer = Action.schedule(.fault(step), afterMilliseconds: timeoutMilliseconds)
    return (progress.pending == nil ? [] : [timer]) + requestModel(of: step + 1)
  }

  /// Requests the next model explicitly. A momentum normally doubles as this request, but the forgery leaves earlier or
  /// later than the honest momentum would.
  private func requestModel(of step: Int) -> [Action] {
    guard step < configuration.training.steps else { return [] }
    let request = configuration.requestForModel(after: step - 1)
    return [.send(request, to: configuration.modelSenders(to: node.index, at: step))]
  }

  /// - Parameter estimates: nil to use the momentums that were overheard.
  private mutating func sendForgery(step: Int, estimating estimates: [Vector]? = nil) -> [Action] {
    let known = estimates == nil ? overheard.byStep[step] ?? [] : []
    var observed = StepObservation(
      step: step, samples: estimates ?? known.map(\.vector), senders: known.map(\.sender), model: model)
    if case .computed(let momentum, let gradient) = ownGradients {
      observed.own = momentum
      observed.gradient = gradient
    }
    let vectors = forge(observed, &state)
    overheard.forget(through: step)
    progress.newestForged = step
    if let waiting = progress.pending?.step, waiting <= step { progress.pending = nil }
    progress.forgeries[step] = vectors
    let expired = step - configuration.settings.retainedSteps
    progress.forgeries = progress.forgeries.filter { $0.key > expired }
    return transmissions(of: vectors, step: step, to: configuration.quorums.serverIDs)
      + [.report(.forged(step: step, samples: observed.samples.count, areOverheard: estimates == nil))]
  }

  private func transmissions(of vectors: [Vector], step: Int, to servers: [NodeID]) -> [Action] {
    let omitted = omittedServers(step)
    let servers = servers.filter { !omitted.contains($0) }
    if vectors.count == 1 { return [.send(.vector(.momentum, step: step, vectors[0]), to: servers)] }
    return servers.compactMap { server in
      configuration.quorums.position(of: server).map {
        .send(.vector(.momentum, step: step, vectors[$0]), to: [server])
      }
    }
  }
}
