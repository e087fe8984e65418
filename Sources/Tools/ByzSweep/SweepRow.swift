import ByzGrid
import ByzHistory
import ByzNumerics
import ByzReport
import ByzRunStore
import ByzText
import ByzTopology
import Foundation

/// How the runs of a sweep are executed.
package enum RunKind: String, Sendable {
  /// Each in one process, with virtual time.
  case simulated
  /// With a process for each node.
  case processes

  var command: String { self == .simulated ? "simulate" : "launch" }
}

struct SweepRow {
  let labels: [String]
  /// Nil for an invalid combination.
  let run: SweptRun?
  var state: State
  /// Whether `--only` excludes it.
  var isExcluded = false

  enum State {
    /// The combination violates conditions of the protocol or the rule.
    case invalid(String)
    case open
    case ended(RunSummary)
    /// The run ended without a summary.
    case lost(String)
  }

  /// - Parameters:
  ///   - program: the digest of the program `byzsgd`.
  ///   - sources: the Python files that runs may import.
  init(_ combination: Grid.Combination, as kind: RunKind, by program: String, importing sources: SweptCode) {
    labels = combination.labels
    switch combination.topology {
    case .success(let topology):
      run = SweptRun(topology, as: kind, by: program, importing: sources)
      state = .open
    case .failure(let error):
      run = nil
      state = .invalid(error.violations.joined(separator: "; "))
    }
  }

  var summary: RunSummary? { if case .ended(let summary) = state { withValidations(summary) } else { nil } }

  /// The summary with valid results; nil for a failed run.
  var usableSummary: RunSummary? { summary?.outcome == .failed ? nil : summary }

  /// The outcome in a word, and the reason if there is no result; nil if the run has not ended.
  var conclusion: (outcome: String, reason: String)? {
    switch state {
    case .invalid(let reason): (SweepResults.Run.invalid, reason)
    case .open: nil
    case .ended(let summary): (summary.outcome.rawValue, summary.reasons.joined(separator: "; "))
    case .lost(let reason): (Outcome.failed.rawValue, reason)
    }
  }

  var outcome: String? { conclusion?.outcome }
}

func digest(of contents: Data) -> String { sha256(of: Array(contents)).hexadecimal }

struct SweptRun {
  let topology: Topology
  let kind: RunKind
  /// The first 16 hexadecimal digits of a digest over everything that determines the result: the topology, the kind of
  /// run, the program, the Python files that the run may import, and its data, but not libraries.
  let id: String

  init(_ topology: Topology, as kind: RunKind, by program: String, importing sources: SweptCode) {
    self.topology = topology
    self.kind = kind
    let text = "program \(program)\n\(kind.rawValue)\n\(sources.digests(for: topology))\(topology.yaml)"
    id = String(sha256(of: text).hexadecimal.prefix(16))
  }
}

extension SweepRow {
  /// If servers measure nothing, as with a Flower app, runs are compared by the honest workers' mean validation.
  ///
  /// The last f_w workers never count. Attacks are usually theirs, and a run without attack needs the same data.
  private func withValidations(_ summary: RunSummary) -> RunSummary {
    guard summary.accuracy == nil, summary.loss == nil, summary.outcome == .completed else { return summary }
    let workers = summary.workers.dropLast(run?.topology.quorums.workers.byzantine ?? 0)
    let results = workers.filter(\.honest).compactMap(\.validation)
    // A worker whose validation has failed must not make the mean look better.
    func meanOfAll(_ value: (Validation) -> Double?) -> Double? {
      results.allSatisfy { $0.step == summary.steps && value($0) != nil } ? mean(of: results.compactMap(value)) : nil
    }
    var completed = summary
    completed.accuracy =
      meanOfAll(\.accuracy) ?? meanOfAll { $0.centralMetrics["accuracy"].flatMap { 0...1 ~= $0 ? $0 : nil } }
    completed.loss = meanOfAll(\.loss) ?? meanOfAll { $0.centralMetrics["loss"] }
    return completed
  }
}
