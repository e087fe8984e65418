import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText

/// The attack `split-view`, of workers and servers together. It changes phase at two steps, the turn and the onset.
///
/// 1. Between gathers, the workers push one half of the honest servers towards larger hidden units, and the other half
///    towards smaller ones.
/// 2. The servers send some honest workers a model far above both halves, and the others one far below. That decides
///    which half is a worker's median. So honest workers train on different models, and their momentums differ as if
///    their data did. This lets the attackers push further.
/// 3. In gathers, the servers keep the halves apart. From the turn on, they do so only in the last layer, and
///    otherwise side with the larger units.
/// 4. From the onset on, the workers make the last layer swing, as in `resonant-growth`.
struct SplitView: Sendable {
  static let parameters: [Parameter] = [
    Parameter(
      name: "turn", defaultValue: 0.3, explanation: "the share of the steps after which servers bias the gathers",
      range: 0...1),
    .push(1.2, "the workers' shift after the turn, in honest standard deviations"),
    .onset(0.8, of: "workers make the last layer swing"), ServerHalves.withhold,
  ]

  /// After the onset: the weight of the last layer in the direction of the search, where other layers have 1.
  private static let swingWeight: Float = 80
  /// Before the turn, workers go this many times as far from the honest mean as the honest majority is.
  private static let leadFactor: Float = 2
  /// Before the turn, in honest standard deviations: a constant that workers add to that shift, and the minimum shift.
  private static let extraPush: Float = 0.7
  private static let minPush: Float = 0.4
  /// The shift of the last layer before the onset, in the same unit.
  private static let headPush: Float = 0.5

  private let setting: FaultSetting
  private let directions: SplitDirections
  /// The units of the first half grow.
  private let halves: ServerHalves
  private let turn, onset: Int

  init(_ setting: FaultSetting) {
    self.setting = setting
    directions = SplitDirections(setting)
    halves = ServerHalves(setting)
    turn = setting.step(atShare: setting.number("turn"))
    onset = setting.step(atShare: setting.number("onset"))
  }

  var fault: any Fault { setting.node.role == .server ? OnServer(attack: self) : onWorker }

  private var head: Range<Int> { directions.head }
}

// MARK: - Workers

extension SplitView {
  private var onWorker: InformedAttack {
    let search = setting.search
    return halves.pushing { observed, honest, state in
      defer { state.mean = honest.mean }
      if let layer = directions.layer { state.input.add(layer.meanInput(in: observed.samples, honest)) }
      let previous = state.mean
      func forgery(towards signs: Vector) -> Vector {
        guard observed.step >= onset, let previous else { return push(towards: signs, knowing: observed, honest) }
        let swing = previous.adding(-1, times: honest.mean).signs(times: honest.deviation).part(head).scaled(
          by: Self.swingWeight)
        let direction = signs.signs(times: honest.deviation).replacing(from: head.lowerBound, with: swing)
        let others = search.others(knowing: observed, honest)
        return search.forgeries(along: direction, among: others, memories: [RuleMemory()])[0]
      }
      let growth = directions.growth(for: state.input)
      return (forgery(towards: growth), forgery(towards: growth.scaled(by: -1)))
    }
  }

  private func push(towards signs: Vector, knowing observed: StepObservation, _ honest: Moments) -> Vector {
    let unit = signs.signs(times: honest.deviation)
    let near = zip(observed.senders, observed.samples).filter { !halves.minority.contains($0.0) }.map(\.1)
    var offset = unit.scaled(by: setting.float("push"))
    if observed.step < turn, !near.isEmpty {
      // Stay near the honest majority, which trains on one model, so that MDA drops the minority.
      let lead = Forgery.mean(of: near).adding(-1, times: honest.mean)
      offset = Vector.elementwise(signs, lead, honest.deviation) { sign, lead, deviation in
        sign * max(Self.leadFactor * sign * lead + Self.extraPush * deviation, Self.minPush * deviation)
      }
    }
    return honest.mean.adding(
      1, times: offset.replacing(from: head.lowerBound, with: unit.part(head).scaled(by: Self.headPush)))
  }
}

// MARK: - Servers

extension SplitView {
  private struct OnServer: Fault {
    let attack: SplitView
    private var input = MeanInput()
    /// Honest momentums that have not entered `input` yet.
    private var samples: [Vector] = []

    init(attack: SplitView) { self.attack = attack }

    mutating func intercept(_ event: Event) -> Interception {
      let configuration = attack.setting.configuration
      if case .received(.vector(.momentum, _, let momentum), let sender, _) = event,
        let layer = attack.directions.layer,
        attack.setting.faultPlan.faults[sender] == nil, momentum.count == configuration.length(of: .momentum),
        momentum.isFinite
      {
        samples.append(momentum)
        if samples.count == configuration.quorums.workers.quorum {
          input.add(layer.meanInput(in: samples, LittleIsEnough.moments(of: samples)))
          samples = []
        }
      }
      return Interception(events: [event])
    }

    func rewrite(_ action: Action) -> [Action] {
      switch action {
      case .send(.vector(.model, _, _), _):
        return attack.halves.shifting(
          action, against: attack.directions.separation(for: input), except: attack.halves.minority)
      case .send(.vector(.gatherModel, let step, _), _):
        let growth = attack.directions.growth(for: input)
        let halves = attack.halves
        if step < attack.turn { return halves.shifting(action, against: growth, except: halves.second) }
        if halves.withholds { return halves.shifting(action, against: growth.scaling(attack.head, by: 0)) }
        return halves.shifting(
          action, against: growth, except: halves.second, with: growth.scaling(attack.head, by: -1))
      default:
        return [action]
      }
    }
  }
}
