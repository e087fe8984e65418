import ByzAggregation
import ByzNumerics
import ByzProtocol

/// Finds the vector y that moves the aggregate of the run's rule F furthest in a direction u: it maximises
/// <u, F(honest, y, ..., y)>, with one copy of y for each attacker.
///
/// The candidates are y = b + x w. The base b is a mean of honest momentums, and a line search chooses the length x.
/// The shape w is u if the rule depends only on lengths and angles. For other rules, the search tries shapes that
/// follow the honest standard deviation of each coordinate. It also tries `farVector`, an outlier that such rules drop,
/// but that shifts the ranks of the other values. The search optimizes a single step; `Disguise` attacks a rule that
/// corrects the shift in later steps.
///
/// F runs as on the servers, with the step's random numbers and a prediction of what F remembers of earlier steps.
/// Generated vectors, called stand-ins, replace the honest momentums that the attackers do not know. Without them, F
/// would seem to accept longer vectors than it does.
///
/// Source: El-Mhamdi, Guerraoui and Rouault, "Distributed Momentum for Byzantine-resilient SGD" (ICLR 2021), and
/// Shejwalkar and Houmansadr, "Manipulating the Byzantine" (NDSS 2021), who choose the lengths of attacks in this way.
struct DirectionSearch: Sendable {
  private let configuration: ProtocolConfiguration
  private let distanceCache: DistanceCache
  /// The workers that send the forged vector.
  let attackers: [NodeID]
  /// The other workers, honest ones first.
  private let otherWorkers: [NodeID]
  /// How many momentums of the others reach the servers in time.
  let arriving: Int

  /// The distance of `farVector` from the honest mean, in honest standard deviations.
  private static let far: Float = 300

  /// - Parameters:
  ///   - name: the name of the attack. `node` and every other worker with it send a copy of the forged vector.
  ///   - absent: how many momentums of other workers do not reach the servers in time.
  init(
    for name: String, by node: NodeID, absent: Int = 0, in configuration: ProtocolConfiguration, faultPlan: FaultPlan
  ) {
    var configuration = configuration
    distanceCache = configuration.resources.distanceCache ?? DistanceCache()
    configuration.resources.distanceCache = distanceCache
    self.configuration = configuration
    let workers = configuration.quorums.workerIDs
    let attackers = workers.filter { $0 == node || faultPlan.faults[$0]?.contains(name) == true }
    let honest = workers.filter { $0 != node && faultPlan.faults[$0] == nil }
    self.attackers = attackers
    otherWorkers = honest + workers.filter { !attackers.contains($0) && !honest.contains($0) }
    arriving = max(1, configuration.quorums.workers.quorum - attackers.count, otherWorkers.count - absent)
  }

  private var rule: any AggregationRule { configuration.rule }

  /// What attackers assume of the other workers in a step, whichever server they attack.
  final class Others {
    /// The workers of `momentums`, and then the attackers.
    let senders: [NodeID]
    /// The known momentums, and then stand-ins.
    let momentums: [Vector]
    private(set) lazy var median = coordinatewiseMedian(of: momentums)
    let observed: StepObservation
    let moments: Moments

    fileprivate init(senders: [NodeID], momentums: [Vector], observed: StepObservation, moments: Moments) {
      self.senders = senders
      self.momentums = momentums
      self.observed = observed
      self.moments = moments
    }
  }

  func others(knowing observed: StepObservation, _ moments: Moments) -> Others {
    Others(
      senders: senders(knowing: observed), momentums: momentums(knowing: observed, moments), observed: observed,
      moments: moments)
  }

