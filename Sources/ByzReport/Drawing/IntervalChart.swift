import ByzRecord

/// Estimates as dots with their intervals, in rows above a common axis.
struct IntervalChart {
  struct Row {
    let name: String
    /// One for each series.
    let estimates: [Estimate?]
  }

  let axis: Axis
  /// The names in the legend.
  let series: [String]
  let rows: [Row]

  private static let letterWidth = 6.0
  private static let right = 16.0
  private static let top = 24.0
  private static let bottom = 38.0
  private static let rowHeight = 20.0
  private static let seriesDistance = 7.0
  private static let legendWidth = 110.0

  /// The room for the rows' names, up to half of the width.
  private var left: Double {
    min(SVGDrawing.width / 2, 12 + Self.letterWidth * Double(rows.map(\.name.count).max() ?? 0))
  }
  private var plotWidth: Double { SVGDrawing.width - left - Self.right }

  var drawing: SVGDrawing {
    let base = Self.top + Double(rows.count) * Self.rowHeight
    let legend = series.enumerated().map { index, name -> Markup in
      let x = left + Double(index) * Self.legendWidth
      return "\(dot(of: index, x: x, y: 10))<text x=\"\(x + 8)\" y=\"14\">\(name)</text>"
    }
    let lanes = stride(from: Self.top, to: base, by: 2 * Self.rowHeight).map { y -> Markup in
      "<path class=\"lane\" d=\"M0 \(y)h\(SVGDrawing.width)v\(Self.rowHeight)H0z\"/>"
    }
    let ticks = axis.ticks.map { tick -> Markup in
      """
      <path class="rule" d="M\(x(of: tick.value)) \(Self.top)V\(base)"/>\
      <text x="\(x(of: tick.value))" y="\(base + 16)" text-anchor="middle">\(tick.text)</text>
      """
    }
    let marks = rows.enumerated().map { markup(of: $1, at: Self.top + (Double($0) + 0.5) * Self.rowHeight) }
    return SVGDrawing(
      height: base + Self.bottom,
      content: """
        \(legend)\(lanes)\(ticks)\(marks)\
        <text x="\(left + plotWidth / 2)" y="\(base + 32)" text-anchor="middle">\(axis.title)</text>
        """)
  }

  private func x(of value: Double) -> Double { left + plotWidth * axis.position(of: value) }

  private func dot(of index: Int, x: Double, y: Double) -> Markup {
    "<circle class=\"node \(Tint.ofLine(index).name)\" cx=\"\(x)\" cy=\"\(y)\" r=\"3\"/>"
  }

  private func markup(of row: Row, at middle: Double) -> Markup {
    let marks = row.estimates.enumerated().map { index, estimate -> Markup in
      guard let estimate else { return "" }
      let y = middle + (Double(index) - Double(series.count - 1) / 2) * Self.seriesDistance
      let range = estimate.interval ?? estimate.value...estimate.value
      return """
        <path class="line \(Tint.ofLine(index).name)" d="M\(x(of: range.lowerBound)) \(y)H\(x(of: range.upperBound))"/>\
        \(dot(of: index, x: x(of: estimate.value), y: y))
        """
    }
    return "<text x=\"4\" y=\"\(middle + 4)\">\(row.name)</text>\(marks)"
  }
}
