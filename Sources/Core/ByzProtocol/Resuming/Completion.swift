/// Decides when a node that has completed the run may end.
///
/// A node that has ended is not started again. If it ended while too many servers were down, these could never
/// complete. So it waits until q_ps servers have completed the run, in any generation, and repeats steps with them if
/// necessary. It gives up when nothing has happened for 100 times as long as it lingers otherwise.
///
/// That does not ensure that workers get the final model: a Byzantine server can say that it is done and withhold its
/// model, and messages can be lost. So a server also waits for recently active peers that are not done, in case they
/// have a short outage. This wait is limited, because they may have crashed or be lying, or their `done` may be lost.
struct Completion {
  /// What the machine of this generation does.
  enum Stage {
    /// It takes steps. If the node has a result already, it repeats them for other nodes.
    case training
    /// It has said that it is done or leaves, and only serves its peers.
    case lingering
  }

  private let id: NodeID
  private let configuration: ProtocolConfiguration
  private(set) var stage = Stage.training
  /// How often in a row the timer has ended without any progress.
  private var idleWaits = 0

  /// How often the timer has ended during what may be an outage.
  private var outageWaits = 0
  /// When each peer last sent anything to this process.
  private var lastHeard: [NodeID: Duration] = [:]
  /// When each worker first said in this generation that it is done, unless it has begun again since.
  private var doneAt: [NodeID: Duration] = [:]

  private static let maxIdleWaits = 100
  /// How long a worker counts as running after its last message, in multiples of `retry_ms`. A server asks it three
  /// times in that period.
  private static let retriesForAnswer = 6
  /// A node that has just crashed delays the end of a run by this time.
  private static let maxOutageMilliseconds = 15_000

  init(of id: NodeID, in configuration: ProtocolConfiguration) {
    self.id = id
    self.configuration = configuration
  }

  private var timer: Action { .schedule(.linger, afterMilliseconds: configuration.settings.lingerMilliseconds) }

  /// Resets the stage for the machine of a new generation or process.
  mutating func begin(with state: CrossGenerationState) -> [Action] {
    stage = .training
    doneAt = [:]
    return state.result == nil ? [] : [timer]
  }

  mutating func hear(_ message: Message, from peer: NodeID, at time: Duration) {
    lastHeard[peer] = time
    if case .done = message, peer.role == .worker, doneAt[peer] == nil { doneAt[peer] = time }
    if case .generation(let vote) = message, vote.isRestarted, !vote.isLingering { doneAt[peer] = nil }
  }

  /// Whether enough workers would still be running to enter a new generation. f_w liars cannot make this false.
  ///
  /// Once q_ps servers are done, a worker that is done may end after `linger_ms`. It counts for half of that time,
  /// which leaves the other half for the vote. But attackers can tell a worker and this server different things about
  /// being done, so a worker must also answer this server's votes.
  func hasWorkersForGeneration(_ state: CrossGenerationState, at time: Duration) -> Bool {
    let settings = configuration.settings
    let mayEnd = !lacksServers(state)
    let present = lastHeard.count { peer, heardAt in
      let isEnding = mayEnd && time - (doneAt[peer] ?? time) > .milliseconds(settings.lingerMilliseconds) / 2
      let answers = time - heardAt <= .milliseconds(Self.retriesForAnswer * settings.retryMilliseconds)
      return peer.role == .worker && answers && !isEnding
    }
    return present >= configuration.quorums.workersForGeneration
  }

  private func lacksServers(_ state: CrossGenerationState) -> Bool {
    state.finished.count { $0.role == .server } < configuration.quorums.servers.quorum
  }

  mutating func noteProgress() { idleWaits = 0 }

  /// Records that `machine` takes no further step, and returns what must precede its farewell. Others end when a server
  /// says that it is done, so its model must be on its disk by then.
  mutating func noteEnd(of machine: any TrainingMachine, _ state: inout CrossGenerationState) -> [Action] {
    stage = .lingering
    guard machine.progress.stage == .completed else { return [] }
    let last = Array(machine.checkpoints.suffix(1))
    state.result = last
    state.finished.insert(id)
    guard id.role == .server else { return [] }
    state.durable.hasCompleted = true
    return last.map { .save($0) } + [.persistGenerations(state.durable)]
  }

  /// Whether an honest worker waits for the final model, which restarted servers may be unable to sign. Only servers
  /// know that.
  func mayLackFinalModels(_ state: CrossGenerationState, knowsOfRestart: Bool) -> Bool {
    guard id.role == .server, state.result != nil else { return false }
    let workers = configuration.quorums.workers
    let waiting = workers.count - state.finished.count { $0.role == .worker }
    return waiting > workers.byzantine && (stage == .training || knowsOfRestart)
  }

  /// Handles the linger timer of a node that has completed the run. Returns nil if the wrapped machine should handle
  /// the timer, and so finish the node.
  ///
  /// - Parameter isStalled: whether the run has made no step for long. Steps that are repeated may be slow.
  mutating func endWait(_ state: CrossGenerationState, knowsOfRestart: Bool, isStalled: Bool, at time: Duration)
    -> [Action]?
  {
    if lacksServers(state) || mayLackFinalModels(state, knowsOfRestart: knowsOfRestart) {
      if stage == .lingering || isStalled { idleWaits += 1 }
      if idleWaits < Self.maxIdleWaits { return [timer] }
    } else if id.role == .server, waitsOutOutage(state, at: time) {
      return [timer]
    }
    if stage == .lingering { return nil }
    // The result is of an earlier generation or process.
    guard let last = state.result?.last, let model = last.model else { return [.finish] }
    return [.report(.resumed(step: last.step, parameters: model)), .finish]
  }

  /// Whether a peer that is not done has sent anything recently. One that keeps sending can only double the wait.
  private mutating func waitsOutOutage(_ state: CrossGenerationState, at time: Duration) -> Bool {
    let linger = configuration.settings.lingerMilliseconds
    let unfinished = lastHeard.filter { !state.finished.contains($0.key) && !state.convicted.contains($0.key) }
    let hasHonestWorker = unfinished.keys.count { $0.role == .worker } > configuration.quorums.workers.byzantine
    let outage = min(5 * linger, Self.maxOutageMilliseconds) * (hasHonestWorker ? 4 : 1)
    guard unfinished.values.contains(where: { time - $0 < .milliseconds(outage) }) else { return false }
    outageWaits += 1
    return outageWaits * linger < 2 * outage
  }
}
