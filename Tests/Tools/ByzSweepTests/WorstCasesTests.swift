import ByzTopology
import TestSupport
import Testing

@testable import ByzReport

@Suite struct WorstCasesTests {
  /// - Parameter values: an accuracy for each seed; nil for a diverged run.
  private func result(_ attack: String, _ values: Double?..., success: Double? = nil) throws -> WorstCases.Result {
    let runs = zip(1..., values).map { seed, value in
      WorstCases.Run(seed: UInt64(seed), value: value, attackSuccess: success, command: "seed \(seed)", directory: "")
    }
    return try #require(WorstCases.Result(of: runs, attack: attack, isDelayed: false, by: .accuracy))
  }

  private func cases(_ rules: KeyValuePairs<String, [WorstCases.Result]>) throws -> WorstCases {
    let rules = rules.map { rule, results in
      WorstCases.Rule(
        rule: rule, withoutAttack: nil, worst: WorstCases.Metric.accuracy.worst(of: results), worstWithDelays: nil,
        attacks: results)
    }
    return WorstCases(
      of: try TopologyFile(path: "\(Repository.root)/topologies/quadratic.yaml").read(), by: .accuracy,
      rules: rules, notApplicable: [], failures: [], report: "report.html")
  }

  @Test func oneDivergedSeedIsTheWorstResult() throws {
    let cases = try cases([
      "average": [result("fang", 0.1, 0.1), result("reversed", 0.9, nil)], "mda": [result("fang", 0.25, 0.75)],
    ])
    #expect(cases.text.contains("diverged (reversed, 2 seeds)\n    seed 2\n"))
    #expect(cases.recommended == "mda")
    #expect(cases.violations(of: 0.5).count == 1)
    #expect(cases.violations(of: 0.6).count == 2)
  }

  @Test func targetedAttacksShowTheirSuccessRate() throws {
    let cases = try cases(["<mda>": [result("fang", 0.5), result("backdoor", 0.9, success: 0.75)]])
    #expect(cases.text.contains("0.9000 (1 seed), success rate 75.0 %"))
    #expect(cases.page.contains("<td style=\"--share:48%\"><strong>0.5000</strong></td>"))
    #expect(cases.page.contains("<small>success rate 75.0 %</small>"))
    #expect(!cases.page.contains("<mda>"))
  }

  @Test(arguments: [(0.9, 0.8, false), (0.899, 0.799, false), (0.5, 0.81, false), (0.89, 0.79, true)])
  func onlyAClearLeadIsRecommended(first: Double, second: Double, isClear: Bool) throws {
    let cases = try cases(["median": [result("fang", first, second)], "mda": [result("fang", 0.9, 0.8)]])
    #expect(cases.recommended == (isClear ? "mda" : nil))
    #expect(cases.text.contains("too close to tell apart: median; mda") != isClear)
  }
}
