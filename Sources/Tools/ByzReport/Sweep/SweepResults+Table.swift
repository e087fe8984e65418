import ByzRunStore

extension SweepResults {
  /// The seeds of one combination.
  package struct Cell {
    package fileprivate(set) var text: String
    /// Whether it has the best mean of its row, after rounding.
    package fileprivate(set) var isBest = false
    /// Nil unless all seeds have a result, since the mean of the lucky ones would flatter the combination.
    fileprivate let mean: Double?
    /// The part of `text` that counts the seeds without a result.
    fileprivate let exceptions: String
    fileprivate let hasDiverged: Bool
    fileprivate let seedCount: Int
  }

  package var header: [String] {
    rowAxes.map { axes[$0].shortName } + runs.grouped(by: columnAxes).map { $0.labels.first ?? metric }
  }

  package var rows: [(labels: [String], cells: [Cell])] {
    let columns = runs.grouped(by: columnAxes).map(\.labels)
    let maxSeeds = runs.grouped(by: Array(axes.indices)).map(\.runs.count).max() ?? 0
    return runs.grouped(by: rowAxes).map { labels, runs in
      let byColumn = Dictionary(uniqueKeysWithValues: runs.grouped(by: columnAxes).map { ($0.labels, $0.runs) })
      var cells = columns.map { chosenCell(among: byColumn[$0] ?? [], maxSeeds: maxSeeds) }
      let means = cells.compactMap(\.mean)
      let isCompared = ranking != .unknown && cells.count { $0.mean != nil || $0.hasDiverged } > 1
      // `attack` repeats only the worst cases, and means over different seeds have no order.
      let hasEqualSeeds = Set(cells.filter { $0.mean != nil }.map(\.seedCount)).count == 1
      if isCompared, hasEqualSeeds, let best = ranking == .accuracy ? means.max() : means.min() {
        for index in cells.indices { cells[index].isBest = cells[index].mean.flatMap(rounded) == rounded(best) }
      }
      return (labels, cells)
    }
  }

  private func rounded(_ mean: Double) -> String? { SeedStatistics([mean])?.text(isAccuracy: ranking == .accuracy) }

  /// For each value of `bestOver`, takes the value of `worstOver` with the worst mean. Of these, returns the best.
  private func chosenCell(among runs: [Run], maxSeeds: Int) -> Cell {
    // An invalid combination is open neither to attackers nor to sites.
    let possible = runs.filter { $0.outcome != Run.invalid }
    typealias Choice = (labels: [String], cell: Cell)
    func isWorse(_ one: Choice, than other: Choice) -> Bool { merit(of: one.cell) < merit(of: other.cell) }
    let worstCases = possible.grouped(by: bestOver.map { [$0] } ?? []).compactMap { _, runs in
      runs.grouped(by: chosenAxes).map { (labels: $0.labels, cell: cell(of: $0.runs, maxSeeds: maxSeeds)) }
        .min(by: isWorse)
    }
    // A worst case that is unknown could be the best one.
    let unknown = worstCases.first { $0.cell.mean == nil && !$0.cell.hasDiverged }
    guard !chosenAxes.isEmpty, var chosen = unknown ?? worstCases.max(by: isWorse) else {
      return cell(of: runs, maxSeeds: maxSeeds)
    }
    // The mean of the lucky seeds is no worst case.
    let result = chosen.cell.mean == nil ? chosen.cell.exceptions : chosen.cell.text
    chosen.cell.text = "\(result) (\(chosen.labels.joined(separator: ", ")))"
    return chosen.cell
  }

  /// Higher is better. Divergence is the worst result, and a missing result could be the next worst.
  private func merit(of cell: Cell) -> Double {
    guard let mean = cell.mean else { return cell.hasDiverged ? -.infinity : -.greatestFiniteMagnitude }
    return ranking == .accuracy ? mean : -mean
  }

  private func cell(of runs: [Run], maxSeeds: Int) -> Cell {
    let statistics = SeedStatistics(runs.compactMap(\.value))
    let outcomes = runs.map {
      $0.outcome == Outcome.completed.rawValue && $0.value == nil ? SeedStatistics.noResult : $0.outcome
    }
    let numbers = statistics.map { [$0.text(isAccuracy: ranking == .accuracy)] } ?? []
    let fewer = !numbers.isEmpty && runs.count < maxSeeds ? ["\(runs.count) of \(maxSeeds) seeds"] : []
    let exceptions = SeedStatistics.exceptions(among: outcomes)
    return Cell(
      text: (numbers + fewer + exceptions).joined(separator: ", "),
      mean: statistics?.count == runs.count ? statistics?.mean : nil,
      exceptions: exceptions.joined(separator: ", "), hasDiverged: outcomes.contains(Outcome.diverged.rawValue),
      seedCount: runs.count)
  }

  /// The table with colours, unless it is unknown which results are good.
  var heatMap: Markup {
    let rows = rows
    let scale = HeatScale(for: rows.flatMap(\.cells).compactMap(\.mean), isAccuracy: ranking == .accuracy)
    let body = rows.map { row -> Markup in
      let cells = row.cells.map { cell -> Markup in
        let text: Markup = cell.isBest ? "<strong>\(cell.text)</strong>" : "\(cell.text)"
        let hasColour = ranking != .unknown && (cell.mean != nil || cell.hasDiverged)
        return hasColour ? scale.cell(text, for: cell.mean) : "<td class=\"unranked\">\(text)</td>"
      }
      return "<tr>\(row.labels.map { label -> Markup in "<th scope=\"row\">\(label)</th>" })\(cells)</tr>\n"
    }
    let key: Markup = """
      <p class="notes">The best mean of each row is bold, among the cells in which every seed has a result. \
      \(scale.explanation)</p>
      """
    return """
      <div class="wide"><table class="shades"><thead><tr>\(header.map { name -> Markup in "<th>\(name)</th>" })</tr>\
      </thead><tbody>\(body)</tbody></table></div>\(ranking == .unknown ? [] : [key])
      """
  }
}
