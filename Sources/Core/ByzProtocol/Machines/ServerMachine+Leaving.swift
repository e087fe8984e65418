/// What a server does when peers leave (`Departures`).
extension ServerMachine {
  /// The number of retries before a late server assumes that departed peers are the cause, and not its own lag.
  private static let requestsBeforeStall = 4

  package func departure(of peer: NodeID) -> Int? { inputs.departures.steps[peer] }

  /// Whether so many workers have left that this step cannot get a quorum.
  var haveTooManyWorkersLeft: Bool {
    guard case .collecting = phase, inputs.departures.areTooMany(of: .worker, at: step) else { return false }
    return !inputs.hasQuorum && inputs.agreement?.isUnderWay != true
  }

  /// Whether the vote on the inputs is long overdue, which suggests that the servers have too few momentums in common.
  /// That takes more than f_w failed or departed workers.
  private var lacksCommonQuorum: Bool {
    guard inputs.agreement?.isGraceOver == true, inputs.agreement?.isUnderWay == false else { return false }
    let limit = configuration.startGraceMilliseconds + configuration.agreementTimeoutMilliseconds
    return (now - inputs.wait.startedAt).wholeMilliseconds > limit
  }

  /// Whether the step is late and `requestsBeforeStall` retries have not helped.
  private var haveRetriesFailed: Bool {
    inputs.wait.requestCount >= Self.requestsBeforeStall && inputs.waitPolicy.isLate(at: now)
  }

  /// Stops if this server cannot reach the step at which too many peers left; nil otherwise.
  mutating func stopIfLeftBehind() -> [Action]? {
    guard haveRetriesFailed, let role = [Role.worker, .server].first(where: { inputs.departures.areTooMany(of: $0) })
    else {
      return nil
    }
    return stop(after: role)
  }

  /// Reports once in a step that the quorum is missing after workers have left.
  mutating func reportStall() -> [Action] {
    guard case .collecting = phase, haveRetriesFailed, stalledStep != step,
      !inputs.momentums.absent(at: step, after: inputs.departures).isEmpty, !inputs.hasQuorum || lacksCommonQuorum
    else { return [] }
    stalledStep = step
    return [.notify(.stalled(left: inputs.departures.of(.worker)))]
  }

  mutating func stop(after role: Role) -> [Action] {
    phase = .lingering
    progress.stage = .stopped
    return [.notify(.stopped(left: inputs.departures.of(role))), .send(.left(step: step), to: others + workers)]
  }
}