  /// The strongest vector that was found; the honest mean if `direction` is zero or not finite.
  ///
  /// - Parameter memories: the rule's memory at each server.
  /// - Returns: a vector for each of them.
  func forgeries(along direction: Vector, among others: Others, memories: [RuleMemory]) -> [Vector] {
    let moments = others.moments
    guard direction.norm > 0, direction.isFinite else { return memories.map { _ in moments.mean } }
    // Lengths are relative to the honest standard deviation, with fallbacks in case all honest momentums are equal.
    let unit = [moments.deviation.norm, moments.mean.norm].first { $0 > 0 } ?? 1
    let direction = direction.resized(to: unit)
    let aggregations = memories.map { aggregation(along: direction, among: others, memory: $0) }
    let isIsotropic = rule.isotropicPart?.specification == rule.specification
    let shapes = isIsotropic ? [direction] : shapes(of: direction, within: moments.deviation)
    // The isotropic part of a rule has no memory, so one search serves all servers.
    let common = rule.isotropicPart.map { aggregations[0].strongest(of: shapes, against: $0) }
    if isIsotropic, let common { return memories.map { _ in common[0] } }
    let far = Self.farVector(along: direction, moments)
    return aggregations.map { aggregation in
      let candidates = (common ?? shapes.map { aggregation.strongest(from: moments.mean, along: $0).vector }) + [far]
      return candidates.map { ($0, aggregation.damage(by: $0)) }.max { $0.1 < $1.1 }?.0 ?? far
    }
  }

  private func context(of others: Others) -> AggregationContext {
    configuration.aggregationContext(at: others.observed.step, of: others.senders, model: others.observed.model)
  }

  private func aggregation(along direction: Vector, among others: Others, memory: RuleMemory) -> AttackedAggregation {
    let context = context(of: others)
    return AttackedAggregation(
      rule: rule, honest: others.momentums, known: min(others.observed.samples.count, others.momentums.count),
      copies: attackers.count, byzantine: configuration.quorums.workers.byzantine, context: context, memory: memory,
      direction: direction)
  }

  /// The vector that is far outside of the honest values in each coordinate, on the side of `direction`.
  static func farVector(along direction: Vector, _ moments: Moments) -> Vector {
    moments.mean.adding(far, times: direction.signs(times: moments.deviation))
  }

  /// A vector for each attacker from `Disguise`; nil if that is off, or the rule has no lasting deviations that act.
  ///
  /// If `kind` ratchets, each coordinate that lags behind the honest median, as seen along `direction`, is replaced by
  /// that median. The rule's clamp then keeps the aggregate from falling behind it.
  func disguised(
    along direction: Vector, as kind: Disguise.Kind, goal: Double? = nil, among others: Others, memory: RuleMemory
  ) -> [Vector]? {
    let f = configuration.quorums.workers.byzantine
    guard kind != .off, let histories = memory.histories(of: others.senders.map(\.index)),
      histories.count > 2 * f + 1, direction.norm > 0, direction.isFinite
    else { return nil }
    if rule.specification.rule.parameters["weight"] == 0 { return nil }
    guard others.momentums.allSatisfy(\.isFinite) else { return nil }
    let disguise = Disguise(
      kind: kind, attackers: attackers.count, byzantine: f, direction: direction, distanceCache: distanceCache,
      goal: goal)
    let forgeries =
      kind.isQuiet(at: others.observed.step, of: configuration.training.steps)
      ? attackers.map { _ in others.moments.mean }
      : disguise.forgeries(among: others.momentums, moments: others.moments, histories: histories)
    guard kind.ratchets else { return forgeries }
    return forgeries?.map { forgery in
      Vector.elementwise(forgery, others.median, direction) { forgery, median, direction in
        let lead = forgery - median
        return median + (lead * direction < 0 ? 0 : lead)
      }
    }
  }

  /// `vector` as its receiver sees it: quantized if the run quantizes, and otherwise unchanged.
  private func rounded(_ vector: Vector, among others: Others) -> Vector {
    vector.quantized(as: configuration.quantization(at: others.observed.step))
  }

