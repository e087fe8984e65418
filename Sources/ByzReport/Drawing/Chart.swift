struct Chart {
  struct Line {
    /// The run or the server that the line shows.
    var owner: String
    var name: String?
    var tint: Tint
    var points: [(x: Double, y: Double)]
    var pattern: LinePattern?
    /// A shaded range around the line.
    var band: [(x: Double, low: Double, high: Double)] = []
  }

  let x: Axis
  let y: Axis
  let lines: [Line]
  /// Positions of short strokes on the x axis.
  var marks: [Double] = []
  var width = SVGDrawing.width

  static let left = 50.0
  private static let right = 10.0
  static let top = 8.0
  private static let bottom = 38.0
  private static let lineHeight = 17.0
  static let plotHeight = 190.0
  private static let letterWidth = 6.5
  private var plotWidth: Double { width - Self.left - Self.right }

  var drawing: SVGDrawing {
    let (key, rows) = key
    let top = Self.top + Double(rows) * Self.lineHeight
    let base = top + Self.plotHeight
    func horizontal(_ value: Double) -> Double { Self.left + plotWidth * x.position(of: value) }
    func vertical(_ value: Double) -> Double { base - Self.plotHeight * min(y.position(of: value), 1) }

    let rules = y.ticks.map { tick -> Markup in
      let position = vertical(tick.value)
      return """
        <path class="rule" d="M\(Self.left) \(position)h\(plotWidth)"/>\
        <text x="\(Self.left - 6)" y="\(position + 4)" text-anchor="end">\(tick.text)</text>
        """
    }
    let numbers = x.ticks.map { tick -> Markup in
      // The last number would otherwise exceed the width.
      let position = min(horizontal(tick.value), width - Self.letterWidth * Double(tick.text.count) / 2)
      return "<text x=\"\(position)\" y=\"\(base + 16)\" text-anchor=\"middle\">\(tick.text)</text>"
    }
    let strokes = marks.map { mark -> Markup in "M\(horizontal(mark)) \(base)v4" }
    func coordinates(_ x: Double, _ y: Double) -> Markup { "\(horizontal(x)) \(vertical(y))" }
    let curves = lines.map { $0.bandMarkup(coordinates) } + lines.map { $0.markup(coordinates) }
    return SVGDrawing(
      height: base + Self.bottom,
      content: """
        \(key)\(rules)<path class="axis" d="M\(Self.left) \(base)h\(plotWidth)\(strokes)"/>\(numbers)\(curves)\
        <text x="\(Self.left + plotWidth / 2)" y="\(base + 32)" text-anchor="middle">\(x.title)</text>
        """, width: width)
  }

  /// The legend, and its number of rows.
  private var key: (Markup, rows: Int) {
    var position = Self.left
    var row = 0
    let names = lines.compactMap { line in line.name.map { (text: $0, tint: line.tint.name) } }
    let markup = names.map { name -> Markup in
      let width = 24 + Self.letterWidth * Double(name.text.count)
      if position + width > SVGDrawing.width && position > Self.left {
        position = Self.left
        row += 1
      }
      defer { position += width + 14 }
      let baseline = Self.top + Double(row) * Self.lineHeight + 8
      return """
        <path class="line \(name.tint)" d="M\(position) \(baseline - 4)h12"/><text x="\(position + 17)" \
        y="\(baseline)">\(name.text)</text>
        """
    }
    return (markup.joined(), names.isEmpty ? 0 : row + 1)
  }
}
