import ByzSystem
import ByzText

/// One quantity for all combinations of a sweep, in panels with common axes.
struct SweepFigure {
  private let quantity: SweepQuantity
  private let axisNames: [String]
  private let legend: [String]
  private let legendTitle: String
  private let panels: [(title: String, curves: [SweepCurve])]

  /// A logarithmic axis ends before this multiple of a typical curve's peak, or one exploding loss would flatten all.
  private static let maxExcess = 100.0

  /// Nil if no run has the quantity.
  init?(of quantity: SweepQuantity, in sweep: SweepHistory) {
    let results = sweep.results
    let curveAxes = Set(results.varyingAxes + results.columnAxes).subtracting(sweep.panelAxes).sorted()
    let names = results.runs.grouped(by: curveAxes).map(\.labels)
    let indices = Dictionary(uniqueKeysWithValues: zip(names, names.indices))
    self.quantity = quantity
    axisNames = results.axes.map(\.name)
    legend = names.map { $0.isEmpty ? "all runs" : $0.joined(separator: ", ") }
    legendTitle = curveAxes.map { results.axes[$0].shortName }.joined(separator: ", ")
    panels = results.runs.grouped(by: sweep.panelAxes).map { labels, runs in
      let curves = runs.grouped(by: curveAxes).map { name, runs in
        let seeds = runs.map { SweepCurve.Seed($0, points: sweep.history(of: $0).map(quantity.points) ?? []) }
        return SweepCurve(labels: runs[0].labels, index: indices[name] ?? 0, seeds: seeds)
      }
      let title = zip(sweep.panelAxes, labels).map { "\(results.axes[$0].shortName): \($1)" }
      return (title.joined(separator: "; "), curves)
    }
    if curves.allSatisfy(\.values.isEmpty) { return nil }
  }

  private var curves: [SweepCurve] { panels.flatMap(\.curves) }

  var figure: Figure {
    let seeds = curves.flatMap(\.seeds)
    let seedCount = curves.map(\.seeds.count).max() ?? 1
    let x = Axis(quantity.time ?? "step", for: [0] + seeds.flatMap(\.points).map(\.x))
    let y = yAxis
    var key =
      seedCount > 1 ? "Lines: mean of \(seedCount) seeds. Bands: lowest to highest seed." : "Each line is one run."
    if seeds.contains(where: { !$0.isCompleted && !$0.points.isEmpty }) {
      key += " Thin lines that end in a cross: runs without a final result, which are in no mean."
    }
    let charts = panels.map { title, curves in
      PanelGrid.Panel(
        title: title, chart: Chart(x: x, y: y, lines: curves.flatMap(\.lines)),
        notes: curves.compactMap { note(on: $0, seedCount: seedCount, axis: y) })
    }
    let hasTime = quantity.time != nil
    let headings = axisNames + SweepCurve.columns(hasTime: hasTime)
    let rows = [headings] + curves.flatMap { $0.rows(hasTime: hasTime) }
    let name = quantity.name.prefix(1).uppercased() + quantity.name.dropFirst()
    return Figure(
      id: quantity.id, title: "\(name) by \(hasTime ? "time" : "step")",
      caption: "All combinations of the sweep, as the honest nodes measured them.",
      drawing: PanelGrid(panels: charts, legendTitle: legendTitle, legend: legend, footnote: key).drawing,
      csv: CSV.text(rows.map { $0.map { $0.sanitized(atMost: 4_000) } }), isForPrint: true)
  }

  private var yAxis: Axis {
    let values = curves.flatMap(\.values)
    let peaks = curves.compactMap { $0.values.max() }.filter { $0 > 0 }.sorted()
    guard quantity.isLogarithmic, !peaks.isEmpty, values.allSatisfy({ $0 >= 0 }) else {
      return Axis(quantity.name, for: values, within: quantity.bounds)
    }
    let limit = Self.maxExcess * peaks[(peaks.count - 1) / 2]
    return Axis(
      "\(quantity.name) (log)", .logarithmic(hasZero: values.contains(0)), for: values.map { min($0, limit) },
      isTight: true)
  }

  private func note(on curve: SweepCurve, seedCount: Int, axis: Axis) -> String? {
    var parts = curve.exceptions(to: seedCount)
    if let peak = curve.values.max(), axis.position(of: peak) > 1.001 {
      parts.append("cut off at the top, reaches \(readable(peak, digits: 2))")
    }
    return parts.isEmpty ? nil : "\(legend[curve.index]): \(parts.joined(separator: "; "))"
  }
}
