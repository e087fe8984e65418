import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// The filters of the synchronous algorithm (El-Mhamdi et al., PODC 2020).
@Suite struct FilterTests {
  // MARK: Lipschitz

  /// The (n - f) / n quantile of `recent`, by counting instead of sorting.
  private func naiveBound(_ recent: [Double], servers: Int, byzantine: Int) -> Double {
    let needed = Double(recent.count) * Double(servers - byzantine) / Double(servers)
    return recent.filter { candidate in Double(recent.count { $0 <= candidate }) >= needed }.min() ?? .infinity
  }

  @Test func theBoundIsTheQuantileOfTheRecentValues() {
    var generator = SeededGenerator(seed: 1, path: [1])
    for (servers, byzantine) in [(3, 1), (5, 1), (5, 2), (8, 2), (11, 3)] {
      var filter = LipschitzFilter(servers: servers, byzantine: byzantine)
      var recent: [Double] = []
      for round in 0..<200 {
        // Few different values, so that ties are common.
        let value = generator.index(below: 10) == 0 ? Double.infinity : Double(generator.index(below: 30))
        let bound = naiveBound(recent.suffix(LipschitzFilter.window), servers: servers, byzantine: byzantine)
        #expect(filter.bound == bound, "\(servers), \(byzantine), round \(round)")
        let rejection = filter.rejection(of: value)
        #expect((rejection != nil) == (value > bound), "\(servers), \(byzantine), round \(round)")
        if let rejection { #expect(rejection.value == value && rejection.bound == bound) }
        recent.append(value)
      }
    }
  }

  @Test func theShareOfRejectedModelsIsThatOfByzantineServers() {
    var generator = SeededGenerator(seed: 2, path: [1])
    var filter = LipschitzFilter(servers: 5, byzantine: 1)
    let rejected = (0..<20_000).count { _ in filter.rejection(of: Double(generator.uniform())) != nil }
    // A fifth of independent values. The standard deviation of 20,000 draws is 0.003, and the window adds a percent.
    #expect(abs(Double(rejected) / 20_000 - 0.2) < 0.02)
  }

  @Test func modelsRejectedWithoutAGradientCountInsteadOfHonestOnes() {
    var generator = SeededGenerator(seed: 3, path: [1])
    var filter = LipschitzFilter(servers: 5, byzantine: 1)
    var rejected = 0
    var seen = 0
    for round in 0..<20_000 {
      if round % 5 == 0 {
        filter.note(.infinity)
      } else {
        seen += 1
        if filter.rejection(of: Double(generator.uniform())) != nil { rejected += 1 }
      }
    }
    #expect(Double(rejected) / Double(seen) < 0.03)
  }

  @Test func rejectedModelsCount() {
    // If only accepted models counted, the bound could never increase.
    var filter = LipschitzFilter(servers: 2, byzantine: 1)
    for _ in 0..<10 { filter.note(1) }
    #expect(filter.rejection(of: 5) != nil)
    for _ in 0..<10 { _ = filter.rejection(of: 5) }
    #expect(filter.bound == 5 && filter.rejection(of: 5) == nil)
  }

  @Test func withoutAnEarlierValueEveryModelPasses() {
    var filter = LipschitzFilter(servers: 5, byzantine: 1)
    #expect(filter.bound == .infinity && filter.rejection(of: 1e300) == nil)
    #expect(filter.rejection(of: nil) == nil)
    #expect(LipschitzFilter.coefficient(gradientChange: 1, modelChange: 0) == nil)
    #expect(LipschitzFilter.coefficient(gradientChange: .nan, modelChange: 1) == nil)
    #expect(LipschitzFilter.coefficient(gradientChange: 6, modelChange: 2) == 3)
    var trusting = LipschitzFilter(servers: 3, byzantine: 0)
    for value in [1.0, 2, 3, 400] { #expect(trusting.rejection(of: value) == nil) }
  }

  // MARK: Outliers

  @Test func theOutliersBoundIsThatOfThePaper() {
    // T = 10, n_w = 7, f_w = 2: (3 T + 2) (n_w - f_w) / (4 f_w) = 32 * 5 / 8 = 20, and up to 2 * 9 more.
    var filter = OutliersFilter(workers: 7, byzantine: 2, gatherEvery: 10)
    #expect(filter.reference == nil && filter.bound(at: 3) == .infinity)
    filter.reference = 1.5
    for (step, steps) in [(21, 20.0), (22, 22), (25, 28), (29, 36), (30, 38)] {
      #expect(filter.steps(at: step) == steps, "step \(step)")
      #expect(filter.bound(at: step) == 1.5 * steps, "step \(step)")
    }
    #expect(filter.rejection(distance: 29.9, at: 21) == nil)
    // The inequality is strict.
    let rejection = filter.rejection(distance: 30, at: 21)
    #expect(rejection?.value == 30 && rejection?.bound == 30)
  }

  @Test func withoutByzantineWorkersTheBoundIsThatForOne() {
    let none = OutliersFilter(workers: 4, byzantine: 0, gatherEvery: 5)
    let one = OutliersFilter(workers: 4, byzantine: 1, gatherEvery: 5)
    for step in 0..<20 { #expect(none.steps(at: step) == one.steps(at: step)) }
    #expect(one.steps(at: 1) == 17 * 3 / 4.0)
    #expect(one.steps(at: 0) == 17 * 3 / 4.0)
  }

  /// While the learning rate warms up, steps become a hundred times as long as the reference.
  @Test(arguments: [(0, true), (1, false)]) func aTrustedServersModelPasses(byzantine: Int, passes: Bool) {
    var training = TrainingParameters(
      steps: 200, gatherEvery: 200, learningRate: LearningRate(initial: 1),
      momentum: nil)
    training.warmupSteps = 100
    var filters = PullFilters(
      ProtocolConfiguration(
        quorums: Quorums(servers: (2 * byzantine + 1, byzantine), workers: (20, 9)), training: training,
        settings: ProtocolSettings(kind: .synchronous), rule: CoordinatewiseMedian(), dimension: 1))
    for step in 0..<100 {
      let candidate = WorkerMachine.Candidate(
        step: step, parameters: Vector([0]), contributors: [.server(0)], source: .median)
      filters.setReference(candidate, gradient: Vector([1]), momentum: Vector([1]))
    }
    // The bound is 0.01 ((3 * 200 + 2) * 11 / 36 + 2 * 99) = 3.8, and the worker expects -1.
    #expect((filters.rejection(ofModel: Vector([4]), at: 100) == nil) == passes)
  }

  @Test func rejectionsHaveAnExcess() {
    #expect(ModelRejection.lipschitz(value: 3, bound: 2).excess == 1.5)
    #expect(ModelRejection.outliers(value: 3, bound: 0).excess == nil)
    #expect(ModelRejection.absent.excess == nil)
    #expect(ModelRejection.absent.measurement == nil)
    #expect(
      Set([ModelRejection.absent, .lipschitz(value: 1, bound: 1), .outliers(value: 1, bound: 1)].map(\.name))
        .count == 3)
  }
}
