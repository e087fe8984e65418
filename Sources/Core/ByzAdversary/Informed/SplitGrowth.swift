import ByzNumerics
import ByzProtocol
import ByzText

/// The attack `split-growth`: a variant of `SplitView` for runs with frequent gathers, in which the two halves of the
/// honest servers (`ServerHalves`) have little time to drift apart.
///
/// Its workers raise the hidden units of all servers in disguise, as in `lock-out`, and push only the last layer apart.
/// Larger units magnify a small difference there. That makes honest momentums differ, which in turn lets the units grow
/// faster.
struct SplitGrowth: Sendable {
  /// In standard deviations: the sum of the default pushes between two gathers, and each push of workers that withhold.
  private static let pushPerGather = 1.5
  private static let withholdingPush = 1.25
  private static let maxBurst = 2

  static let parameters: [Parameter] = [
    .push(
      nil,
      "the shift of the last layer, in standard deviations; "
        + "by default \(pushPerGather) / gather_every, or \(withholdingPush) if workers withhold"),
    .onset(0.9, of: "workers raise the loss"),
    Parameter(
      name: "goal", defaultValue: 1.2, explanation: "the workers' lasting deviation, in honest standard deviations",
      range: 0...1e3),
    LockOut.lastWeight, ServerHalves.withhold,
    .integer(
      "burst", nil, in: 0...1e9,
      "in how many steps after each gather workers withhold; by default \(maxBurst), but at most half of them"),
  ]

  private let setting: FaultSetting
  private let directions: SplitDirections
  private let halves: ServerHalves
  private let onset: Int

  init(_ setting: FaultSetting) {
    self.setting = setting
    directions = SplitDirections(setting)
    halves = ServerHalves(setting)
    onset = setting.step(atShare: setting.number("onset"))
  }

  var fault: any Fault {
    guard setting.node.role == .server else { return onWorker }
    return OnServer(
      halves: halves, growth: directions.onlyInHead(directions.growth(for: MeanInput())),
      separation: directions.onlyInHead(directions.separation(for: MeanInput())))
  }

  private var onWorker: InformedAttack {
    let interval = Double(setting.configuration.training.gatherEvery)
    let push = Float(
      setting.optional("push") ?? (halves.withholds ? Self.withholdingPush : Self.pushPerGather / interval))
    var attack = LockOut(setting).attack { forgeries, step, honest in
      guard splits(at: step) else { return [forgeries] }
      let offset = directions.onlyInHead(honest.deviation)
      func shifted(by factor: Float) -> [Vector] { forgeries.map { $0.adding(factor, times: offset) } }
      return halves.byServer((shifted(by: -push), shifted(by: push)))
    }
    if halves.withholds {
      attack.omittedServers = { [skipped = attack.omittedServers] in
        splits(at: $0) ? halves.second + skipped($0) : skipped($0)
      }
    }
    return attack
  }

  /// Whether the workers treat the halves differently in `step`.
  ///
  /// A withheld vector does not help to raise the activations, and after three in a row, servers stop waiting for the
  /// worker. So workers withhold only a few. They do so right after a gather, when the halves stay apart the longest.
  private func splits(at step: Int) -> Bool {
    guard halves.withholds else { return true }
    let interval = setting.configuration.training.gatherEvery
    let burst = setting.optional("burst").map { Int($0) } ?? min(Self.maxBurst, interval / 2)
    return step >= interval && step < onset && step % interval < burst
  }

  private struct OnServer: Fault {
    let halves: ServerHalves
    let growth, separation: Vector

    func rewrite(_ action: Action) -> [Action] {
      switch action {
      case .send(.vector(.model, _, _), _): halves.shifting(action, against: separation, except: halves.minority)
      case .send(.vector(.gatherModel, _, _), _): halves.shifting(action, against: growth, except: halves.second)
      default: [action]
      }
    }
  }
}
