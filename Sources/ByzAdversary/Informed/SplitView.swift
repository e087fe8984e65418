import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText

/// The attacks `split-view` and `split-growth`, of workers and servers together. The first one works like this:
///
/// 1. Between gathers, the workers push one half of the honest servers towards larger hidden units, and the other half
///    towards smaller ones.
/// 2. The servers send some honest workers a model far above both halves, and the others one far below. That decides
///    which half is a worker's median. So honest workers train on different models, and their momentums differ as if
///    their data did. This lets the attackers push further.
/// 3. In gathers, the servers keep the halves apart. From the turn on, they do so only in the last layer, and
///    otherwise side with the larger units.
/// 4. From the onset on, the workers make the last layer swing, as in `resonant-growth`.
///
/// `split-growth` was made for frequent gathers, which leave the halves little time to part. Its workers raise the
/// hidden units of all servers in disguise, as in `lock-out`, and push only the last layer apart. Larger units magnify
/// a small difference there. That makes honest momentums differ, which in turn lets the units grow faster.
struct SplitView: Sendable {
  static let parameters: [Parameter] = [
    Parameter(
      name: "turn", defaultValue: 0.3, explanation: "the share of the steps after which servers bias the gathers",
      range: 0...1),
    Parameter(
      name: "push", defaultValue: 1.2, explanation: "the workers' shift after the turn, in honest standard deviations",
      range: 0...1e3),
    Parameter(
      name: "onset", defaultValue: 0.8,
      explanation: "the share of the steps after which workers make the last layer swing", range: 0...1),
    ServerHalves.withhold,
  ]

  private let setting: FaultSetting
  private let layer: HiddenLayer?
  /// The trained elements from the last matrix on.
  private let head: Range<Int>
  /// The units of the first half grow.
  private let halves: ServerHalves
  /// The honest workers that see the smaller units. They are as many as MDA leaves out.
  private let minority: [NodeID]
  private let turn, onset: Int

  init(_ setting: FaultSetting) {
    self.setting = setting
    layer = setting.layers.first
    let count = setting.configuration.dimension - setting.configuration.statistics
    head = (setting.lastMatrix?.range.lowerBound ?? count)..<count
    let quorums = setting.configuration.quorums
    halves = ServerHalves(setting)
    minority = Array(setting.faultPlan.honestWorkers(in: quorums).suffix(quorums.workers.byzantine))
    turn = setting.step("turn") ?? 0
    onset = setting.step(atShare: setting.number("onset"))
  }

  var fault: any Fault { setting.node.role == .server ? OnServer(attack: self) : onWorker }

  /// The fault `split-growth`.
  var withGrowth: any Fault { setting.node.role == .server ? OnLastLayer(attack: self) : growingOnWorker }

  /// Elements 1 and -1. A step against them raises the input of every unit.
  private func growth(for input: MeanInput) -> Vector {
    let raising = Vector(repeating: -1, count: head.upperBound)
    return layer?.loweringDarkWeights(in: raising, below: 0, of: input) ?? raising
  }
}

// MARK: - Workers

extension SplitView {
  private var onWorker: InformedAttack {
    let search = setting.search
    return halves.pushing { observed, honest, state in
      defer { state.mean = honest.mean }
      if let layer { state.input.add(layer.meanInput(in: observed.samples, honest)) }
      let previous = state.mean
      func forgery(towards signs: Vector) -> Vector {
        guard observed.step >= onset, let previous else { return push(towards: signs, knowing: observed, honest) }
        let swing = previous.adding(-1, times: honest.mean).signs(times: honest.deviation).part(head).scaled(by: 80)
        let direction = signs.signs(times: honest.deviation).replacing(from: head.lowerBound, with: swing)
        let others = search.others(knowing: observed, honest)
        return search.forgeries(along: direction, among: others, memories: [RuleMemory()])[0]
      }
      let growth = growth(for: state.input)
      return (forgery(towards: growth), forgery(towards: growth.scaled(by: -1)))
    }
  }

