import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText
import Testing

@testable import ByzAdversary

@Suite struct DirectionSearchTests {
  private static let rules: [any AggregationRule] = [
    MinimumDiameterAveraging(), CoordinatewiseMedian(), TrimmedMean(), Krum(), GeometricMedian(), Average(),
    GuardedMinimumDiameterAveraging(),
  ]

  private func search(_ rule: any AggregationRule, dimension: Int, absent: Int = 0) -> DirectionSearch {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (7, 2)), training: TrainingParameters(), settings: ProtocolSettings(),
      rule: rule, dimension: dimension)
    let faults = Dictionary(uniqueKeysWithValues: [5, 6].map { (NodeID.worker($0), FaultSpecification(name: "fang")) })
    return DirectionSearch(
      for: "fang", by: .worker(6), absent: absent, in: configuration, faultPlan: FaultPlan(faults))
  }

  private func drawn(_ count: Int, of length: Int, seed: UInt64) -> [Vector] {
    var generator = SeededGenerator(seed: seed)
    return (0..<count).map { _ in Vector((0..<length).map { _ in 1 + generator.normal() }) }
  }

  private func forgery(_ search: DirectionSearch, along direction: Vector, knowing samples: [Vector]) -> Vector {
    let others = search.others(knowing: StepObservation(step: 0, samples: samples), LittleIsEnough.moments(of: samples))
    return search.forgeries(along: direction, among: others, memories: [RuleMemory()])[0]
  }

  @Test(arguments: rules.indices) func movesTheAggregateAsFarAsAnyPowerOfTwo(index: Int) {
    let rule = Self.rules[index]
    for seed in 0..<10 as Range<UInt64> {
      let samples = drawn(5, of: 40, seed: seed)
      let (mean, deviation) = LittleIsEnough.moments(of: samples)
      let direction = deviation.scaled(by: -1)
      func shift(_ y: Vector) -> Double {
        rule.aggregate(samples + [y, y], tolerating: 2).vector.adding(-1, times: mean).dot(direction)
      }
      let reached = shift(forgery(search(rule, dimension: 40), along: direction, knowing: samples))
      let simple = [0.25, 0.5, 1, 2, 4, 16, 64].map { shift(mean.adding($0, times: direction)) }.max() ?? 0
      // Against the guarded rule, the search tries the longest vector that is selected, and not each power.
      #expect(reached > (rule.hasMemory ? 0.9 : 0.999) * simple, "\(rule.name), seed \(seed)")
    }
  }

  @Test(arguments: [2, 3, 4]) func doesNotOvershootIfItKnowsOnlySomeMomentums(known: Int) {
    let rule = MinimumDiameterAveraging()
    let selected = (0..<20 as Range<UInt64>).count { seed in
      let vectors = drawn(6, of: 2_000, seed: seed)
      let direction = vectors[5].adding(-1, times: Vector(repeating: 1, count: 2_000))
      let y = forgery(search(rule, dimension: 2_000), along: direction, knowing: Array(vectors.prefix(known)))
      #expect(y.adding(-1, times: Forgery.mean(of: Array(vectors.prefix(known)))).dot(direction) > 800)
      return rule.aggregate(vectors.prefix(5) + [y, y], tolerating: 2).selected.contains(6)
    }
    #expect(selected >= 16)
  }

  @Test func expectsOnlyTheMomentumsThatArrive() {
    #expect([0, 1, 2, 9].map { search(Average(), dimension: 1, absent: $0).arriving } == [5, 4, 3, 3])
  }

  @Test func predictsTheMemoryOfTheServers() throws {
    let rule = GuardedMinimumDiameterAveraging()
    let search = search(rule, dimension: 8)
    var predicted = RuleMemory()
    var actual = RuleMemory()
    for step in 0..<5 {
      let vectors = drawn(6, of: 8, seed: UInt64(step))
      let order = (0..<5).map { ($0 + step) % 5 }
      let observed = StepObservation(step: step, samples: order.map { vectors[$0] }, senders: order.map(NodeID.worker))
      let others = search.others(knowing: observed, LittleIsEnough.moments(of: observed.samples))
      search.predict(&predicted, after: [vectors[5]], among: others)
      _ = rule.aggregate(
        vectors + [vectors[5]], tolerating: 2, in: AggregationContext(senders: Array(0..<7)), updating: &actual)
    }
    // The order of the inputs changes the rounding of their weights.
    let pairs = try zip(#require(predicted.lastingDeviations(of: 0..<7)), #require(actual.lastingDeviations(of: 0..<7)))
    #expect(pairs.allSatisfy { $0.distance(to: $1) < 1e-5 })
  }

  /// How far the sum of 200 aggregates of the default rule is along a constant direction, beyond the honest means.
  private func lastingShift() -> Double {
    let rule = GuardedMinimumDiameterAveraging()
    let search = search(rule, dimension: 500)
    let direction = Vector(repeating: 1, count: 500)
    var memory = RuleMemory()
    var shift = 0.0
    for step in 0..<200 {
      let observed = StepObservation(step: step, samples: drawn(5, of: 500, seed: UInt64(step)))
      let moments = LittleIsEnough.moments(of: observed.samples)
      let others = search.others(knowing: observed, moments)
      let each = search.disguised(along: direction, as: .steering, among: others, memory: memory)
      #expect((each == nil) == (step == 0), "there are no deviations in the first step")
      let forgeries = each ?? [moments.mean, moments.mean]
      let context = AggregationContext(senders: Array(0..<7))
      let result = rule.aggregate(observed.samples + forgeries, tolerating: 2, in: context, updating: &memory)
      shift += result.vector.adding(-1, times: moments.mean).dot(direction) / 500
    }
    return shift
  }

  /// The sum of a worker's noise has the standard deviation sqrt(200). Attackers that are as far out, and orthogonal,
  /// shift the mean of seven by a quarter of that.
  @Test func disguisedAttackersShiftTheMemoryAsFarAsHonestNoisePermits() {
    let shift = lastingShift() / 200.0.squareRoot()
    #expect(0.2..<0.45 ~= shift, "\(shift)")
  }

  /// Honest workers never change element 0. Returns the attackers' distances from the honest mean in each step, and
  /// their usual distance at the end, in units of the largest honest one.
  private func pushes(as kind: Disguise.Kind) throws -> (steps: [Vector], usual: Double) {
    let search = search(GuardedMinimumDiameterAveraging(), dimension: 100)
    var memory = RuleMemory()
    let steps = (0..<60).map { step in
      let samples = drawn(5, of: 100, seed: UInt64(step)).map { $0.scaling(0..<1, by: 0) }
      let moments = LittleIsEnough.moments(of: samples)
      let others = search.others(knowing: StepObservation(step: step, samples: samples), moments)
      let each = search.disguised(along: Vector(repeating: 1, count: 100), as: kind, among: others, memory: memory)
      search.predict(&memory, after: each ?? [moments.mean], among: others)
      return each?[0].adding(-1, times: moments.mean) ?? moments.mean.scaled(by: 0)
    }
    let squares = try #require(memory.histories(of: 0..<7)).map(\.usualSquare)
    return (steps, (squares[5] / squares.prefix(5).max()!).squareRoot())
  }

  @Test func onlyAttacksOnTheAllowancePushUnusedWeights() throws {
    #expect(try pushes(as: .ratchet).steps.allSatisfy { $0[0] == 0 })
    let allowance = try pushes(as: .allowance)
    #expect(allowance.steps.contains { $0[0] > 0 })
    #expect(allowance.usual < 1.1)
  }

  /// An honest worker is about 10 from the mean, and the median about 3.
  @Test func savingAttackersTakeFewAndLargeSteps() throws {
    let lengths = try pushes(as: .saving).steps.dropFirst(20).map(\.norm)
    #expect(lengths.count { $0 > 15 } == 2, "\(lengths)")
    #expect(lengths.count { $0 < 5 } == 38, "\(lengths)")
  }

  @Test(arguments: [4, 10, 500]) func savingAttackersPushInARunOfAnyLength(steps: Int) {
    #expect((1..<steps - 1).contains { !Disguise.Kind.saving.isQuiet(at: $0, of: steps) })
  }

  @Test func aRatchetIsNeverBehindTheHonestMedian() throws {
    let search = search(GuardedMinimumDiameterAveraging(), dimension: 100)
    let vectors = drawn(7, of: 100, seed: 1)
    let observed = StepObservation(step: 1, samples: drawn(5, of: 100, seed: 2))
    let direction = vectors[5].adding(-1, times: vectors[6])
    let moments = LittleIsEnough.moments(of: observed.samples)
    var memory = RuleMemory()
    let first = search.others(knowing: StepObservation(step: 0, samples: vectors), moments)
    search.predict(&memory, after: Array(vectors.suffix(2)), among: first)
    let others = search.others(knowing: observed, moments)
    let median = CoordinatewiseMedian().aggregate(observed.samples, tolerating: 0).vector
    for ratchets in [false, true] {
      let each = try #require(
        search.disguised(along: direction, as: ratchets ? .ratchet : .steering, among: others, memory: memory))
      #expect(each.count == 2 && each[0] != each[1])
      #expect(each.allSatisfy { y in (0..<100).allSatisfy { (y[$0] - median[$0]) * direction[$0] >= 0 } } == ratchets)
    }
  }

  @Test(arguments: [1, 2, 5, 8]) func aBareMajorityOfTheServersGetsEachCoordinate(servers: Int) {
    let shares = (0..<servers).map { Vector(repeating: 1, count: 51).share(of: $0, among: servers, run: 2) }
    #expect((0..<51).allSatisfy { k in shares.count { $0[k] == 1 } == servers / 2 + 1 })
  }

  @Test func shortVectorsKeepLengthsAndAngles() {
    let some = drawn(4, of: 300, seed: 3)
    let vectors = some + [some[0].adding(2, times: some[1]), some[2]]
    let short = AttackedAggregation.embedded(vectors)
    for (i, j) in vectors.indices.flatMap({ i in vectors.indices.map { (i, $0) } }) {
      #expect(abs(short[i].dot(short[j]) - vectors[i].dot(vectors[j])) < 1e-2)
    }
  }

  @Test func minMaxAndMinSumReachTheirLimits() {
    let samples = drawn(5, of: 100, seed: 4)
    let measures: [([Double]) -> Double] = [{ $0.max() ?? 0 }, { $0.reduce(0, +) }]
    for measure in measures {
      func size(_ y: Vector) -> Double { measure(samples.map { $0.distance(to: y) * $0.distance(to: y) }) }
      let ratio = size(Forgery.withinDistances(of: samples, by: measure)) / (samples.map(size).max() ?? 0)
      #expect(abs(ratio - 1) < 1e-3)
    }
  }

  @Test func neurotoxinAvoidsTheLargestCoordinates() {
    let zeroed = Vector(repeating: 1, count: 5).zeroing(0.5, largestIn: Vector([1, -9, 3, 8, 2]))
    #expect(zeroed == Vector([1, 0, 1, 0, 1]))
  }

  @Test func hiddenLayersAreFoundByShapes() {
    func layers(_ shapes: [[Int]]) -> [HiddenLayer] {
      HiddenLayer.all(in: shapes.map { ParameterShape("", $0, fanIn: 1) })
    }
    #expect(layers([[10, 784], [10]]).isEmpty)
    #expect(layers([[3, 4], [3], [2, 3], [2]]) == [HiddenLayer(units: 3, inputs: 4, start: 0, outgoing: 15)])
    // A convolution and its normalisation.
    #expect(
      layers([[2, 1, 3, 3], [2], [2], [2], [5, 8], [5]]) == [HiddenLayer(units: 2, inputs: 1, start: 20, outgoing: 24)])
  }
}
