import ByzGrid
import ByzHistory
import ByzNumerics
import ByzRunStore
import ByzText
import ByzTopology

extension SweepRow {
  /// The column with the run's id, which names its directory.
  static let idColumn = "case"

  /// The columns of `results.csv` after the axes. Numbers have the fewest digits that restore the same bits.
  static let columns: [(name: String, value: @Sendable (SweepRow) -> (any CustomStringConvertible)?)] = [
    ("made", { $0.run?.kind.rawValue }),
    (idColumn, { $0.run?.id }),
    ("outcome", { $0.outcome }),
    ("reason", { $0.conclusion?.reason }),
    ("steps", { $0.summary?.steps }),
    ("accuracy", { $0.usableSummary?.accuracy }),
    ("best_accuracy", { $0.usableSummary?.bestAccuracy }),
    ("loss", { $0.usableSummary?.loss }),
    ("model_spread", { $0.usableSummary?.modelSpread }),
    ("seconds", { $0.summary?.seconds }),
    ("real_seconds", { $0.summary?.realSeconds }),
    ("steps_per_second", { $0.summary?.stepsPerSecond }),
    ("models_per_step", { $0.summary?.modelsPerStep }),
    ("pulled_confirmed", { $0.summary?.pulled?["confirmed"] }),
    ("pulled_filtered", { $0.summary?.pulled?["filtered"] }),
    ("pulled_median", { $0.summary?.pulled?["median"] }),
    ("byzantine_workers_arrived", { mean(of: $0.byzantineWorkers.compactMap(\.arrived)) }),
    ("byzantine_workers_selected", { mean(of: $0.byzantineWorkers.compactMap(\.selected)) }),
    ("byzantine_servers_arrived", { mean(of: $0.byzantineServers.compactMap(\.arrived)) }),
    ("forged_overheard", { $0.forged(\.overheard) }),
    ("forged_estimated", { $0.forged(\.estimated) }),
    ("beyond_bounds", { $0.run.map { $0.topology.isBeyondBounds ? "yes" : "no" } }),
    ("excluded", { $0.isExcluded ? "yes" : nil }),
  ]

  private var byzantineWorkers: [RunSummary.Node] { (summary?.workers ?? []).filter { !$0.honest } }
  private var byzantineServers: [RunSummary.Node] { (summary?.servers ?? []).filter { !$0.honest } }

  /// The number of forged momentums of all faulty workers; nil if none forges any.
  private func forged(_ way: KeyPath<NodeSummary.Forgeries, Int>) -> Int? {
    let counts = (summary?.workers ?? []).compactMap { $0.forged?[keyPath: way] }
    // Counts in an untrusted summary may be large.
    return counts.isEmpty ? nil : Int(clamping: counts.reduce(into: Int128(0)) { $0 += Int128($1) })
  }

  /// The rows that have ended, with a header, and a column for each of the user's metrics.
  static func csv(_ rows: [SweepRow], of grid: Grid) -> String {
    let metrics = Set(rows.flatMap { ($0.summary?.metrics ?? [:]).keys }).sorted()
    let header = grid.axes.map(\.name) + columns.map(\.name) + metrics.map { Grid.Metric.metricPrefix + $0 }
    let ended = rows.filter { $0.outcome != nil }.map { row -> [String] in
      let values = columns.map { $0.value(row)?.description ?? "" }
      return row.labels + values + metrics.map { row.summary?.metrics?[$0]?.description ?? "" }
    }
    return CSV.text([header] + ended)
  }
}
