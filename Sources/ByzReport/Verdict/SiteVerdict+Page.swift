import ByzRecord

extension SiteVerdict {
  /// Nil unless `run` is one site's view of a completed run.
  init?(_ run: RunHistory) {
    guard let summary = run.summary else { return nil }
    self.init(of: run.topology, in: run.directory, summary: summary)
  }

  /// The verdict at the start of a report.
  var markup: Markup {
    func paragraphs(_ texts: [String]) -> [Markup] { texts.map { "<p>\($0)</p>" } }
    let details = workers.map { worker -> Markup in "\(worker.tableMarkup)<p>\(worker.usage)</p>" }
    return """
      <div class="verdict figures\(outcome == .poor ? " poor" : "")"><div><h1>\(headline)</h1>\
      \(paragraphs(reasons))\(details)<div class="notes">\(paragraphs(notes))</div></div>\(figures.map(\.element))</div>
      """
  }

  var figures: [Figure] { workers.compactMap(\.figure) }
}

extension SiteVerdict.Worker {
  private static let maxChartedClasses = 32

  fileprivate var tableMarkup: Markup {
    guard let headings = table.first else { return "" }
    let rows = table.dropFirst().map { row -> Markup in
      let cells = row.dropFirst().map { cell -> Markup in "<td>\(cell)</td>" }
      return "<tr><th scope=\"row\">\(row[0])</th>\(cells)</tr>"
    }
    return htmlTable(headings.map { "\($0)" }, rows)
  }

  fileprivate var figure: Figure? {
    guard let global, global.accuracy != nil || global.loss != nil else { return nil }
    let classifies = global.accuracy != nil
    let results = models.map(\.result)
    let all = IntervalChart.Row(
      name: "all" + (global.sample.map { " (\($0.examples))" } ?? ""),
      estimates: results.map { classifies ? $0.accuracyEstimate : $0.lossEstimate })
    let lowest = global.recalls.sorted { $0.estimate.value < $1.estimate.value }.prefix(Self.maxChartedClasses)
    let classes = lowest.sorted { $0.label < $1.label }.map { recall in
      IntervalChart.Row(
        name: "\(classNames[recall.label]) (\(recall.examples))",
        estimates: results.map { result in result.recalls.first { $0.label == recall.label }?.estimate })
    }
    let ends = all.estimates.flatMap { [$0?.value, $0?.interval?.lowerBound, $0?.interval?.upperBound] }
    let axis =
      classifies
      ? Axis("share that is classified correctly", for: [0, 1], within: 0...1)
      : Axis("loss (lower is better)", for: [0] + ends.compactMap(\.self))
    return Figure(
      id: "verdict-\(id)", title: "The final model on the validation data of \(id)",
      caption: "A dot is the measured value, and its line is the interval of 95 %. Numbers in brackets count examples."
        + (lowest.count < global.recalls.count ? " Only the classes with the lowest recalls are shown." : ""),
      drawing: IntervalChart(axis: axis, series: models.map(\.name), rows: [all] + (classifies ? classes : [])).drawing)
  }
}