  /// Changes the attackers' `forgeries` so that their rounding, and that of the servers' increment, goes along
  /// `direction`.
  ///
  /// Each try moves the vectors by about their rounding error, and computes the increment as servers do. Blocks are
  /// rounded independently, so each block keeps its own best try.
  func steeringRounding(
    of forgeries: [Vector], tries: Int, along direction: Vector, among others: Others, memory: RuleMemory
  )
    -> [Vector]
  {
    let step = others.observed.step
    let context = context(of: others)
    let f = configuration.quorums.workers.byzantine
    let errors = forgeries.map { rounded($0, among: others).adding(-1, times: $0) }
    let blocks = configuration.quantization(at: step)?.blocks ?? []
    var best = forgeries.map(\.elements)
    var damages = blocks.map { _ in -Float.infinity }
    for attempt in 0...tries {
      let signs = Forgery.signs(number: step * tries + attempt, count: direction.count, seed: configuration.seed)
      let tried = attempt == 0 ? forgeries : zip(forgeries, errors).map { $0.adding(2, times: signs.signs(times: $1)) }
      let inputs = others.momentums + tried.map { rounded($0, among: others) }
      guard inputs.allSatisfy(\.isFinite), rule.violation(inputs: inputs.count, tolerating: f) == nil else { break }
      let aggregate = rule.aggregate(inputs, tolerating: f, in: context, after: memory).vector
      let move = rounded(aggregate.scaled(by: Float(configuration.training.rate(at: step))), among: others)
      let products = Vector.elementwise(move, direction, *).elements
      for (index, block) in blocks.enumerated() {
        let damage = products[block].reduce(0, +)
        guard damage > damages[index] else { continue }
        damages[index] = damage
        for attacker in best.indices {
          best[attacker].replaceSubrange(block, with: tried[attacker].part(block).elements)
        }
      }
    }
    return best.map { Vector($0) }
  }

  typealias Prediction = (inputs: [Vector], aggregate: Aggregate)

  /// Updates `memory` as a server does that aggregates `forgeries`: one for all attackers, one for each, or none.
  ///
  /// - Returns: nil if the rule has no memory, or cannot aggregate these vectors.
  @discardableResult func predict(_ memory: inout RuleMemory, after forgeries: [Vector], among others: Others)
    -> Prediction?
  {
    guard rule.hasMemory || configuration.hasCustomRule else { return nil }
    let sent =
      forgeries.isEmpty ? [] : attackers.indices.map { rounded(forgeries[$0 % forgeries.count], among: others) }
    let inputs = others.momentums + sent
    let byzantine = configuration.quorums.workers.byzantine
    guard inputs.allSatisfy(\.isFinite), rule.violation(inputs: inputs.count, tolerating: byzantine) == nil else {
      return nil
    }
    var context = context(of: others)
    context.senders?.removeLast(attackers.count - sent.count)
    let aggregate = rule.aggregate(inputs, tolerating: byzantine, in: context, updating: &memory)
    if configuration.gathers(after: others.observed.step) { memory.noteGather(nil) }
    return (inputs, aggregate)
  }

  /// The workers of `momentums(knowing:)`, and then the attackers.
  func senders(knowing observed: StepObservation) -> [NodeID] {
    let all = observed.senders + otherWorkers.filter { !observed.senders.contains($0) } + attackers
    return all.prefix(arriving) + attackers
  }

  /// The other workers' momentums: the samples, and stand-ins that are as far from these as they are from each other.
  func momentums(knowing observed: StepObservation, _ moments: Moments) -> [Vector] {
    let known = observed.samples.prefix(arriving)
    guard known.count < arriving else { return Array(known) }
    func noise(_ number: Int) -> Vector {
      Forgery.signs(number: number, count: moments.mean.count, seed: configuration.seed).signs(times: moments.deviation)
    }
    // The mean of k samples is 1 / sqrt(k) deviations away from the true one.
    let center = moments.mean.adding(1 / Float(known.count).squareRoot(), times: noise(1))
    return known + (known.count..<arriving).map { center.adding(1, times: noise(2 + $0)) }
  }

  /// The shapes to search along, each with the norm of `direction`, and without near duplicates: `deviation` with the
  /// signs of `direction`, `direction` clamped to ± `deviation`, and `direction` itself. A coordinate-wise rule gets
  /// only the first.
  private func shapes(of direction: Vector, within deviation: Vector) -> [Vector] {
    let even = direction.signs(times: deviation)
    let limited = Vector.elementwise(direction, deviation) { max(-$1, min($0, $1)) }
    let all = rule.isCoordinatewise ? [even] : [even, limited, direction]
    let shapes = all.filter { $0.norm > 0 }.map { $0.resized(to: direction.norm) }.reduce(into: [Vector]()) {
      shapes, shape in
      if shapes.allSatisfy({ $0.distance(to: shape) > direction.norm / 20 }) { shapes.append(shape) }
    }
    return shapes.isEmpty ? [direction] : shapes
  }
}
