import ByzNumerics
import ByzProtocol
import ByzText

/// Two halves of the honest servers, which colluding workers and servers drive apart.
///
/// Each half should get its own vector, but two signed vectors would prove that the sender equivocates. In a signed
/// run, attackers therefore withhold by default: they send the first half its vector, and the second half nothing.
struct ServerHalves: Sendable {
  static let withhold = Parameter.integer(
    "withhold", nil, in: 0...1, "1 to send nothing in place of the second of two vectors; by default 1 in a signed run")

  /// The honest servers at the end of slow links, or else the smaller half. All other servers get the first vector.
  let second: [NodeID]
  /// Whether slow links keep messages from the second half.
  let isSecondCutOff: Bool
  /// The last f honest workers, whose median model the attackers steer to the second half. MDA can drop all f of them.
  let minority: [NodeID]
  private let setting: FaultSetting

  /// A shift that takes a weight outside of the honest servers' values.
  private static let far: Float = 100

  init(_ setting: FaultSetting) {
    self.setting = setting
    let honest = setting.honestServers
    let delayed = honest.filter { server in setting.faultPlan.slowLinks.contains { $0.receivers.contains(server) } }
    isSecondCutOff = !delayed.isEmpty && delayed != honest
    second = isSecondCutOff ? delayed : Array(honest.suffix(honest.count / 2))
    let quorums = setting.configuration.quorums
    minority = Array(setting.faultPlan.honestWorkers(in: quorums).suffix(quorums.workers.byzantine))
  }

  var withholds: Bool {
    setting.optional("withhold").map { $0 == 1 } ?? setting.configuration.areVectorsSigned
  }

  /// For each server, the vector of its half.
  func byServer<Value>(_ vectors: (first: Value, second: Value)) -> [Value] {
    setting.configuration.quorums.serverIDs.map { second.contains($0) ? vectors.second : vectors.first }
  }

  /// The attack of a worker that sends each half its own momentum.
  func pushing(
    _ forge: @escaping @Sendable (StepObservation, Moments, inout AttackState) -> (first: Vector, second: Vector)
  ) -> InformedAttack {
    var attack = setting.informed { observed, state in
      byServer(forge(observed, LittleIsEnough.moments(of: observed.samples), &state))
    }
    if withholds { attack.omittedServers = { _ in second } }
    return attack
  }

  /// Replaces the model that `action` sends by an outlier: it subtracts `far` times `signs` from the trained
  /// parameters. For receivers in `opposed`, it uses `others` as the signs, or else the opposite signs. If the
  /// attackers withhold, those receivers get nothing.
  func shifting(_ action: Action, against signs: Vector, except opposed: [NodeID] = [], with others: Vector? = nil)
    -> [Action]
  {
    guard case .send(.vector(let kind, let step, let model), let receivers) = action else { return [action] }
    // Statistics and optimizer state stay true.
    let rest = setting.configuration.length(of: kind) - setting.configuration.trained.count
    func send(against signs: Vector, to receivers: [NodeID]) -> [Action] {
      if receivers.isEmpty { return [] }
      let shifted = model.dropLast(rest).adding(-Self.far, times: signs).joined(withLast: rest, of: model)
      return [.send(.vector(kind, step: step, shifted), to: receivers)]
    }
    return send(against: signs, to: receivers.filter { !opposed.contains($0) })
      + send(against: others ?? signs.scaled(by: -1), to: withholds ? [] : receivers.filter(opposed.contains))
  }
}
