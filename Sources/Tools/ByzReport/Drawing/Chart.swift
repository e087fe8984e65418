import ByzSystem
import Foundation

struct Chart {
  struct Line {
    /// The run or the node that the line shows.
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
  static let letterWidth = 6.5
  private static let maxProbes = 50
  private var plotWidth: Double { width - Self.left - Self.right }

  var drawing: SVGDrawing {
    let (key, rows) = key
    let top = Self.top + Double(rows) * Self.lineHeight
    let base = top + Self.plotHeight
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
        """, width: width, overlay: probes(top: top).joined())
  }

  private func horizontal(_ value: Double) -> Double { Self.left + plotWidth * x.position(of: value) }

  /// Columns that show the lines' values while they are pointed at or touched. They need CSS, but no script.
  private func probes(top: Double) -> [Markup] {
    let all = Set(lines.flatMap { $0.points.map(\.x) }).sorted()
    let spacing = (all.count - 1) / Self.maxProbes + 1
    let xs = stride(from: all.count - 1, through: 0, by: -spacing).reversed().map { all[$0] }
    let edges = [Self.left] + zip(xs, xs.dropFirst()).map { horizontal($0 / 2 + $1 / 2) } + [width]
    return xs.enumerated().map { index, position -> Markup in
      """
      <g class="probe" tabindex="-1"><path d="M\(edges[index]) \(top)H\(edges[index + 1])v\(Self.plotHeight)\
      H\(edges[index])z"/><g><path class="axis" d="M\(horizontal(position)) \(top)v\(Self.plotHeight)"/>\
      \(values(at: position, top: top))</g></g>
      """
    }
  }

  /// A box with each line's point that is closest to `position`.
  private func values(at position: Double, top: Double) -> Markup {
    func text(ofX x: Double) -> String { x == x.rounded() ? String(format: "%.10g", x) : readable(x) }
    let values = lines.compactMap { line -> String? in
      guard let point = line.points.min(by: { abs($0.x - position) < abs($1.x - position) }) else { return nil }
      let name = line.name.map { "\($0): " } ?? ""
      return name + readable(point.y) + (point.x == position ? "" : " at \(text(ofX: point.x))")
    }
    let rows = ["\(x.title) \(text(ofX: position))"] + values
    let boxWidth = 12 + Self.letterWidth * Double(rows.map(\.count).max() ?? 0)
    let anchor = horizontal(position)
    let left = max(0, anchor + 8 + boxWidth <= width ? anchor + 8 : anchor - 8 - boxWidth)
    let texts = rows.map { row -> Markup in "<tspan x=\"\(left + 6)\" dy=\"15\">\(row)</tspan>" }
    return """
      <path class="lane" d="M\(left) \(top + 30)h\(boxWidth)v\(15 * rows.count + 8)h\(-boxWidth)z"/>\
      <text y="\(top + 30)">\(texts)</text>
      """
  }

  /// The legend, and its number of rows.
  private var key: (Markup, rows: Int) {
    var position = Self.left
    var row = 0
    let names = lines.compactMap { line in line.name.map { (text: $0, line: line) } }
    let markup = names.map { name -> Markup in
      let width = 36 + Self.letterWidth * Double(name.text.count)
      if position + width > SVGDrawing.width && position > Self.left {
        position = Self.left
        row += 1
      }
      defer { position += width + 8 }
      let baseline = Self.top + Double(row) * Self.lineHeight + 8
      let tint = name.line.tint
      let sample: Markup =
        name.line.pattern?.sample(in: tint, x: position + 15, y: baseline - 4)
        ?? "<path class=\"line \(tint.name)\" d=\"M\(position) \(baseline - 4)h30\"/>"
      return "\(sample)<text x=\"\(position + 35)\" y=\"\(baseline)\">\(name.text)</text>"
    }
    return (markup.joined(), names.isEmpty ? 0 : row + 1)
  }
}
