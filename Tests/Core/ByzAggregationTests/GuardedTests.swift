import ByzNumerics
import CKernels
import Testing

@testable import ByzAggregation

@Suite struct GuardedTests {
  private let rule = GuardedMinimumDiameterAveraging()

  /// A memory with these deviations, and no usual distances.
  private func memory(with deviations: [Vector?]) -> RuleMemory {
    var memory = RuleMemory()
    var records: [Int: Vector] = [:]
    for (sender, deviation) in deviations.enumerated() {
      records[sender] = deviation.map { Vector(joining: [Vector([0]), $0, SenderHistory(emptyOf: $0.count).squares]) }
    }
    memory.restore(records)
    return memory
  }

  private func aggregate(
    _ inputs: [Vector], f: Int, senders: [Int]? = nil, tensors: [Int] = [], updating memory: inout RuleMemory
  ) -> Vector {
    var context = AggregationContext(senders: senders ?? Array(inputs.indices))
    context.tensorSizes = tensors
    let tried = rule.aggregate(inputs, tolerating: f, in: context, after: memory)
    context.threads = 2
    let result = rule.aggregate(inputs, tolerating: f, in: context, updating: &memory)
    #expect(tried.vector == result.vector)
    return result.vector
  }

  private func weights(_ points: [Vector], f: Int) -> [Double] {
    DistanceMatrix(squaredBetween: points).guardWeights(tolerating: f)
  }

  /// MDA would drop the last of the four.
  @Test func allInputsNearTheCenterCount() {
    let near = [[3, 0, 0, 0], [0, 3, 0, 0], [0, 0, 3, 0], [0, 0, 0, 3.3]].map { Vector($0) }
    let result = rule.aggregate(near, tolerating: 1)
    #expect(result.selected == [0, 1, 2, 3])
    #expect(result.weights.allSatisfy { $0 > 0.85 }, "\(result.weights)")
    #expect(rule.aggregate(near.dropLast() + [near[3].scaled(by: 100)], tolerating: 1).selected == [0, 1, 2])
  }

  /// The outlier decides which honest value is the median.
  @Test func noInputOfAMedianIsUnused() {
    let result = rule.aggregate([0, 1, 900].map { Vector([$0]) }, tolerating: 1)
    #expect(0.8...1 ~= result.vector[0])
    #expect(result.weights == [1, 1, 1])
  }

  @Test func aShortRunKeepsNoVectorsOfItsOwn() {
    var generator = SeededGenerator(seed: 1)
    for (steps, expected) in [(49, 0), (50, 8)] {
      var memory = RuleMemory()
      var context = AggregationContext(senders: [0, 1, 2, 3])
      for step in 0..<3 {
        context.run = RunPosition(step: step, of: steps)
        let inputs = (0..<4).map { _ in Vector((0..<1000).map { _ in generator.normal() }) }
        let result = rule.aggregate(inputs, tolerating: 1, in: context, updating: &memory)
        #expect((result.vector == rule.aggregate(inputs, tolerating: 1).vector) == (step == 0 || expected == 0))
      }
      #expect(memory.vectors.count { $0.count > 500 } == 4 + expected)
    }
  }

  /// The formula, in doubles.
  private struct NaiveRule {
    let f: Int
    let tensors: [Range<Int>]
    var deviations: [[Double]]
    var squares: [[Double]]
    var totals: [Double]

    private func robustMaximum(_ values: [Double]) -> Double { values.sorted(by: >)[f] }