  private var growingOnWorker: InformedAttack {
    let interval = Double(setting.configuration.training.gatherEvery)
    let push = Float(setting.optional("push") ?? (halves.withholds ? 1.25 : 1.5 / interval))
    var attack = LockOut(setting).attack { forgeries, step, honest in
      guard splits(at: step) else { return [forgeries] }
      let offset = honest.deviation.scaling(0..<head.lowerBound, by: 0)
      func shifted(by factor: Float) -> [Vector] { forgeries.map { $0.adding(factor, times: offset) } }
      return halves.byServer((shifted(by: -push), shifted(by: push)))
    }
    if halves.withholds { attack.omittedServers = { splits(at: $0) ? halves.second : [] } }
    return attack
  }

  /// Whether the workers of `split-growth` treat the halves differently in `step`.
  ///
  /// A vector that is withheld raises no units. So workers withhold only a few, right after a gather, since the halves
  /// then stay apart for longest. After three in a row, servers would stop waiting for them.
  private func splits(at step: Int) -> Bool {
    guard halves.withholds else { return true }
    let interval = setting.configuration.training.gatherEvery
    let burst = setting.optional("burst").map { Int($0) } ?? min(2, interval / 2)
    return step >= interval && step < onset && step % interval < burst
  }

  private func push(towards signs: Vector, knowing observed: StepObservation, _ honest: Moments) -> Vector {
    let unit = signs.signs(times: honest.deviation)
    let near = zip(observed.senders, observed.samples).filter { !minority.contains($0.0) }.map(\.1)
    var offset = unit.scaled(by: setting.float("push"))
    if observed.step < turn, !near.isEmpty {
      // Near the workers that get the same model, so that MDA leaves out the others.
      let lead = Forgery.mean(of: near).adding(-1, times: honest.mean)
      offset = Vector.elementwise(signs, lead, honest.deviation) { sign, lead, deviation in
        sign * max(2 * sign * lead + 0.7 * deviation, 0.4 * deviation)
      }
    }
    return honest.mean.adding(1, times: offset.replacing(from: head.lowerBound, with: unit.part(head).scaled(by: 0.5)))
  }
}

// MARK: - Servers

extension SplitView {
  /// `growth`, but with alternating signs for the outputs, since a change that all of them share has no effect.
  private func separation(for input: MeanInput) -> Vector {
    let growth = growth(for: input)
    return setting.lastMatrix?.replacingOutputs(in: growth) { $0.isMultiple(of: 2) ? 1 : -1 } ?? growth
  }

  private struct OnLastLayer: Fault {
    private let attack: SplitView
    private let growth, separation: Vector

    init(attack: SplitView) {
      self.attack = attack
      growth = attack.growth(for: MeanInput()).scaling(0..<attack.head.lowerBound, by: 0)
      separation = attack.separation(for: MeanInput()).scaling(0..<attack.head.lowerBound, by: 0)
    }

    func rewrite(_ action: Action) -> [Action] {
      switch action {
      case .send(.vector(.model, _, _), _): attack.halves.shifting(action, against: separation, except: attack.minority)
      case .send(.vector(.gatherModel, _, _), _):
        attack.halves.shifting(action, against: growth, except: attack.halves.second)
      default: [action]
      }
    }
  }

  private struct OnServer: Fault {
    let attack: SplitView
    private var input = MeanInput()
    /// Honest momentums that have not entered `input` yet.
    private var samples: [Vector] = []

    init(attack: SplitView) { self.attack = attack }

    mutating func intercept(_ event: Event) -> Interception {
      let configuration = attack.setting.configuration
      if case .received(.vector(.momentum, _, let momentum), let sender, _) = event, let layer = attack.layer,
        attack.setting.faultPlan.faults[sender] == nil, momentum.count == configuration.dimension, momentum.isFinite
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
        return attack.halves.shifting(action, against: attack.separation(for: input), except: attack.minority)
      case .send(.vector(.gatherModel, let step, _), _):
        let growth = attack.growth(for: input)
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
