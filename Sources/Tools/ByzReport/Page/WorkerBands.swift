import ByzHistory
import ByzRunStore

enum WorkerBands {
  private static let parts = 100
  private static let rowHeight = 14.0
  private static let gap = 4.0

  static func drawing(of run: RunHistory) -> SVGDrawing {
    let workers = run.topology.quorums.workerIDs
    let steps = max(run.step, 1)
    let shares = run.momentumShares(in: 1...steps, parts: min(parts, steps))
    let labels = NodeLabels(run.topology)
    let left = labels.width(of: workers)
    let width = SVGDrawing.width - left - 10
    let top = 4.0
    let content = zip(workers, shares).enumerated().map { index, band -> Markup in
      let (worker, parts) = band
      let base = top + Double(index + 1) * (rowHeight + gap) - gap
      let tint = labels.tint(of: worker).name
      let step = width / Double(parts.count)
      func area(_ share: (MomentumShare) -> Double) -> Markup {
        let steps = parts.enumerated().map { index, part -> Markup in
          "V\(base - rowHeight * (part.map(share) ?? 0))H\(left + step * Double(index + 1))"
        }
        return "M\(left) \(base)\(steps)"
      }
      return """
        <text x="\(left - 6)" y="\(base - 3)" text-anchor="end">\(labels.name(of: worker))</text>\
        <path class="lane" d="M\(left) \(base)h\(width)v\(-rowHeight)h\(-width)z"/>\
        <path class="area \(tint)" fill-opacity=".3" d="\(area(\.arrived))V\(base)z"/>\
        <path class="area \(tint)" d="\(area(\.used))V\(base)z"/>
        """
    }
    let base = top + Double(workers.count) * (rowHeight + gap)
    return SVGDrawing(
      height: base + 20,
      content: """
        \(content)<text x="\(left)" y="\(base + 13)">step 1</text>\
        <text x="\(left + width)" y="\(base + 13)" text-anchor="end">\(steps)</text>
        """)
  }
}