    mutating func aggregate(_ inputs: [Vector], of senders: [Int], standings s: [Double]) -> [Double] {
      let x = inputs.map { $0.elements.map(Double.init) }
      let coordinates = x[0].indices
      let closest = MinimumDiameterAveraging().aggregate(inputs, tolerating: f).selected
      let p = DistanceMatrix(squaredBetween: inputs).guardFit(tolerating: f, from: closest, standings: s)
      let c = x.indices.map { i -> Double in
        let nearness: Double = 2 * (p.squaredRadius / p.squares[i]).squareRoot()
        return s[i] * p.weights[i].squareRoot() * min(1, nearness)
      }
      let lasting = senders.map { deviations[$0] }
      let between = DistanceMatrix(squaredBetween: lasting.map { Vector($0.map(Float.init)) })
      let v = zip(s, between.guardFit(tolerating: f, standings: s).weights).map(*)
      func mean(_ rows: [[Double]], _ weights: [Double], _ k: Int) -> Double {
        zip(weights, rows).reduce(0) { $0 + $1.0 * $1.1[k] } / weights.reduce(0, +)
      }
      let wanted = coordinates.map { mean(x, c, $0) + 0.1 * mean(lasting, v, $0) }
      func clamp(_ k: Int, _ values: [Double]) -> Double {
        min(max(wanted[k], values.sorted()[f]), values.sorted()[x.count - 1 - f])
      }
      let clamped = coordinates.map { k in clamp(k, x.map { $0[k] }) }
      let drawn = coordinates.map { k -> Double in
        clamp(k, x.indices.map { i -> Double in wanted[k] + s[i] * (x[i][k] - wanted[k]) })
      }
      for (row, sender) in zip(x, senders) {
        totals[sender] = 0.98 * totals[sender] + 1
        for k in coordinates {
          let distance = row[k] - clamped[k]
          squares[sender][k] += (distance * distance - squares[sender][k]) / totals[sender]
        }
      }
      let q = senders.map { squares[$0] }
      var result = clamped
      for tensor in tensors {
        let excess = tensor.map { k -> Double in
          let limit = robustMaximum(q.map { $0[k] }).squareRoot()
          let leaked: Double = drawn[k] + 0.3 * (wanted[k] - drawn[k])
          return min(max(leaked - clamped[k], -limit), limit)
        }
        let allowance = 0.3 * robustMaximum(q.map { $0[tensor].reduce(0, +) }).squareRoot()
        let length = excess.reduce(0) { $0 + $1 * $1 }.squareRoot()
        for (k, value) in zip(tensor, excess) { result[k] += length > allowance ? value * allowance / length : value }
      }
      let sums = q.map { $0.reduce(0, +) }
      for (index, sender) in senders.enumerated() {
        let usual = robustMaximum(sums)
        let u = s[index] * min(1, usual / sums[index]) * max(p.weights[index], 1 - p.squaredRadius / usual)
        for k in coordinates {
          deviations[sender][k] = 0.999 * deviations[sender][k] + u * (x[index][k] - result[k])
          squares[sender][k] = Double(Float(bitPattern: Float(squares[sender][k]).bitPattern & 0xFFFF_0000))
        }
      }
      return result
    }
  }

