import ByzNumerics
import Testing

@testable import ByzAggregation

@Suite struct StandingTests {
  /// Workers whose gradients are a common direction plus noise, with one of the forms of momentum.
  private struct Run {
    var beta = 0.9
    var isNesterov = false
    var memory = RuleMemory()
    var step = 0
    var generator = SeededGenerator(seed: 1)
    var momentums: [Int: Vector] = [:]

    static let length = 400
    static let common = Vector(repeating: 0.3, count: length)

    /// The standings by sender after one more step. `sign` multiplies the common part of a sender's gradient.
    @discardableResult mutating func advance(
      _ senders: [Int], f: Int, sign: (Int) -> Float = { _ in 1 }, forge: (Int, Vector) -> Vector = { $1 }
    ) -> [Int: Double] {
      let inputs = senders.map { sender in
        let gradient = Vector((0..<Self.length).map { _ in generator.normal() }).adding(
          sign(sender), times: Self.common)
        let momentum = momentums[sender].map { gradient.adding(Float(beta), times: $0) } ?? gradient
        momentums[sender] = momentum
        return forge(sender, isNesterov ? gradient.adding(Float(beta), times: momentum) : momentum)
      }
      var context = AggregationContext(senders: senders)
      context.momentum = beta
      context.run = RunPosition(step: step, of: 40, isNesterov: isNesterov)
      step += 1
      let result = GuardedMinimumDiameterAveraging().aggregate(inputs, tolerating: f, in: context, updating: &memory)
      #expect(result.vector.isFinite)
      return Dictionary(uniqueKeysWithValues: zip(senders, result.standings))
    }
  }

  /// A standing with these scores, from the jurors 10 to 13.
  private func standing(_ opinions: [[Float]]) -> Standing {
    var standing = Standing()
    for (sender, sums) in opinions.enumerated() {
      standing.restore(sums.enumerated().flatMap { [Float(10 + $0), $1, 1, 10] }, of: sender)
    }
    return standing
  }

  @Test func theExample() {
    let standing = standing([-9.5, -0.5, 0.5, 1].map { [$0, $0, $0] })
    #expect(standing.weights(of: [0, 1, 2, 3], tolerating: 1) == [2.0 / 9 * (2.0 / 9), 1, 1, 1])
  }

  /// Sender 6 has the harmful direction, too, so it thinks well of sender 5.
  @Test func aConvictedJurorNoLongerProtectsItsAccomplice() throws {
    var run = Run()
    for _ in 0..<30 { run.advance(Array(0..<7), f: 2, sign: { $0 < 5 ? 1 : -1 }) }
    #expect(try #require(run.advance(Array(0..<6), f: 1, sign: { $0 < 5 ? 1 : -1 })[5]) < 0.5)
  }

  @Test func atMostFSendersLoseTheirStanding() {
    var generator = SeededGenerator(seed: 2)
    for _ in 0..<500 {
      let f = 1 + generator.index(below: 3)
      let n = 2 * f + 1 + generator.index(below: 4)
      let opinions = (0..<n).map { _ in
        let level = 20 * generator.normal()
        return (0..<generator.index(below: n)).map { _ in level + generator.normal() }
      }
      let weights = standing(opinions).weights(of: Array(0..<n), tolerating: f)
      #expect(weights.allSatisfy { $0 > 0 && $0 <= 1 })
      #expect(weights.count { $0 < 1 } <= f)
    }
  }

  @Test(arguments: [(4, 1), (5, 2), (7, 2)], [(0, false), (0.9, false), (0.9, true)])
  func harmfulSendersLoseTheirStanding(size: (n: Int, f: Int), momentum: (beta: Double, isNesterov: Bool)) {
    var run = Run(beta: momentum.beta, isNesterov: momentum.isNesterov)
    let honest = size.n - size.f
    let last = (0..<30).map { _ in run.advance(Array(0..<size.n), f: size.f) { $0 < honest ? 1 : -1 } }[29]
    #expect(last.allSatisfy { $0.key < honest ? $0.value == 1 : $0.value < 0.5 }, "\(last)")
  }

  @Test(arguments: [(4, 1), (7, 2)]) func equalSendersKeepTheirStanding(n: Int, f: Int) {
    var run = Run()
    let standings = (0..<200).flatMap { _ in run.advance(Array(0..<n), f: f).values }
    #expect(standings.reduce(0, +) / Double(standings.count) > 0.98)
  }

