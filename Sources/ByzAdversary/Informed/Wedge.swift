import ByzNumerics
import ByzProtocol
import ByzText

/// The attack `wedge`, of workers and servers together. It ruins the model wherever gathers fail to contract.
///
/// 1. The workers push the last layer of half of the honest servers towards output 0, and that of the others away.
/// 2. The servers make the second half the median of all honest workers. So these repair only that half, and never see
///    the poisoned one.
/// 3. In gathers, the servers side with each receiver's own half, so that the halves stay apart.
/// 4. In the last gather, they side with the poisoned half.
struct Wedge: Sendable {
  static let parameters = [Parameter.push(1.5, "the workers' shift, in standard deviations"), ServerHalves.withhold]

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
    return halves.pushing { _, honest, _ in
      let unit = signs.signs(times: honest.deviation)
      return (honest.mean.adding(push, times: unit), honest.mean.adding(-push, times: unit))
    }
  }

  private struct OnServer: Fault {
    let attack: Wedge

    func rewrite(_ action: Action) -> [Action] {
      let training = attack.setting.configuration.training
      switch action {
      case .send(.vector(.model, _, _), _):
        return attack.halves.shifting(action, against: attack.signs.scaled(by: -1))
      case .send(.vector(.gatherModel, let step, _), _):
        let isLast = step + training.gatherEvery >= training.steps
        return attack.halves.shifting(action, against: attack.signs, except: isLast ? [] : attack.halves.second)
      default:
        return [action]
      }
    }
  }
}
