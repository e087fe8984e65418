/// What a server does when peers leave (`Departures`).
extension ServerMachine {
  /// How often a late server requests what it lacks before it blames those that left. It may only have fallen behind.
  private static let requestsBeforeStall = 4

  public func departure(of peer: NodeID) -> Int? { departures.steps[peer] }

  mutating func noteReturn(of peer: NodeID, at step: Int? = nil) {
    if departures.forget(peer, seenAt: step) { lingering.expect(peer) }
  }

  /// Stops if no quorum of this step can arrive; nil otherwise.
  mutating func stopIfDeserted() -> [Action]? {
    guard case .collecting = phase, departures.areTooMany(of: .worker, at: step) else { return nil }
    return stop(after: .worker)
  }

  /// Whether requests have not helped for so long that those that left may be the reason.
  private var hasWaitedInVain: Bool { wait.requestCount >= Self.requestsBeforeStall && waitPolicy.isLate(at: now) }

  /// Stops if this server cannot reach the step at which too many peers left; nil otherwise.
  mutating func stopIfLeftBehind() -> [Action]? {
    guard hasWaitedInVain, let role = [Role.worker, .server].first(where: { departures.areTooMany(of: $0) }) else {
      return nil
    }
    return stop(after: role)
  }

  /// Reports once in a step that the quorum is missing after workers have left.
  mutating func reportStall() -> [Action] {
    guard case .collecting = phase, hasWaitedInVain, stalledStep != step,
      !momentums.absent(at: step, after: departures).isEmpty,
      momentums.inbox.count(of: step) < momentums.quorum(of: step, after: departures) || lacksCommonQuorum
    else { return [] }
    stalledStep = step
    return [.notify(.stalled(left: departures.of(.worker)))]
  }

  private mutating func stop(after role: Role) -> [Action] {
    phase = .lingering
    return [.notify(.stopped(left: departures.of(role)))]
      + lingering.begin(saying: .left(step: step), forMilliseconds: waitPolicy.lingerMilliseconds)
  }
}
