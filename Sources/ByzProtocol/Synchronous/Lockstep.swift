/// Keeps the honest servers of a synchronous run within one step of each other, where one that falls behind may be
/// unable to catch up.
///
/// A Byzantine worker can make one server wait for Delta in every step, and answer the others at once. That server
/// would fall behind without any late message. So each server announces the steps that it begins. With its quorum of
/// momentums of step t, it waits for the servers that have announced t - 1, but not t. Its grace period begins after
/// that. The wait ends at the latest
///
/// - Delta / 2 after f_ps + 1 others have announced t + 1,
/// - 4 Delta after q_ps servers, itself included, have announced t,
/// - 8 Delta after it began.
///
/// No wait ends before all honest servers have announced t, if n_ps > 3 f_ps and messages take less than Delta / 2.
/// `Documentation/concepts/synchrony.md` has the proof. A server that crashes costs one wait, since the others are two
/// steps ahead after it.
struct Lockstep {
  private let configuration: ProtocolConfiguration
  private var others: [NodeID]
  /// The newest step that each server has announced.
  private var reached: [NodeID: Int] = [:]
  private var step: Int?
  /// The shortest timeout that has been set in this step, in milliseconds.
  private var timeout = Int.max
  private var isOver = false

  init(with others: [NodeID], _ configuration: ProtocolConfiguration) {
    self.others = others
    self.configuration = configuration
  }

  mutating func begin(_ step: Int) -> [Action] {
    // Servers start one after the other, so the first announcement may be lost.
    if self.step == nil { for server in others { note(server, reached: step) } }
    self.step = step
    timeout = .max
    isOver = false
    return [.send(.request(.momentum, step: step), to: others)]
  }

  mutating func note(_ server: NodeID, reached step: Int) { reached[server] = max(reached[server] ?? 0, step) }

  mutating func exclude(_ server: NodeID) { others.removeAll { $0 == server } }

  /// The actions of a server that has its quorum of momentums and must still wait; nil if its grace period of `grace`
  /// milliseconds may begin.
  mutating func hold(grace: Int) -> [Action]? {
    guard let step, !isOver else { return nil }
    let steps = others.compactMap { reached[$0] }
    let servers = configuration.quorums.servers
    let maxWait = configuration.lockstepMilliseconds(at: step, grace: grace)
    let due =
      steps.count { $0 > step } > servers.byzantine
      ? configuration.settings.delay.milliseconds / 2
      : steps.count { $0 >= step } + 1 >= servers.quorum ? maxWait / 2 : maxWait
    isOver = due == 0 || !steps.contains(step - 1)
    if isOver { return nil }
    guard due < timeout else { return [] }
    timeout = due
    return [.schedule(.grace(.model, step: step), afterMilliseconds: due)]
  }

  /// The first timeout of a step ends its wait.
  mutating func end(_ timer: Timer) {
    if let step, timer == .grace(.model, step: step) { isOver = true }
  }
}

extension ProtocolConfiguration {
  /// Whether servers wait for each other in every step (`Lockstep`): the run is synchronous, and 3 f_ps < n_ps <= 4
  /// f_ps.
  ///
  /// More servers can always catch up. With fewer, the waits would let a Byzantine server make an honest one late for a
  /// gather.
  public var keepsLockstep: Bool {
    training.mode.isSynchronous && quorums.hasServerMajority && quorums.servers.count <= 4 * quorums.servers.byzantine
  }

  /// The longest wait for other servers at `step`: 8 Delta, or more if another server's grace period can be longer than
  /// Delta.
  ///
  /// Delta is the bound from the topology, because a Byzantine worker can raise the measured one at a single server.
  ///
  /// - Parameters:
  ///   - step: the step that the others must begin.
  ///   - grace: the waiting server's own grace period for momentums, in milliseconds.
  package func lockstepMilliseconds(at step: Int, grace: Int) -> Int {
    let delta = settings.delay.milliseconds
    return 2 * (3 * delta + max(delta, grace, step == 1 ? startGraceMilliseconds : 0))
  }
}