  /// Beyond 16 inputs, a network sorts them. Beyond 16,384 elements, there are several chunks. In each step, another
  /// sender is absent. Sender 0 begins with a low standing.
  @Test(arguments: [
    (3, 1, [1]), (4, 1, [32, 1]), (7, 2, [4097, 5, 12_899]), (16, 3, [70]), (17, 8, [65]), (30, 6, [99]),
  ])
  func equalsTheFormula(n: Int, f: Int, sizes: [Int]) throws {
    var generator = SeededGenerator(seed: UInt64(n))
    let d = sizes.reduce(0, +)
    func random(_ scale: Float) -> Vector { Vector((0..<d).map { _ in scale * generator.normal() }) }
    let deviations = (0...n).map { $0 == 1 ? nil : random(30) }
    let zeros = [Double](repeating: 0, count: d)
    var records = self.memory(with: deviations).records(withVectors: true)
    let opinions = (1...n).flatMap { juror -> [Float] in [Float(juror), -6, 1, 10] }
    records[0] = Vector(joining: [
      Vector([Float(opinions.count)] + opinions), records[0]!.suffix(records[0]!.count - 1),
    ])
    var memory = RuleMemory()
    memory.restore(records)
    var naive = NaiveRule(
      f: f, tensors: sizes.indices.map { sizes[..<$0].reduce(0, +)..<sizes[...$0].reduce(0, +) },
      deviations: deviations.map { $0?.elements.map(Double.init) ?? zeros }, squares: deviations.map { _ in zeros },
      totals: deviations.map { _ in 0 })
    func error(_ found: Vector, _ expected: [Double]) -> Double {
      zip(found.elements, expected).map { abs(Double($0) - $1) }.max() ?? 0
    }
    for absent in 0..<4 {
      let senders = (0...n).filter { $0 != absent }
      let inputs = senders.map { random($0 == 2 ? 3 : 1) }
      let context = AggregationContext(senders: senders)
      let standings = rule.aggregate(inputs, tolerating: f, in: context, after: memory).standings
      if absent == 1 { #expect(standings[0] < 1) }
      let found = aggregate(inputs, f: f, senders: senders, tensors: sizes, updating: &memory)
      #expect(error(found, naive.aggregate(inputs, of: senders, standings: standings)) < 1e-3)
    }
    for (found, expected) in zip(try #require(memory.lastingDeviations(of: 0...n)), naive.deviations) {
      #expect(error(found, expected) < 2e-3)
    }
  }

  /// Servers on different processors must compute the same model.
  @Test(arguments: [(7, 1001), (20, 77)])
  func allInstructionSetsGiveTheSameBits(n: Int, d: Int) {
    var generator = SeededGenerator(seed: 6)
    let vectors = (0...2 * n).map { _ in Vector((0..<d).map { _ in 3 * generator.normal() }) }
    let previous = (0..<d).map { _ in UInt16(truncatingIfNeeded: Float(generator.uniform()).bitPattern >> 16) }
    func outputs(with instructions: byz_instructions) -> [[UInt64]] {
      var clamped = [Float](repeating: 0, count: d)
      var excess = vectors[n].elements
      var squares = clamped
      var next = previous
      var sum = 0.0
      var helps = [Double](repeating: .nan, count: (n - 1) * n)
      withElements(of: vectors) { rows in
        withUnsafeTemporaryAllocation(byteCount: 16 * n * byz_distance_block, alignment: 64) { blocks in
          let scratch = blocks.baseAddress?.assumingMemoryBound(to: Double.self)
          byz_helps(instructions, Array(rows[n...]), rows, 0.9, n - 1, rows, n, d, scratch, &helps)
        }
        SelectionNetwork(for: .middle, dropping: 2, of: n).withNetwork { network, scratch in
          byz_clamp(instructions, network, rows, n, 2, d, scratch, rows[2 * n], &clamped)
          withElements(of: vectors.map { Vector.elementwise($0, $0, *) }) {
            byz_limit_excess(instructions, network, $0, n, 2, d, scratch, &excess)
          }
        }
        squares.withUnsafeMutableBufferPointer { squares in
          next.withUnsafeMutableBytes { stored in
            let update = byz_distance_update(
              row: rows[0], center: rows[1], previous: stored.baseAddress, share: 0.03, squares: squares.baseAddress,
              next: stored.baseAddress)
            sum = byz_update_distances(instructions, update, d)
          }
        }
      }
      let gradient = vectors[n + 2].scaled(by: 0.5, adding: -0.45, times: vectors[2])
      #expect(
        abs(helps[2 * n + 5] - zip(gradient.elements, vectors[5].elements).reduce(0) { $0 + Double($1.0 * $1.1) })
          < 1e-2)
      return [
        helps.map(\.bitPattern), (clamped + excess + squares).map { UInt64($0.bitPattern) }, next.map(UInt64.init),
        [sum.bitPattern],
      ]
    }
    for set in sets { #expect(outputs(with: set) == outputs(with: sets[0])) }
  }

  @Test(arguments: [(4, 1, 3), (7, 2, 1), (7, 2, 20), (20, 6, 50)])
  func weightsEqualTheirFormula(n: Int, f: Int, d: Int) {
    var generator = SeededGenerator(seed: UInt64(n + d))
    let points = (0..<n).map { index in (0..<d).map { _ in Double(Float(index + 1) * generator.normal()) } }
    func dot(_ a: [Double], _ b: [Double]) -> Double { zip(a, b).reduce(0) { $0 + $1.0 * $1.1 } }
    var expected = points.map { _ in 1.0 }
    var squaredRadius = 0.0
    for round in 0..<20 {
      let center = (0..<d).map { k in dot(expected, points.map { $0[k] }) / expected.reduce(0, +) }
      let offsets = points.map { zip($0, center).map(-) }
      let squares = offsets.map { dot($0, $0) }
      squaredRadius = squares.sorted(by: >)[f]
      let limited = squares.map { max($0, squaredRadius) }
      let b = limited.map { squaredRadius / $0 }
      expected = (0..<n).map { i in
        let terms = (0..<n).filter { $0 != i }.map { j -> Double in
          let product = max(0, dot(offsets[i], offsets[j]))
          return b[j] * product * product / (limited[i] * limited[j])
        }
        return b[i] / (1 + (round < 10 ? 0 : 2) * terms.reduce(0, +))
      }
    }
    let found = DistanceMatrix(squaredBetween: points.map { Vector($0.map(Float.init)) }).guardFit(tolerating: f)
    #expect(zip(found.weights, expected).allSatisfy { abs($0 - $1 / expected.max()!) < 1e-6 }, "\(found)")
    #expect(abs(found.squaredRadius / squaredRadius - 1) < 1e-5)
  }

  /// A far point in the direction of an honest one must not take that one's weight either.
  @Test(arguments: [(4, 1), (7, 2), (20, 6)], [100, 1e10, 1e37] as [Float])
  func farPointsMoveNeitherTheMeanNorTheWeights(size: (n: Int, f: Int), distance: Float) {
    var generator = SeededGenerator(seed: 3)
    let honest = (0..<size.n - size.f).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    for aims in [Array(repeating: 0, count: size.f), Array(0..<size.f)] {
      let found = weights(honest + aims.map { honest[$0].scaled(by: distance) }, f: size.f)
      #expect(found.prefix(honest.count).allSatisfy { $0 > 0.9 }, "\(found)")
      #expect(found.suffix(size.f).allSatisfy { $0 * Double(distance) < 0.1 }, "\(found)")
    }
  }

  /// Two of seven move the plain mean by 0.29 of their distance, and MDA by 0.4.
  @Test func copiesMoveTheMeanLittleFromAnyDistance() {
    var generator = SeededGenerator(seed: 5)
    let points = (0..<6).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    for distance in stride(from: Float(0.25), to: 10, by: 0.25) {
      let found = weights(points.prefix(5) + Array(repeating: points[5].scaled(by: distance), count: 2), f: 2)
      #expect((found[5] + found[6]) / found.reduce(0, +) * Double(distance) < 0.2, "\(distance)")
    }
  }

  /// Equal inputs have the weight 1, and leave the deviations at zero. Sender 3 takes part in one of two steps.
  @Test func aGatherEntersTheDeviationsWithTheMeanWeights() {
    var memory = RuleMemory()
    for senders in [[0, 1, 2, 3], [0, 1, 2]] {
      _ = rule.aggregate(
        senders.map { _ in Vector([5]) }, tolerating: 1, in: AggregationContext(senders: senders), updating: &memory)
    }
    // No aggregation precedes the second gather, so it changes nothing.
    for _ in 0..<2 {
      memory.noteGather(GatherMove(from: Vector([1]), to: Vector([2]), rate: 0.5))
      #expect(memory.lastingDeviations(of: [0, 3]) == [Vector([1.94]), Vector([0.97])])
    }
  }

  @Test func aMoveOfTheModelLeavesDeviationsFinite() {
    let huge = Float.greatestFiniteMagnitude
    let deviation = Vector([1, 1, huge])
    let start = Vector([2, 3, -huge])
    let end = Vector([3, 3, huge])
    for (factor, expected) in [(2, Vector([3, 1, huge])), (Double.infinity, Vector([huge, 1, huge]))] {
      var history = SenderHistory(emptyOf: 3)
      history.deviation = deviation
      history.add(factor, timesMoveFrom: start, to: end)
      #expect(history.deviation == expected)
    }
  }

  @Test func copiesLoseWeightAndEqualPointsKeepIt() {
    var generator = SeededGenerator(seed: 4)
    let points = (0..<7).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    #expect(weights(points, f: 2).allSatisfy { $0 > 0.9 })
    #expect(weights(points.dropLast() + [points[5]], f: 2).map { $0 < 0.4 } == (0..<7).map { $0 >= 5 })
    #expect(weights(points.map { _ in points[0] }, f: 2) == points.map { _ in 1 })
    let outvoted = weights(Array(repeating: points[0], count: 5) + points.suffix(2), f: 2)
    #expect(outvoted.map { ($0 * 1e9).rounded() / 1e9 } == [1, 1, 1, 1, 1, 0, 0])
  }

  /// Honest inputs shrink, so that their recent variance exceeds the present one.
  @Test(arguments: [30, 1e19, Float.greatestFiniteMagnitude])
  func noDeviationsMoveTheResultBeyondTheProvenBound(size: Float) throws {
    var generator = SeededGenerator(seed: 1)
    func extreme() -> Vector { Vector((0..<50).map { _ in generator.uniform() < 0.5 ? -size : size }) }
    let kappa = try #require(rule.guarantee(inputs: 7, tolerating: 2, dimension: 50).kappa)
    var memory = memory(with: (0..<7).map { _ in extreme() })
    var recent = 0.0
    var total = 0.0
    for step in 0..<40 {
      let scale: Float = step < 20 ? 1 : 1e-6
      let honest = (0..<5).map { _ in Vector((0..<50).map { _ in scale * generator.normal() }) }
      let center = mean(of: honest)
      let variance = honest.map { $0.distance(to: center) * $0.distance(to: center) }.reduce(0, +) / 5
      total = 0.98 * total + 1
      recent += (variance - recent) / total
      let error = aggregate(honest + [extreme(), extreme()], f: 2, tensors: [1, 9, 40], updating: &memory)
        .distance(to: center)
      #expect(error <= 2 * variance.squareRoot() + 0.3 * (10 * recent).squareRoot())
      #expect(error * error <= kappa * max(variance, recent))
      #expect(memory.vectors.allSatisfy { $0.isFinite })
    }
  }

  /// In each step, one of five honest workers changes element 0. Only the attackers change element 1.
  @Test func anElementMovesOnlyIfMoreThanFSendersChangeIt() {
    var generator = SeededGenerator(seed: 7)
    var memory = RuleMemory()
    var sums = Vector(repeating: 0, count: 52)
    for step in 0..<500 {
      let inputs = (0..<7).map { sender in
        Vector([sender == step % 5 ? 1 : 0, sender < 5 ? 0 : 1] + (0..<50).map { _ in 0.3 * generator.normal() })
      }
      sums = sums.adding(1, times: aggregate(inputs, f: 2, updating: &memory))
    }
    #expect(abs(sums[0] / 500 - 1 / 7) < 0.04, "\(sums)")
    #expect(sums[1] == 0)
  }

  /// In each step, one sender in turn is 30 further out in element 0. The others differ by `noise` in 100 elements.
  @Test(arguments: [(0.01, 0.9...1.0), (1.5, 0.2...0.6)] as [(Float, ClosedRange<Double>)])
  func anOutlierCountsFullyOnlyIfTheOthersAreCloserThanUsual(noise: Float, expected: ClosedRange<Double>) throws {
    var generator = SeededGenerator(seed: 9)
    var memory = RuleMemory()
    var counted = 0.0
    for step in 0..<210 {
      let inputs = (0..<7).map { Vector([$0 == step % 7 ? 30 : 0] + (0..<100).map { _ in noise * generator.normal() }) }
      let before = memory.lastingDeviations(of: [step % 7])?[0][0] ?? 0
      let result = aggregate(inputs, f: 2, updating: &memory)
      let after = try #require(memory.lastingDeviations(of: [step % 7]))[0][0]
      if step >= 140 { counted += Double((after - 0.999 * before) / (30 - result[0])) / 70 }
    }
    #expect(expected ~= counted, "\(counted)")
  }

  @Test func aHistoryKnowsHowFarItsSenderMayGo() throws {
    var memory = RuleMemory()
    func step(_ lead: Double) throws -> SenderHistory {
      let inputs = Array(repeating: Vector([0, 0, 0]), count: 3) + [Vector([0.6, 0, 0.8]).scaled(by: Float(lead))]
      _ = aggregate(inputs, f: 1, updating: &memory)
      return try #require(memory.histories(of: [3]))[0]
    }
    let first = try step(2)
    #expect(abs(first.usualSquare - 4) < 0.04)
    #expect(first.distance(raisingUsualSquareTo: 1) == 0)
    #expect(abs(try step(first.distance(raisingUsualSquareTo: 9)).usualSquare - 9) < 0.09)
  }

  /// An attacker that has long sent the median has small usual distances, and so the full weight.
  @Test(arguments: [1, 7, 100, 1e18, 1e25, 3e38] as [Float])
  func keepingQuietBuysNoLargeStep(size: Float) throws {
    var generator = SeededGenerator(seed: 8)
    var memory = RuleMemory()
    func step(lead: Float) throws -> Vector {
      let honest = (0..<3).map { _ in Vector((0..<100).map { _ in 1e3 * generator.normal() }) }
      let forged = coordinatewiseMedian(of: honest).adding(lead, times: Vector([1] + Array(repeating: 0, count: 99)))
      _ = aggregate(honest + [forged], f: 1, updating: &memory)
      return try #require(memory.lastingDeviations(of: [3]))[0]
    }
    let before = try (0..<200).map { _ in try step(lead: 0) }[199]
    // An honest worker's usual distance is about 1e4. The root of 1 / 0.02 is 7.1.
    #expect(try step(lead: min(1e4 * size, 3e38)).distance(to: before) < 7.1e4)
  }

  /// Honest inputs are pure noise, so the sum of all aggregates is the attackers' work.
  @Test func mostOfARepeatedShiftIsCorrected() {
    var generator = SeededGenerator(seed: 2)
    var memory = RuleMemory()
    var guarded = Float(0)
    var plain = Float(0)
    let shifted = Vector(repeating: 0.8, count: 64)
    for _ in 0..<500 {
      let inputs = (0..<5).map { _ in Vector((0..<64).map { _ in generator.normal() }) } + [shifted, shifted]
      guarded += aggregate(inputs, f: 2, updating: &memory).elements.reduce(0, +)
      plain += MinimumDiameterAveraging().aggregate(inputs, tolerating: 2).vector.elements.reduce(0, +)
    }
    #expect(abs(guarded) < plain / 3, "\(guarded) and \(plain)")
  }
}
