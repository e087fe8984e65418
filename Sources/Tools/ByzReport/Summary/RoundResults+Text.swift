import ByzHistory
import ByzRunStore
import ByzText
import Foundation

extension RoundResults {
  private static let maxRows = 21
  private static let maxMetricsOfKind = 3

  /// A table with a row for each round, or for evenly spaced ones of a long run; empty without results.
  package var lines: [String] {
    let all = curves
    let shown = Curve.Kind.allCases.flatMap { kind in all.filter { $0.kind == kind }.prefix(Self.maxMetricsOfKind) }
    let rounds = Set(shown.flatMap(\.points).map(\.round)).sorted()
    if rounds.isEmpty { return [] }
    let spacing = (rounds.count - 1) / Self.maxRows + 1
    let rows = stride(from: rounds.count - 1, through: 0, by: -spacing).reversed().map { index -> [String] in
      let points = shown.map { $0.points.first { $0.round == rounds[index] } }
      let values = points.map { point in point.map { fourDigits($0.value) } ?? "-" }
      return ["\(rounds[index])", "\(points.compactMap(\.self).first?.workers ?? 0)"] + values
    }
    let header = [
      ["", ""] + shown.map(\.kind.label), ["round", "workers"] + shown.map { $0.metric.shown(atMost: 16) },
    ]
    return ["the app's results, as its honest workers report them:"] + TextTable(header + rows).lines
  }
}

extension RoundResults.Curve.Kind {
  var label: String { self == .federated ? "federated" : "evaluate_fn" }
}

/// With four significant digits, including final zeros.
func fourDigits(_ value: Double) -> String { String(format: abs(value) < 999.95 ? "%#.4g" : "%.4g", value) }
