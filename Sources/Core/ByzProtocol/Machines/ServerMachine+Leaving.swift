/// What a server does when peers leave (`Departures`).
extension ServerMachine {
  /// How often a late server requests what it lacks before it blames those that left. It may only have fallen behind.
  private static let requestsBeforeStall = 4

  package func departure(of peer: NodeID) -> Int? { inputs.departures.steps[peer] }

  mutating func noteReturn(of peer: NodeID, at step: Int? = nil) {
    if inputs.departures.forget(peer, seenAt: step) { lingering.expect(peer) }
  }

  /// Whether no quorum of this step can arrive.
  var isDeserted: Bool {
    guard case .collecting = phase, inputs.departures.areTooMany(of: .worker, at: step) else { return false }
    return !inputs.hasQuorum && inputs.agreement?.isUnderWay != true
  }

  /// Whether the servers have quorums, but not a common one. That needs more than f_w workers that fail or leave.
  private var lacksCommonQuorum: Bool {
    guard inputs.agreement?.isGraceOver == true, inputs.agreement?.isUnderWay == false else { return false }
    let limit = configuration.startGraceMilliseconds + configuration.agreementTimeoutMilliseconds
    return (now - inputs.wait.startedAt).wholeMilliseconds > limit
  }

  /// Whether requests have not helped for so long that those that left may be the reason.
  private var hasWaitedInVain: Bool {
    inputs.wait.requestCount >= Self.requestsBeforeStall && inputs.waitPolicy.isLate(at: now)
  }

  /// Stops if this server cannot reach the step at which too many peers left; nil otherwise.
  mutating func stopIfLeftBehind() -> [Action]? {
    guard hasWaitedInVain, let role = [Role.worker, .server].first(where: { inputs.departures.areTooMany(of: $0) })
    else {
      return nil
    }
    return stop(after: role)
  }

  /// Reports once in a step that the quorum is missing after workers have left.
  mutating func reportStall() -> [Action] {
    guard case .collecting = phase, hasWaitedInVain, stalledStep != step,
      !inputs.momentums.absent(at: step, after: inputs.departures).isEmpty, !inputs.hasQuorum || lacksCommonQuorum
    else { return [] }
    stalledStep = step
    return [.notify(.stalled(left: inputs.departures.of(.worker)))]
  }

  mutating func stop(after role: Role) -> [Action] {
    phase = .lingering
    progress.stage = .stopped
    return [.notify(.stopped(left: inputs.departures.of(role)))]
      + lingering.begin(saying: .left(step: step), forMilliseconds: inputs.waitPolicy.lingerMilliseconds)
  }
}
