import ByzRecord
import ByzText
import ByzTopology
import Foundation

/// How the runs of a sweep are executed.
public enum RunKind: String, Sendable {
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
  init(_ combination: Grid.Combination, as kind: RunKind, by program: String, importing sources: PythonSources) {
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

  var summary: RunSummary? { if case .ended(let summary) = state { summary.withResultsOfWorkers } else { nil } }

  /// The summary with valid results; nil for a failed run.
  var usableSummary: RunSummary? { summary?.outcome == .failed ? nil : summary }

  /// The outcome in a word, and the reason if there is no result; nil if the run has not ended.
  var conclusion: (outcome: String, reason: String)? {
    switch state {
    case .invalid(let reason): ("invalid", reason)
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
  /// run, the program, and the Python files that the run may import, but not data files and libraries.
  let id: String

  init(_ topology: Topology, as kind: RunKind, by program: String, importing sources: PythonSources) {
    self.topology = topology
    self.kind = kind
    let text = "program \(program)\n\(kind.rawValue)\n\(sources.digests(for: topology))\(topology.yaml)"
    id = String(sha256(of: text).hexadecimal.prefix(16))
  }
}

extension RunSummary {
  /// If servers measure nothing, as with a Flower app, runs are compared by the honest workers' mean validation.
  fileprivate var withResultsOfWorkers: RunSummary {
    guard accuracy == nil, loss == nil, outcome == .completed else { return self }
    let results = workers.filter(\.honest).compactMap(\.validation).filter { $0.step == steps }
    var summary = self
    summary.accuracy = mean(of: results.compactMap(\.accuracy))
    // A loss that is not finite must not make the mean look better.
    if results.allSatisfy({ $0.loss != nil }) { summary.loss = mean(of: results.compactMap(\.loss)) }
    return summary
  }
}
