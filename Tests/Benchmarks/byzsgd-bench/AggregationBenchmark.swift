import ByzAggregation
import ByzNumerics
import Foundation

/// Measures aggregation rules, with one thread and with all of the host's.
enum AggregationBenchmark {
  /// `byzantine` is f.
  typealias Setting = (rule: any AggregationRule, inputs: [Vector], byzantine: Int)

  /// Times in seconds.
  struct Row: Codable, Sendable {
    let rule: String
    /// n
    let inputs: Int
    /// f
    let byzantine: Int
    /// d
    let dimension: Int
    let oneThread: Timing
    let allThreads: Timing
  }

  struct Results: BenchmarkReport {
    /// The number of threads in `allThreads`.
    let threads: Int
    let rows: [Row]

    /// A table.
    var text: String {
      let rows = rows.map { row in
        [
          row.rule, "\(row.inputs)", "\(row.byzantine)", "\(row.dimension)", milliseconds(row.oneThread.median),
          milliseconds(row.allThreads.median),
        ]
      }
      let head = ["rule", "n", "f", "d", "ms, 1 thread", "ms, \(threads) threads"]
      return "medians\n" + table([head] + rows)
    }
  }

  /// Measures each setting for so many seconds. Settings are created one at a time.
  ///
  /// - Throws: `Interrupted`.
  static func run(
    _ settings: [() -> Setting], seconds: Double, showing progress: ProgressBar
  ) throws -> Results {
    let threads = ProcessInfo.processInfo.activeProcessorCount
    func name(_ setting: Setting) -> String { "\(setting.rule.specification), n = \(setting.inputs.count)" }
    let rows = try progress.rows(settings.lazy.map { $0() }, name: name) { rule, inputs, f in
      func aggregate(_ threads: Int) {
        var memory = RuleMemory()
        let context = AggregationContext(senders: Array(inputs.indices), threads: threads)
        keep(rule.aggregate(inputs, tolerating: f, in: context, updating: &memory).vector)
      }
      let timings = try Timing.compare(
        for: seconds, unless: progress.isInterrupted, [{ aggregate(1) }, { aggregate(threads) }])
      return Row(
        rule: rule.specification.description, inputs: inputs.count, byzantine: f, dimension: inputs[0].count,
        oneThread: timings[0], allThreads: timings[1])
    }
    return Results(threads: threads, rows: rows)
  }
}

extension AggregationBenchmark {
  /// Every rule with its default parameters, and every pre-aggregation with the trimmed mean.
  static let defaultRules: [any AggregationRule] = {
    let rules = AggregationRules.all.compactMap { try? $0.make() }
    let steps = AggregationRules.preAggregations.compactMap { step in
      try? step.make(with: Dictionary(step.parameters.filter(\.isRequired).map { ($0.name, 1) }) { $1 })
    }
    return rules + steps.map { PreAggregatedRule([$0], before: TrimmedMean()) }
  }()

  /// Settings with random vectors for all dimensions and numbers of inputs, and all rules that permit them. f is the
  /// largest that the rule permits, up to a third of n.
  static func drawn(
    _ rules: [any AggregationRule], inputs counts: [Int], dimensions: [Int]
  ) -> [() -> Setting] {
    dimensions.flatMap { dimension in
      counts.flatMap { count -> [() -> Setting] in
        // Created only when a rule needs them.
        lazy var inputs = (0..<count).map { drawnVector($0, dimension: dimension) }
        return rules.compactMap { rule in
          let f = (0...count / 3).last { rule.violation(inputs: count, tolerating: $0) == nil }
          return f.map { f in { (rule, inputs, f) } }
        }
      }
    }
  }
}

private func drawnVector(_ index: Int, dimension: Int) -> Vector {
  var generator = SeededGenerator(seed: 1, path: [UInt64(index)])
  return Vector((0..<dimension).map { _ in generator.normal() })
}
