import ByzAggregation
import ByzNumerics
import ByzProtocol

/// Finds the vector y that moves the aggregate of the run's rule F furthest in a direction u: it maximises
/// <u, F(honest, y, ..., y)>, with one copy of y for each attacker.
///
/// The candidates are y = b + x w. The base b is a mean of honest momentums, and a line search chooses the length x.
/// The shape w is u. Against rules that compare coordinates, it is also u limited to the honest deviation of each
/// coordinate. Against these, a last candidate is far outside of the honest values: rules leave it out, but it shifts
/// the ranks of the others. This search sees only one step; `Disguise` is for a rule that corrects it in later ones.
///
/// F runs as on the servers: with the random draws of the step, and with the predicted memory. Honest momentums that
/// the attackers do not know get stand-ins. Without those, F would seem to let longer vectors through than it does.
///
/// Source: El-Mhamdi, Guerraoui and Rouault, "Distributed Momentum for Byzantine-resilient SGD" (ICLR 2021), and
/// Shejwalkar and Houmansadr, "Manipulating the Byzantine" (NDSS 2021), who choose the lengths of attacks in this way.
struct DirectionSearch: Sendable {
  private let configuration: ProtocolConfiguration
  /// The workers that send the forged vector.
  let attackers: [NodeID]
  /// The other workers, honest ones first.
  private let others: [NodeID]
  /// How many momentums of the others reach the servers in time.
  let arriving: Int

  /// The distance of the far vector, in honest deviations.
  private static let far: Float = 300

  /// - Parameters:
  ///   - name: the name of the attack. `node` and every other worker with it send a copy of the forged vector.
  ///   - absent: how many momentums of other workers do not reach the servers in time.
  init(
    for name: String, by node: NodeID, absent: Int = 0, in configuration: ProtocolConfiguration, faultPlan: FaultPlan
  ) {
    self.configuration = configuration
    let workers = configuration.quorums.workerIDs
    let attackers = workers.filter { $0 == node || faultPlan.faults[$0]?.contains(name) == true }
    let honest = workers.filter { $0 != node && faultPlan.faults[$0] == nil }
    self.attackers = attackers
    others = honest + workers.filter { !attackers.contains($0) && !honest.contains($0) }
    arriving = max(1, configuration.quorums.workers.quorum - attackers.count, others.count - absent)
  }

  private var rule: any AggregationRule { configuration.rule }

  /// The strongest vector that was found; the honest mean if `direction` is zero or not finite.
  func forgery(along direction: Vector, knowing knowledge: Knowledge, _ moments: Moments, memory: RuleMemory) -> Vector
  {
    guard direction.isFinite, direction.norm > 0 else { return moments.mean }
    let honest = momentums(knowing: knowledge, moments)
    // Honest momentums that are all equal give no unit of length.
    let unit = [moments.deviation.norm, moments.mean.norm].first { $0 > 0 } ?? 1
    let direction = direction.resized(to: unit)
    var round = configuration.round(at: knowledge.step, of: senders(knowing: knowledge), after: memory)
    round.isTrial = true
    let target = Target(
      rule: rule, honest: honest, known: min(knowledge.samples.count, honest.count), copies: attackers.count,
      byzantine: configuration.quorums.workers.byzantine,
      round: round, direction: direction)
    let isIsotropic = rule.isotropicPart?.specification == rule.specification
    let shapes = isIsotropic ? [direction] : shapes(of: direction, within: moments.deviation)
    var candidates =
      rule.isotropicPart.map { target.strongest(of: shapes, against: $0) }
      ?? shapes.map { target.strongest(from: moments.mean, along: $0).vector }
    if isIsotropic { return candidates[0] }
    let far = Self.farVector(along: direction, moments)
    candidates.append(far)
    return candidates.map { ($0, target.damage(by: $0)) }.max { $0.1 < $1.1 }?.0 ?? far
  }

  /// The vector that is far outside of the honest values in each coordinate, on the side of `direction`.
  static func farVector(along direction: Vector, _ moments: Moments) -> Vector {
    moments.mean.adding(far, times: direction.signs(times: moments.deviation))
  }

