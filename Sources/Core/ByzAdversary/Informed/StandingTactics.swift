import ByzAggregation
import ByzNumerics
import ByzText

/// What searching attacks do about a rule that judges each worker by the others' next gradients. They change the
/// vectors that the search has found.
struct StandingTactics: Sendable {
  static let parameters: [Parameter] = [
    Parameter(
      name: "throttle", defaultValue: 0,
      explanation: "the standing below which it pushes less, except in the last steps; 0 for never", range: 0...1),
    Parameter(
      name: "lie", defaultValue: 0,
      explanation: "the maximum length, in honest standard deviations, of what it adds to lie as a juror", range: 0...10
    ),
    .integer(
      "flatter", 0, in: 0...1,
      "0 to lie for its accomplices and against f honest workers; 1 to praise f + 1 honest workers in turn, so that "
        + "large differences in score seem normal, with lie=1 unless you set that"),
    .integer(
      "skip", 0, in: 0...1,
      "1 to send nothing in every other step, so that its pushes may escape the jurors, unless that would stall the run"
    ),
    .integer(
      "strike", 0, in: 0...1e9,
      "in how many final steps it attacks, after it has sent the honest mean to keep its standing; 0 for all"),
  ]

  /// What the attackers remember of their last step.
  struct State: Sendable {
    /// The share of its push that an attacker sends.
    var push: Float = 1
    /// The rule's inputs, by sender.
    var inputs: [Int: Vector] = [:]
  }

  private let throttle, lie: Double
  private let flatters, skips: Bool
  private let steps: Int
  /// The first step in which they attack.
  private let firstStep: Int
  private let byzantine: Int
  /// The factor of a worker's previous input in its next one.
  private let momentum: Float

  /// The number of final steps in which they push fully, since a lower standing then costs them little.
  private static let unpunishedSteps = 2
  /// The factors of `State.push` after a step with too low a standing, and after any other.
  private static let retreat: Float = 0.8
  private static let advance: Float = 1.1
  private static let minPush: Float = 0.02
  private static let sweeps = 30

  init(_ setting: FaultSetting) {
    throttle = setting.optional("throttle") ?? 0
    flatters = setting.optional("flatter") == 1
    lie = setting.optional("lie").flatMap { $0 > 0 ? $0 : nil } ?? (flatters ? 1 : 0)
    let workers = setting.configuration.quorums.workers
    skips = setting.optional("skip") == 1 && workers.quorum <= workers.count - workers.byzantine
    steps = setting.configuration.training.steps
    firstStep = steps - (setting.optional("strike").flatMap { $0 > 0 ? Int($0) : nil } ?? steps)
    byzantine = setting.configuration.quorums.workers.byzantine
    momentum = Float(setting.configuration.aggregationContext(at: 0).momentum)
  }

  /// Whether the attackers send nothing in `step`. They never skip the last one.
  func isAbsent(at step: Int) -> Bool { skips && (steps - 1 - step) % 2 == 1 }

  /// The attackers' `forgeries`, throttled and with their lies.
  func applied(to forgeries: [Vector], among others: DirectionSearch.Others, after state: State) -> [Vector] {
    let isFree = others.observed.step >= steps - Self.unpunishedSteps
    let push = others.observed.step < firstStep ? 0 : isFree ? 1 : state.push
    let throttled =
      push == 1 ? forgeries : forgeries.map { others.moments.mean.scaled(by: 1 - push, adding: push, times: $0) }
    guard lie > 0 else { return throttled }
    return zip(others.senders.suffix(forgeries.count), throttled).map { attacker, vector in
      lying(with: vector, as: attacker.index, among: others, after: state.inputs)
    }
  }

  /// Notes the predicted aggregation of a step, whose inputs begin with those of the `others`.
  func note(_ prediction: DirectionSearch.Prediction?, among others: DirectionSearch.Others, in state: inout State) {
    guard let prediction else { return }
    if lie > 0 {
      state.inputs = Dictionary(zip(others.senders.map(\.index), prediction.inputs.map(\.decoded))) { first, _ in first
      }
    }
    guard let standing = prediction.aggregate.standings.dropFirst(others.momentums.count).min() else { return }
    state.push = standing < throttle ? max(Self.minPush, Self.retreat * state.push) : min(1, Self.advance * state.push)
  }

  /// `vector`, plus the shortest lie with which the gradient that servers recover from it has the `wanted` inner
  /// products with the other `previous` inputs. A juror's opinions are relative to its own scale, so even a short lie
  /// can decide them, if it cancels the true ones.
  private func lying(
    with vector: Vector, as juror: Int, among others: DirectionSearch.Others, after previous: [Int: Vector]
  )
    -> Vector
  {
    let judged = previous.filter { $0.key != juror }.sorted { $0.key < $1.key }
    let reach = lie * others.moments.deviation.norm
    guard judged.count > byzantine, reach > 0, momentum == 0 || previous[juror] != nil else { return vector }
    let center = Forgery.mean(of: judged.map(\.value))
    let offsets = judged.map { $0.value.adding(-1, times: center) }
    let gradient = previous[juror].map { vector.adding(-momentum, times: $0) } ?? vector
    guard (offsets + [gradient]).allSatisfy(\.isFinite) else { return vector }
    let short = AttackedAggregation.embedded(offsets + [gradient])
    let products = short.map { row in short.map(row.dot) }
    let honest = Set(others.senders.prefix(others.momentums.count).map(\.index))
    let pattern = wanted(of: judged.map(\.key), honest: honest, at: others.observed.step)
    // Most of a lie has to cancel the previous one, so only the rest can act.
    let size = Double(1 - momentum) * reach * others.moments.deviation.norm / 4
    let average = pattern.reduce(0, +) / Double(pattern.count)
    // Gauss-Seidel iteration for the factors of the offsets.
    var factors = offsets.map { _ in 0.0 }
    for _ in 0..<Self.sweeps {
      for row in offsets.indices where products[row][row] > 0 {
        let present = zip(products[row], factors + [1]).reduce(0) { $0 + $1.0 * $1.1 }
        factors[row] += (size * (pattern[row] - average) - present) / products[row][row]
      }
    }
    let addition = zip(factors, offsets).reduce(center.scaled(by: 0)) { $0.adding(Float($1.0), times: $1.1) }
    return addition.isFinite ? vector.adding(Float(min(1, reach / addition.norm)), times: addition) : vector
  }

  /// The opinion that an attacker wants to have of each of the `judged`: -1, 0 or 1.
  private func wanted(of judged: [Int], honest: Set<Int>, at step: Int) -> [Double] {
    let targets = judged.filter(honest.contains).prefix(flatters ? byzantine + 1 : byzantine)
    return judged.map { worker in
      guard let rank = targets.firstIndex(of: worker) else { return flatters || honest.contains(worker) ? 0 : 1 }
      // With f + 1 at once, they would move the median from which a juror's opinions are measured.
      return !flatters ? -1 : rank == step % targets.count ? 0 : 1
    }
  }
}
