import ByzAggregation
import Foundation
import Synchronization

/// Searches for vectors that violate the guarantees of several rules.
enum ResilienceBenchmark {
  struct Results: BenchmarkReport {
    /// The number of choices of vectors per search.
    let choices: Int
    /// The seed of the vectors.
    let seed: UInt64
    let findings: [ResilienceSearch.Finding]

    var isBroken: Bool { findings.contains(where: \.isBroken) }

    /// A table.
    var text: String {
      func number(_ value: Double?, missing: String) -> String {
        value.map { $0 < 1e4 ? fixed($0, digits: 3) : "unbounded" } ?? missing
      }
      let rows = findings.map { finding in
        [
          finding.rule, "\(finding.inputs)", "\(finding.byzantine)", "\(finding.dimension)",
          number(finding.lambda, missing: "-"), number(finding.worstLambda, missing: "unbounded"),
          number(finding.kappa, missing: "-"), number(finding.worstKappa, missing: "unbounded"),
          finding.isBroken ? "BROKEN" : "",
        ]
      }
      let head = ["rule", "n", "f", "d", "lambda proven", "found", "kappa proven", "found", ""]
      return "the largest coefficients that \(choices) choices of vectors made necessary, with seed \(seed)\n"
        + table([head] + rows)
    }
  }

  /// Searches for all rules, dimensions and permitted numbers of inputs, with the largest f that the rule permits.
  ///
  /// - Parameters:
  ///   - rules: the rules to test.
  ///   - counts: the numbers of inputs.
  ///   - dimensions: the lengths of the vectors.
  ///   - choices: the number of choices of vectors per search.
  ///   - seed: the seed of the vectors.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`.
  static func run(
    _ rules: [any AggregationRule], inputs counts: [Int], dimensions: [Int], choices: Int, seed: UInt64,
    showing progress: ProgressBar
  ) throws -> Results {
    let searches = rules.flatMap { rule in
      counts.flatMap { count -> [ResilienceSearch] in
        let f = (0...count).last { rule.violation(inputs: count, tolerating: $0) == nil }
        guard let f else { return [] }
        return dimensions.map {
          ResilienceSearch(rule, inputs: count, tolerating: min(f, count / 2), dimension: $0, seed: seed)
        }
      }
    }
    // Searches run on all processors; the results are in the order of the searches.
    let found = Mutex<[Int: ResilienceSearch.Finding]>([:])
    let operations = searches.enumerated().map { index, search in
      BlockOperation {
        var search = search
        let finding = search.run(choices: choices)
        found.withLock { $0[index] = finding }
      }
    }
    let queue = OperationQueue()
    queue.maxConcurrentOperationCount = ProcessInfo.processInfo.activeProcessorCount
    queue.addOperations(operations, waitUntilFinished: false)
    defer { queue.cancelAllOperations() }
    let findings = try progress.rows(searches.indices, name: { searches[$0].title }) { index in
      operations[index].waitUntilFinished()
      return found.withLock { $0[index] }
    }.compactMap(\.self)
    return Results(choices: choices, seed: seed, findings: findings)
  }
}
