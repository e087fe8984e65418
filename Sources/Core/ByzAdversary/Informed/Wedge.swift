import ByzNumerics
import ByzProtocol
import ByzText

/// The attack `wedge`, of workers and servers together. It ruins the model if gathers fail to pull the honest servers'
/// models together.
///
/// 1. The workers push the last layer of half of the honest servers towards output 0, and that of the others away.
/// 2. The servers make the second half the median of all honest workers. So these repair only that half, and never see
///    the poisoned one.
/// 3. In gathers, the servers side with each receiver's own half, so that the halves stay apart.
/// 4. In the last gather, they side with the poisoned half.
///
/// The servers' agreement on inputs defeats this, unless slow links keep some honest servers' messages from the second
/// half. The attacking servers then send that half their votes, which start its deadlines. They withhold their relays
/// and decisions, so that it gives up each agreement. In gathers, only that half gets their model. They also echo each
/// honest server's report of the models that it holds, so that it counts them as witnesses.
struct Wedge: Sendable {
  static let parameters: [Parameter] = [
    .push(1.5, "the workers' shift, in standard deviations"),
    .integer("pause", nil, in: 2...1e9, "it rests in every so many gathers, and in the steps before them"),
    ServerHalves.withhold,
  ]

  private let setting: FaultSetting
  private let halves: ServerHalves
  /// A step against these signs poisons a model.
  private let signs: Vector

  init(_ setting: FaultSetting) {
    self.setting = setting
    halves = ServerHalves(setting)
    let count = setting.configuration.dimension - setting.configuration.statistics
    signs =
      setting.lastMatrix?.replacingOutputs(in: Vector(repeating: 0, count: count)) { $0 == 0 ? -1 : 1 }
      ?? Vector(repeating: -1, count: count)
  }

  var fault: any Fault {
    if setting.node.role == .server { return OnServer(attack: self) }
    let push = setting.float("push")
    var attack = halves.pushing { observed, honest, _ in
      let shift = signs.signs(times: honest.deviation).scaled(by: rests(at: observed.step) ? 0 : push)
      return (honest.mean.adding(1, times: shift), honest.mean.adding(-1, times: shift))
    }
    if halves.withholds { attack.omittedServers = { rests(at: $0) ? [] : halves.second } }
    return attack
  }

  private func rests(at step: Int) -> Bool {
    let nextGather = step / setting.configuration.training.gatherEvery + 1
    return setting.optional("pause").map { nextGather.isMultiple(of: Int($0)) } ?? false
  }

  /// What a server does in place of `action`, which sends its model for the gather of `step`.
  private func gathering(_ action: Action, at step: Int) -> [Action] {
    let training = setting.configuration.training
    if step + training.gatherEvery >= training.steps { return halves.shifting(action, against: signs) }
    guard halves.isSecondCutOff else { return halves.shifting(action, against: signs, except: halves.second) }
    let first = setting.configuration.quorums.serverIDs.filter { !halves.second.contains($0) }
    return halves.shifting(action, against: signs.scaled(by: -1), except: first)
  }

  private struct OnServer: Fault {
    let attack: Wedge

    func intercept(_ event: Event) -> Interception {
      guard case .received(.agreement(let received), let sender, _) = event, received.report != nil else {
        return Interception(events: [event])
      }
      var echo = AgreementMessage(received.instance)
      echo.report = received.report
      let isHonest = attack.setting.honestServers.contains(sender)
      return Interception(events: [event], actions: isHonest ? [.send(.agreement(echo), to: [sender])] : [])
    }

    func rewrite(_ action: Action) -> [Action] {
      guard let (message, receivers) = action.transmission, let step = message.step, !attack.rests(at: step) else {
        return [action]
      }
      let halves = attack.halves
      switch message {
      case .vector(.model, _, _):
        return halves.shifting(action, against: attack.signs.scaled(by: -1))
      case .vector(.gatherModel, _, _):
        return attack.gathering(action, at: step)
      case .agreement(var full):
        full.report = nil
        var vote = full
        vote.rounds = Array(vote.rounds.prefix(1))
        vote.decision = nil
        return receivers.map { receiver in
          let isMisled = halves.isSecondCutOff && halves.second.contains(receiver)
          return attack.setting.honestServers.contains(receiver)
            ? .send(.agreement(isMisled ? vote : full), to: [receiver]) : action.addressed(to: [receiver])
        }
      case .forwarded:
        return []
      default:
        return [action]
      }
    }
  }
}

extension Schedule.SlowLinks {
  /// The links that `wedge` needs if the last f servers attack: the messages of the first f servers are late at the
  /// last f honest ones, and at all workers.
  package static func forWedge(in quorums: Quorums, delay: Double) -> Self {
    let byzantine = quorums.servers.byzantine
    let honest = quorums.serverIDs.dropLast(byzantine)
    return Self(from: honest.prefix(byzantine), to: honest.suffix(byzantine) + quorums.workerIDs, delay: delay)
  }
}
