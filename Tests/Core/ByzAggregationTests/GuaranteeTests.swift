import ByzNumerics
import ByzText
import Testing

@testable import ByzAggregation

@Suite struct GuaranteeTests {
  /// Rules without a guarantee for f > 0.
  private static let unproven = ["average", "fedavg", "cge", "centered-clipping", "multi-bulyan"]

  private static var proven: [any AggregationRule] {
    AggregationRules.all.filter { !unproven.contains($0.name) }.compactMap { try? $0.make() }
      + ([NearestNeighbourMixing(), AdaptiveRobustClipping(), Bucketing()] as [any PreAggregation]).map {
        PreAggregatedRule([$0], before: TrimmedMean())
      }
  }

  private func cases(_ rule: any AggregationRule) -> [(n: Int, f: Int)] {
    (1...40).flatMap { n in (1...20).filter { rule.violation(inputs: n, tolerating: $0) == nil }.map { (n, $0) } }
  }

  /// No rule can have smaller coefficients: Farhadkhani et al., ICML 2022, and Allouah et al., AISTATS 2023.
  @Test func coefficientsAreNotBelowWhatIsPossible() {
    for rule in Self.proven {
      let cases = cases(rule)
      #expect(cases.count > 30, "\(rule.specification)")
      for (n, f) in cases {
        for d in [1, 5, 1000] {
          let guarantee = rule.guarantee(inputs: n, tolerating: f, dimension: d)
          let label = "\(rule.specification), n = \(n), f = \(f), d = \(d)"
          #expect((guarantee.lambda ?? 0) >= Double(f) / Double(n - f) * (1 - 1e-12), "\(label)")
          #expect((guarantee.kappa ?? 0) >= Double(f) / Double(n - 2 * f) * (1 - 1e-12), "\(label)")
          #expect(guarantee.lambda?.isFinite == true && guarantee.kappa?.isFinite == true, "\(label)")
        }
      }
    }
  }

  /// The papers prove larger coefficients.
  @Test func coefficientsAreNotAboveThosePublished() throws {
    let published: [(String, (Double, Double) -> Double)] = [
      ("trimmed-mean", { n, f in 6 * f / (n - 2 * f) * (1 + f / (n - 2 * f)) }),
      ("median", { n, f in 4 * (1 + f / (n - 2 * f)) * (1 + f / (n - 2 * f)) }),
      ("geometric-median", { n, f in 4 * (1 + f / (n - 2 * f)) * (1 + f / (n - 2 * f)) }),
    ]
    for (name, kappa) in published {
      let rule = try AggregationRules.rule(AggregationSpecification(name))
      for (n, f) in cases(rule) {
        let ours = try #require(rule.guarantee(inputs: n, tolerating: f, dimension: 1000).kappa)
        #expect(ours <= kappa(Double(n), Double(f)), "\(name), n = \(n), f = \(f)")
      }
    }
  }