  /// A vector for each attacker from `Disguise`; nil if the rule has no lasting deviations, or they have no effect.
  ///
  /// - Parameter ratchets: whether no coordinate is behind the honest median. The rule's clamp then keeps the aggregate
  ///   from falling behind it.
  func disguised(
    along direction: Vector, ratchets: Bool, knowing knowledge: Knowledge, _ moments: Moments, memory: RuleMemory
  ) -> [Vector]? {
    let (senders, f) = (senders(knowing: knowledge), configuration.quorums.workers.byzantine)
    let deviations = senders.compactMap { memory.deviations[$0] }
    guard deviations.count == senders.count, senders.count > 2 * f + 1, direction.isFinite, direction.norm > 0 else {
      return nil
    }
    if rule.specification.rule.parameters["weight"] == 0 { return nil }
    let honest = momentums(knowing: knowledge, moments)
    guard honest.allSatisfy(\.isFinite) else { return nil }
    let forgeries = Disguise(attackers: attackers.count, byzantine: f, direction: direction)
      .forgeries(among: honest, mean: moments.mean, deviations: deviations)
    guard ratchets else { return forgeries }
    let median = CoordinatewiseMedian().aggregate(honest, tolerating: 0).vector
    return forgeries?.map { forgery in
      median.adding(1, times: forgery.adding(-1, times: median).combined(with: direction) { $0 * $1 < 0 ? 0 : $0 })
    }
  }

  /// Updates `memory` as a server does that aggregates `forgeries`: one for all attackers, or one for each.
  func predict(_ memory: inout RuleMemory, after forgeries: [Vector], knowing knowledge: Knowledge, _ moments: Moments)
  {
    guard rule.hasMemory else { return }
    let inputs = momentums(knowing: knowledge, moments) + attackers.indices.map { forgeries[$0 % forgeries.count] }
    let (senders, byzantine) = (senders(knowing: knowledge), configuration.quorums.workers.byzantine)
    guard inputs.allSatisfy(\.isFinite), rule.violation(inputs: inputs.count, tolerating: byzantine) == nil else {
      return
    }
    let round = configuration.round(at: knowledge.step, of: senders, after: memory)
    memory.record(rule.aggregate(inputs, tolerating: byzantine, in: round), of: rule, from: senders)
  }

  /// The workers of `momentums(knowing:)`, and then the attackers.
  func senders(knowing knowledge: Knowledge) -> [NodeID] {
    let all = knowledge.senders + others.filter { !knowledge.senders.contains($0) } + attackers
    return all.prefix(arriving) + attackers
  }

  /// The other workers' momentums: the samples, and stand-ins that are as far from these as they are from each other.
  func momentums(knowing knowledge: Knowledge, _ moments: Moments) -> [Vector] {
    let known = knowledge.samples.prefix(arriving)
    guard known.count < arriving else { return Array(known) }
    func noise(_ number: Int) -> Vector {
      Forgery.signs(number: number, count: moments.mean.count, seed: configuration.seed).signs(times: moments.deviation)
    }
    // The mean of k samples is 1 / sqrt(k) deviations away from the true one.
    let center = moments.mean.adding(1 / Float(known.count).squareRoot(), times: noise(1))
    return known + (known.count..<arriving).map { center.adding(1, times: noise(2 + $0)) }
  }

  /// Different shapes with the norm of `direction`, from the most even one to `direction` itself.
  private func shapes(of direction: Vector, within deviation: Vector) -> [Vector] {
    let even = direction.signs(times: deviation)
    let limited = direction.combined(with: deviation) { max(-$1, min($0, $1)) }
    let all = rule.isCoordinatewise ? [even] : [even, limited, direction]
    let shapes = all.filter { $0.norm > 0 }.map { $0.resized(to: direction.norm) }.reduce(into: [Vector]()) {
      shapes, shape in
      if shapes.allSatisfy({ $0.distance(to: shape) > direction.norm / 20 }) { shapes.append(shape) }
    }
    return shapes.isEmpty ? [direction] : shapes
  }
}