  /// The attacker leans towards the noise in all honest inputs, which it has seen, and against their common part.
  @Test(arguments: [false, true]) func oldGradientsBuyNoGoodOpinion(isNesterov: Bool) {
    var run = Run(isNesterov: isNesterov)
    var last: [Int: Double] = [:]
    for _ in 0..<40 {
      var seen = Vector(repeating: 0, count: Run.length)
      func forge(_ sender: Int, _ input: Vector) -> Vector {
        guard sender == 3 else {
          seen = seen.adding(1, times: input)
          return input
        }
        return seen.adding(-seen.elements.reduce(0, +) / (0.3 * Float(Run.length)), times: Run.common)
      }
      last = run.advance([0, 1, 2, 3], f: 1, forge: forge)
    }
    #expect(last[3, default: 1] < 0.5, "\(last)")
  }

  @Test func aVectorIsJudgedEvenIfItsSenderSkipsTheNextStep() {
    var run = Run()
    let last = (0...40).map { run.advance($0 % 2 == 0 ? [0, 1, 2, 3] : [0, 1, 2], f: 1) { $0 < 3 ? 1 : -1 } }[40]
    #expect(last[3, default: 1] < 0.5, "\(last)")
  }

  /// Workers 0 and 1 have known the attackers only while these behaved.
  @Test func delayedJurorsDoNotProtectAttackersForLong() {
    var run = Run()
    for _ in 0..<60 { run.advance(Array(0..<7), f: 2) }
    let last = (0..<60).map { _ in run.advance(Array(2..<7), f: 2) { $0 < 5 ? 1 : -1 } }[59]
    #expect(last.allSatisfy { $0.key < 5 ? $0.value == 1 : $0.value < 0.5 }, "\(last)")
  }

  @Test(arguments: [1e6, 3e38] as [Float]) func oneHugeVectorDoesNotBlindTheJurors(size: Float) {
    var run = Run(beta: 0)
    run.advance(Array(0..<5), f: 2, forge: { $0 < 3 ? $1 : Vector(repeating: size, count: Run.length) })
    let last = (0..<30).map { _ in run.advance(Array(0..<5), f: 2) { $0 < 3 ? 1 : -1 } }[29]
    #expect(last.allSatisfy { $0.key < 3 ? $0.value == 1 : $0.value < 0.5 }, "\(last)")
    #expect(run.memory.records(withVectors: false).values.allSatisfy { $0.isFinite })
  }

  @Test func inputsOfAnotherStepThanThePreviousAreNotJudged() {
    var run = Run()
    for _ in 0..<3 { run.advance([0, 1, 2, 3], f: 1) }
    let before = run.memory.records(withVectors: false)
    for step in [7, 7, 2] {
      run.step = step
      run.advance([0, 1, 2, 3], f: 1)
      #expect(run.memory.records(withVectors: false) == before)
    }
  }

  @Test func theRecordsOfACheckpointKeepTheStanding() {
    var run = Run()
    let before = (0..<30).map { _ in run.advance([0, 1, 2, 3], f: 1) { $0 < 3 ? 1 : -1 } }[29]
    let records = run.memory.records(withVectors: false)
    #expect(records.values.allSatisfy { $0.count == 13 })
    run.memory = RuleMemory()
    run.memory.restore(records)
    #expect(run.advance([0, 1, 2, 3], f: 1) == before)
  }

  @Test func noRecordsMakeTheRuleFail() {
    var generator = SeededGenerator(seed: 3)
    let numbers: [Float] = [0, 1, 2, 3, 4, 8, 12, -1, 0.5, .leastNonzeroMagnitude, 3e38, -3e38]
    for _ in 0..<300 {
      var run = Run()
      let records = (0..<4).map { _ in
        Vector((0..<generator.index(below: 20)).map { _ in numbers[generator.index(below: numbers.count)] })
      }
      run.memory.restore(Dictionary(uniqueKeysWithValues: zip(0..., records)))
      for _ in 0..<2 { #expect(run.advance([0, 1, 2, 3], f: 1).values.allSatisfy { $0 > 0 && $0 <= 1 }) }
    }
  }
}
