import ByzNumerics
import ByzProtocol
import ByzText

/// The attack `lock-out`. It targets runs with a cooldown, a final phase in which the learning rate decays towards 0.
///
/// 1. The attackers raise the activations of all hidden units. Honest workers hardly notice that, but it multiplies the
///    effect of later steps.
/// 2. From the onset on, they raise the loss. Honest workers that would repair the model send long vectors, so
///    Minimum-Diameter Averaging (MDA) drops them, and in turn accepts a longer vector from the attackers.
/// 3. In the cooldown, the learning rate becomes too small to repair the damage.
///
/// The second part needs the gradient of a fresh batch. With a momentum, which lags, the attack is much weaker.
struct LockOut: Sendable {
  static let lastWeight = Parameter(
    name: "weight", defaultValue: 0, explanation: "the weight of the last matrix before the onset", range: 0...1e3)

  private let setting: FaultSetting
  private let layer: HiddenLayer?
  private let matrix: LastMatrix?

  /// The attackers' batches are this many times as large as honest ones.
  private static let batchFactor = 4

  init(_ setting: FaultSetting) {
    self.setting = setting
    layer = setting.layers.first
    matrix = setting.lastMatrix
  }

  /// - Parameter split: changes the forged vectors for each server.
  func attack(splitting split: FaultSetting.Split? = nil) -> InformedAttack {
    // A targeted attack skips the first phase by default: erasing a class that few workers hold does not need it.
    let onset = setting.step("onset") ?? setting.step(atShare: setting.specification.poison == nil ? 0.8 : 0)
    let ascends = onset < setting.configuration.training.steps
    var attack = setting.searching(
      usingOwnData: ascends, greedyFrom: onset, goal: setting.optional("goal"), splitting: split
    ) {
      observed, honest, state in
      observed.step < onset
        ? growth(knowing: observed, honest, input: &state.input) : ascent(against: observed.gradient ?? honest.mean)
    }
    guard ascends else { return attack }
    let work = setting.configuration.work
    attack.ownWork = WorkSize(batch: Self.batchFactor * work.batch, localSteps: work.localSteps)
    return attack
  }

  private func growth(knowing observed: StepObservation, _ honest: Moments, input: inout MeanInput) -> Vector {
    var direction = Vector(repeating: -1, count: honest.mean.count)
    if let layer {
      input.add(layer.meanInput(in: observed.samples, honest))
      direction = layer.raisingUnits(in: direction, along: input)
    }
    guard let matrix else { return direction }
    direction = direction.scaling(matrix.range.lowerBound..<direction.count, by: 0)
    guard let model = observed.model else { return direction }
    let inflation = matrix.contrasts(in: model).scaled(by: -setting.float("weight"))
    return direction.replacing(from: matrix.range.lowerBound, with: inflation)
  }

  /// The direction that raises the loss. It halves the gradient of the last matrix, which the raised activations make
  /// so large that it would dominate the vector.
  private func ascent(against gradient: Vector) -> Vector {
    (matrix.map { gradient.scaling($0.range, by: 0.5) } ?? gradient).scaled(by: -1)
  }
}