  @Test func numbersOfTheDocumentation() throws {
    func guarantee(_ name: String, _ n: Int, _ f: Int, d: Int = 1) throws -> Guarantee {
      try AggregationRules.rule(AggregationSpecification(name)).guarantee(inputs: n, tolerating: f, dimension: d)
    }
    #expect(try guarantee("mda", 5, 2).lambda == 4.0 / 3)
    #expect(
      abs((try guarantee("mda", 7, 2).kappa?.squareRoot() ?? 0) - (1.6.squareRoot() + (2.0 / 3).squareRoot())) < 1e-12)
    #expect(try guarantee("trimmed-mean", 7, 2).kappa == 2.0 / 3)
    #expect(try guarantee("median", 7, 3).kappa == 3)
    #expect(try guarantee("geometric-median", 7, 3).kappa == 8)
    #expect(try guarantee("smea", 7, 3).kappa == 12)
    // Krum with n = 7, f = 2: c = 3, t = 2, h = 5.
    let krum = try guarantee("krum", 7, 2)
    #expect(abs((krum.lambda ?? 0) - (1.5.squareRoot() + 0.6)) < 1e-12)
    #expect(abs((krum.kappa?.squareRoot() ?? 0) - (3.75.squareRoot() + 1.5.squareRoot())) < 1e-12)
    // Multi-Krum has Krum's kappa if it averages few inputs, here up to 4 of 13.
    let kappas = [1, 4, 5, 9].map { MultiKrum(keep: $0).guarantee(inputs: 13, tolerating: 2, dimension: 1).kappa ?? 0 }
    #expect(kappas[0] == kappas[1] && abs(kappas[2] - 3.65) < 1e-4 && abs(kappas[3] - 1.4466) < 1e-4)
    // In many dimensions, kappa gives the smaller lambda.
    #expect(abs((try guarantee("trimmed-mean", 7, 2, d: 1000).lambda ?? 0) - (4.0 / 15).squareRoot()) < 1e-12)
  }

  @Test func coarseStepsHaveNoGuarantee() {
    for rule in [GeometricMedian(smoothing: 1), GeometricMedian(tolerance: 0.5), GeometricMedian(iterations: 1)] {
      #expect(rule.guarantee(inputs: 7, tolerating: 2, dimension: 3).lambda == nil, "\(rule.specification)")
    }
  }

  /// A rule's remark may not hold after pre-aggregations.
  @Test func preAggregatedRulesHaveOwnRemarks() {
    func remark(_ steps: [any PreAggregation], _ rule: any AggregationRule) -> String {
      PreAggregatedRule(steps, before: rule).guarantee(inputs: 7, tolerating: 2, dimension: 1).remark
    }
    #expect(remark([NearestNeighbourMixing()], TrimmedMean()) == "it follows from the bounds of trimmed-mean")
    #expect(remark([AdaptiveRobustClipping()], Average()) == "no bounds are proven for average itself")
    #expect(remark([Clipping(norm: 1)], TrimmedMean()).contains("returns a shorter vector"))
  }

  @Test func withoutByzantineInputsRulesAverage() throws {
    for name in ["trimmed-mean", "meamed", "phocas", "mda", "bulyan", "multi-bulyan", "smea", "caf", "average", "cge"] {
      let rule = try AggregationRules.rule(AggregationSpecification(name))
      let guarantee = rule.guarantee(inputs: 7, tolerating: 0, dimension: 3)
      #expect(guarantee.lambda == 0 && guarantee.kappa == 0, "\(name)")
      #expect(guarantee.varianceToNorm(of: 7, arriving: 7) == .infinity, "\(name)")
      var generator = SeededGenerator(seed: 1)
      let inputs = generator.vectors(7, length: 3, .normal)
      let distance = rule.aggregate(inputs, tolerating: 0).vector.distance(to: naiveMean(of: inputs))
      #expect(distance < 1e-6, "\(name)")
    }
  }

  @Test func rulesWithoutGuaranteeFailOnEqualHonestInputs() throws {
    let small = Vector([1])
    func result(_ text: AggregationSpecification, _ inputs: [Vector], _ f: Int) throws -> Float {
      let rule = try AggregationRules.rule(text)
      let guarantee = rule.guarantee(inputs: inputs.count, tolerating: f, dimension: 1)
      #expect(guarantee.lambda == nil && guarantee.kappa == nil, "\(text)")
      #expect(!guarantee.remark.isEmpty)
      return rule.aggregate(inputs, tolerating: f).vector[0]
    }
    #expect(try result(AggregationSpecification("average"), [small, small, Vector([1e6])], 1) > 3e5)
    #expect(try result(AggregationSpecification("cge"), [small, small, Vector([0])], 1) == 0.5)
    #expect(
      try result(AggregationSpecification("centered-clipping"), [Vector([0]), Vector([0]), Vector([10])], 1) > 0.3)
    let clip = Specification(name: "clip", parameters: ["norm": 0.5])
    let clipped = AggregationSpecification(rule: Specification(name: "median"), preAggregations: [clip])
    #expect(try result(clipped, [small, small, small], 1) == 0.5)
  }

  /// Krum needs n >= 2f + 3: of these five inputs, it would select one of the two Byzantine ones.
  @Test func twoEqualAttackersHaveScoreZeroIfKrumIsNotPermitted() {
    let inputs = [0, 1, 3, 1000, 1000].map { Vector([$0]) }
    let scores = KrumScores(distances: DistanceMatrix(squaredBetween: inputs))
    #expect(scores.best(1, nearest: 5 - 2 - 2) == [3])
    #expect(Krum().violation(inputs: 5, tolerating: 2) != nil)
  }
}
