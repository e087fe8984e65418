/// The dashes and the symbol that identify a line without its colour.
struct LinePattern {
  fileprivate let style: Markup
  /// A closed path, relative to the point that it marks.
  fileprivate let symbol: Markup
  /// Shifts the symbols, so that lines which coincide stay visible. Nil marks only the last point.
  fileprivate let phase: Int?

  // The numbers of dashes, symbols and tints have no common divisor, so 280 lines differ from each other.
  private static let dashes: [Markup] = ["none", "6 4", "1 3", "7 3 1 3", "3 4"]
  private static let symbols: [Markup] = [
    "m-3 0a3 3 0 1 0 6 0a3 3 0 1 0 -6 0z",  // circle
    "m-2.7 -2.7h5.4v5.4h-5.4z",  // square
    "m0 -4l3.7 6.5h-7.4z",  // triangle
    "m0 -4l3.5 4l-3.5 4l-3.5 -4z",  // diamond
    "m0 4l3.7 -6.5h-7.4z",  // triangle, down
    "m4 0l-6.5 3.7v-7.4z",  // triangle, right
    "m-1.2 -4h2.4v8h-2.4z",  // bar
  ]

  static func ofLine(_ index: Int) -> LinePattern {
    LinePattern(
      style: "stroke-dasharray:\(dashes[index % dashes.count])", symbol: symbols[index % symbols.count], phase: index)
  }

  /// A thin line that ends in a cross.
  static let endedEarly = LinePattern(
    style: "stroke-dasharray:none;stroke-width:.7",
    symbol: "m-4 -3l1 -1l3 3l3 -3l1 1l-3 3l3 3l-1 1l-3 -3l-3 3l-1 -1l3 -3z",
    phase: nil)

  /// About five of `points`, or the last one.
  fileprivate func marked(_ points: [Markup]) -> [Markup] {
    guard let phase else { return points.suffix(1) }
    let distance = max(1, points.count / 5)
    let first = phase * max(1, distance / 5) % distance
    return stride(from: first, to: points.count, by: distance).map { points[$0] }
  }

  /// A short line for a legend, centred at a point.
  func sample(in tint: Tint, x: Double, y: Double) -> Markup {
    markup(through: ["\(x - 15) \(y)", "\(x + 15) \(y)"], marking: ["\(x) \(y)"], in: tint)
  }

  fileprivate func markup(through points: [Markup], marking marked: [Markup], in tint: Tint) -> Markup {
    """
    <path class="line \(tint.name)" style="\(style)" d="M\(points.joined("L"))"/>\
    <path class="area \(tint.name)" d="\(marked.map { point -> Markup in "M\(point)\(symbol)" })"/>
    """
  }
}

extension Chart.Line {
  /// - Parameter coordinates: those of a point in the drawing.
  func markup(_ coordinates: (Double, Double) -> Markup) -> Markup {
    let points = points.map(coordinates)
    if points.isEmpty { return "" }
    if let pattern { return pattern.markup(through: points, marking: pattern.marked(points), in: tint) }
    // The round ends of an empty line make a dot.
    let path = points.count == 1 ? points + points : points
    return "<path class=\"line \(tint.name)\" d=\"M\(path.joined("L"))\"/>"
  }

  func bandMarkup(_ coordinates: (Double, Double) -> Markup) -> Markup {
    if band.isEmpty { return "" }
    let outline = band.map { coordinates($0.x, $0.high) } + band.reversed().map { coordinates($0.x, $0.low) }
    // A band at a single point has no area, so it becomes a bar.
    let kind: Markup = band.count == 1 ? "line" : "area"
    return "<path class=\"\(kind) \(tint.name)\" fill-opacity=\".18\" d=\"M\(outline.joined("L"))z\"/>"
  }
}
