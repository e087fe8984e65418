/// Charts in rows, between one legend and a footnote.
struct PanelGrid {
  struct Panel {
    let title: String
    let chart: Chart
    /// Remarks below the chart.
    let notes: [String]
  }

  /// At least one. All have the same y axis.
  let panels: [Panel]
  let legendTitle: String
  /// The names of the lines, in the order of their tints and patterns.
  let legend: [String]
  let footnote: String

  private static let margin = 12.0
  private static let lineHeight = 14.0
  private static let letterWidth = 6.0
  private static let sampleWidth = 36.0

  private var columns: Int { panels.count == 4 ? 2 : min(panels.count, 3) }
  /// One panel fits a column of a paper, and more fit its page.
  private var width: Double { [360.0, 640, 780][columns - 1] }
  private var panelWidth: Double { (width - 2 * Self.margin) / Double(columns) }

  var drawing: SVGDrawing {
    let rows = stride(from: 0, to: panels.count, by: columns).flatMap { row(of: panels[$0...].prefix(columns)) }
    let footer = Self.text([footnote], from: Self.margin, to: width - Self.margin, kind: "small")
    var height = 4.0
    let parts = ([key] + rows + [footer]).map { part -> Markup in
      defer { height += part.height + 3 }
      return "<g transform=\"translate(0 \(height))\">\(part.content)</g>\n"
    }
    return SVGDrawing(height: height + 4, content: "<g class=\"panels\">\(parts)</g>", width: width)
  }

  /// The titles, the charts and the notes of panels that are side by side.
  private func row(of panels: ArraySlice<Panel>) -> [SVGDrawing] {
    let titles = panels.map { Self.text([$0.title], from: Chart.left, to: panelWidth, kind: "heading") }
    let notes = panels.map { Self.text($0.notes, from: Chart.left, to: panelWidth, kind: "small") }
    var charts = panels.map { panel in
      var chart = panel.chart
      chart.width = panelWidth
      return chart.drawing
    }
    charts[0].content = """
      \(charts[0].content)<text transform="translate(6 \(Chart.top + Chart.plotHeight / 2)) rotate(-90)" \
      text-anchor="middle">\(self.panels[0].chart.y.title)</text>
      """
    return [titles, charts, notes].map { parts in
      let placed = parts.enumerated().map { column, part -> Markup in
        "<g transform=\"translate(\(Self.margin + Double(column) * panelWidth) 0)\">\(part.content)</g>"
      }
      return SVGDrawing(height: parts.map(\.height).max() ?? 0, content: placed.joined())
    }
  }

  private var key: SVGDrawing {
    if legendTitle.isEmpty { return SVGDrawing(height: 0, content: "") }
    let start = Self.margin + Chart.left
    let end = width - Self.margin
    let title = Self.text(["\(legendTitle):"], from: start, to: end, kind: "heading")
    var left = start + Self.letterWidth * Double(legendTitle.count + 3)
    var top = 0.0
    var bottom = title.height
    let entries = legend.enumerated().map { index, name -> Markup in
      let length = Self.sampleWidth + Self.letterWidth * Double(name.count)
      if left + length > end {
        left = start
        top = bottom + 2
      }
      let sample = LinePattern.ofLine(index).sample(in: .ofLine(index), x: left + 15, y: 7.5)
      let label = Self.text([name], from: left + Self.sampleWidth, to: end, kind: "label")
      left += length + Self.margin
      bottom = max(bottom, top + label.height)
      return "<g transform=\"translate(0 \(top))\">\(sample)\(label.content)</g>"
    }
    return SVGDrawing(height: bottom + 8, content: "\(title.content)\(entries)")
  }

  /// Paragraphs between two horizontal positions, broken into lines, which SVG does not do by itself.
  private static func text(_ paragraphs: [String], from left: Double, to right: Double, kind: Markup) -> SVGDrawing {
    let letters = max(1, Int((right - left) / (kind == "small" ? 5 : letterWidth)))
    var lines: [Markup] = []
    for paragraph in paragraphs {
      var rest = paragraph.withShortPaths[...]
      while !rest.isEmpty {
        var line = rest.prefix(letters)
        if line.endIndex < rest.endIndex, let gap = line.lastIndex(of: ";") ?? line.lastIndex(of: " ") {
          line = line[...gap]
        }
        let baseline = Double(lines.count + 1) * lineHeight - 3
        lines.append("<text class=\"\(kind)\" x=\"\(left)\" y=\"\(baseline)\">\(String(line))</text>")
        rest = rest[line.endIndex...].drop { $0 == " " }
      }
    }
    return SVGDrawing(height: Double(lines.count) * lineHeight, content: lines.joined())
  }
}
