import ByzRecord

enum WorkerBands {
  private static let parts = 100
  private static let left = 74.0
  private static let rowHeight = 14.0
  private static let gap = 4.0

  static func drawing(of run: RunHistory) -> SVGDrawing {
    let workers = run.topology.quorums.workerIDs
    let steps = max(run.step, 1)
    let shares = run.momentumShares(in: 1...steps, parts: min(parts, steps))
    let width = SVGDrawing.width - left - 10
    let top = 24.0
    let content = zip(workers, shares).enumerated().map { index, band -> Markup in
      let (worker, parts) = band
      let base = top + Double(index + 1) * (rowHeight + gap) - gap
      let step = width / Double(parts.count)
      func area(_ share: (MomentumShare) -> Double) -> Markup {
        let steps = parts.enumerated().map { index, part -> Markup in
          "V\(base - rowHeight * (part.map(share) ?? 0))H\(left + step * Double(index + 1))"
        }
        return "M\(left) \(base)\(steps)"
      }
      return """
        <text x="\(left - 6)" y="\(base - 3)" text-anchor="end">\("\(worker)")</text>\
        <path class="lane" d="M\(left) \(base)h\(width)v\(-rowHeight)h\(-width)z"/>\
        <path class="area \(Tint.orange.name)" d="\(area(\.arrived))V\(base)z"/>\
        <path class="area \(Tint.blue.name)" d="\(area(\.used))V\(base)z"/>
        """
    }
    let base = top + Double(workers.count) * (rowHeight + gap)
    let key = [(Tint.blue, "used"), (.orange, "arrived, not used")].enumerated().map { index, entry -> Markup in
      let position = left + 70 * Double(index)
      return """
        <path class="area \(entry.0.name)" d="M\(position) 14v-9h9v9z"/><text x="\(position + 14)" \
        y="14">\(entry.1)</text>
        """
    }
    return SVGDrawing(
      height: base + 20,
      content: """
        \(key)\(content)<text x="\(left)" y="\(base + 13)">step 1</text>\
        <text x="\(left + width)" y="\(base + 13)" text-anchor="end">\(steps)</text>
        """)
  }
}
