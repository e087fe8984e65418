import ByzNumerics
import ByzProtocol
import CKernels

/// "A little is enough": sends mean - z deviations of honest vectors, coordinate by coordinate.
///
/// Distances hardly reveal the result, but it shifts every coordinate the same way in every step. A worker uses the k
/// honest momentums that it knows (see ``InformedAttack``), with the divisor k - 1 in the deviation. A server shifts
/// its own model by the deviation of the servers' models in the last gather.
///
/// Source: Baruch, Baruch and Goldberg, "A Little Is Enough: Circumventing Defenses For Distributed Learning"
/// (NeurIPS 2019, arXiv 1902.06156), section 3.
enum LittleIsEnough {
  /// The mean and standard deviation of every coordinate. A single sample has the deviation zero.
  static func moments(of samples: [Vector]) -> Moments {
    let count = samples[0].count
    let mean = Vector(uninitialized: count) { _ in }
    let deviation = Vector(uninitialized: count) { _ in }
    Vector.overwrite([mean, deviation]) { outputs in
      withElements(of: samples) { byz_moments(byz_best_instructions(), $0, $0.count, count, outputs[0], outputs[1]) }
    }
    return (mean, deviation)
  }

  /// z_max, the largest z at which the forgeries still look like the majority: the normal quantile of (n - f - s) /
  /// (n - f), from 0 to 3. Here s = floor(n / 2 + 1) - f is the number of honest workers that must be farther from
  /// the mean than the forgeries.
  static func maxHiddenShift(among workers: Group) -> Double {
    let honest = workers.count - workers.byzantine
    let needed = workers.count / 2 + 1 - workers.byzantine
    return normalQuantile(Double(honest - needed) / Double(honest))
  }

  private static func normalQuantile(_ probability: Double) -> Double {
    var low = 0.0
    var high = 3.0
    for _ in 0..<60 {
      let middle = (low + high) / 2
      if normalDistribution(middle) < probability { low = middle } else { high = middle }
    }
    return (low + high) / 2
  }

  /// Phi(z) by its power series for |z| <= 3. It gives the same bits on all platforms, unlike mathematics libraries.
  private static func normalDistribution(_ z: Double) -> Double {
    var term = z
    var sum = z
    for k in 1...60 {
      term *= -z * z / (2 * Double(k))
      sum += term / Double(2 * k + 1)
    }
    return 0.5 + sum / (2 * Double.pi).squareRoot()
  }
}

/// The server's variant of `LittleIsEnough`, which takes the standard deviation from the models of the newest gather.
struct LittleIsEnoughOnModels: VectorFault {
  let deviations: Float
  let node: NodeID
  private(set) var models: [NodeID: Vector] = [:]
  private(set) var step = -1

  mutating func intercept(_ event: Event) -> Interception {
    if case .received(.vector(.gatherModel, let step, let model), let sender, _) = event, model.isFinite {
      learn(model, of: sender, step: step)
    }
    return Interception(events: [event])
  }

  mutating func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector {
    if kind == .gatherModel { learn(vector, of: node, step: step) }
    // In a gather, optimizer state may follow the model.
    let gathered = models.sorted { $0.key < $1.key }.map(\.value).filter { $0.count >= vector.count }
    let samples = gathered.map { $0.part(0..<vector.count) }
    guard samples.count > 1 else { return vector }
    return vector.adding(-deviations, times: LittleIsEnough.moments(of: samples).deviation)
  }

  private mutating func learn(_ model: Vector, of sender: NodeID, step: Int) {
    if step > self.step {
      self.step = step
      models = [:]
    }
    if step == self.step { models[sender] = model }
  }
}
