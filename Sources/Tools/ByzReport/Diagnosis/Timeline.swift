import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzText

/// A report's section on incidents: a row for each node that had one, below the run's step over time, and a table.
struct Timeline {
  private let diagnosis: Diagnosis
  private let isLive: Bool
  private let isSimulated: Bool
  private let groups: [IncidentGroup]
  private let nodes: [NodeID]
  private let axis: Axis
  private let unit: (seconds: Double, name: String)
  private let labels: NodeLabels
  private let left: Double
  private var plotWidth: Double { Self.width - left - 20 }

  private static let width = 960.0
  private static let curveTop = 28.0
  private static let curveHeight = 60.0
  private static let rowsTop = curveTop + curveHeight + 10
  private static let letterWidth = 6.0
  /// A restart of milliseconds must be visible in a run of hours.
  private static let minBarWidth = 3.0
  private static let maxTableRows = 100

  /// Nil if the run has had no incident.
  init?(_ diagnosis: Diagnosis, of run: RunHistory) {
    if diagnosis.incidents.isEmpty { return nil }
    self.diagnosis = diagnosis
    isLive = run.summary == nil
    groups = IncidentGroup.groups(of: diagnosis.incidents)
    nodes = Set(diagnosis.incidents.map(\.node)).sorted()
    labels = NodeLabels(run.topology)
    left = max(90, labels.width(of: nodes))
    isSimulated = run.summary?.traceDigest != nil
    let seconds = max(isSimulated ? 0.001 : 1, diagnosis.times.upperBound - diagnosis.times.lowerBound)
    unit = seconds > 18_000 ? (3_600, "hours") : seconds > 600 ? (60, "minutes") : (1, "seconds")
    let length = seconds / unit.seconds
    let start = clockText(diagnosis.times.lowerBound, format: "%Y-%m-%d %H:%M:%S %Z")
    let title = isSimulated ? "\(unit.name) of virtual time" : "\(unit.name) since the start at \(start)"
    axis = Axis(title, for: [0, length], within: 0...length)
  }

  var markup: Markup {
    let rows = groups.prefix(Self.maxTableRows).enumerated().map { index, group -> Markup in
      let start = group.first.start
      return """
        <tr><th scope="row">\(index + 1)</th><td>\(isSimulated ? "virtual" : clockText(start))</td>\
        <td class="name">\(durationText(start - diagnosis.times.lowerBound))</td>\
        <td>\(group.sentence(isLive: isLive).asSentence)</td></tr>

        """
    }
    let omission =
      groups.count > rows.count ? ["the command \(executableName) status --json lists the later incidents"] : []
    let notes = (omission + diagnosis.caveats).map { note -> Markup in "<p>\(note.asSentence)</p>" }
    return "\(figure.element)\(htmlTable(["", "time", "after", "what happened"], rows))\(notes)"
  }

  var figure: Figure {
    let waits = diagnosis.periods.sorted { $0.key < $1.key }.flatMap(\.value).filter {
      $0.state == .waiting && !$0.isIncident
    }
    var rows = nodes.map { node in (name: labels.name(of: node), waits: waits.filter { $0.node == node }) }
    let otherWaits = waits.filter { !nodes.contains($0.node) }
    if !otherWaits.isEmpty { rows.append(("other nodes", otherWaits)) }
    let bottom = top(ofRow: rows.count)
    let lanes = rows.enumerated().map { row, content -> Markup in
      """
      <path class="lane" d="M\(left) \(top(ofRow: row))h\(plotWidth)v\(barHeight)H\(left)z"/>\
      <text x="\(left - 6)" y="\(baseline(ofRow: row))" text-anchor="end">\(content.name)</text>\
      \(content.waits.map { bar($0, inRow: row) })
      """
    }
    let states = (diagnosis.incidents + waits).grouped(by: \.state).map { $0[0].state }
    let drawing = SVGDrawing(
      height: bottom + 38, content: "\(legend(of: states))\(grid(to: bottom))\(curve)\(lanes)\(incidentBars)",
      width: Self.width)
    let caption =
      "The curve is the step that the run had reached; where it is flat, the run stood still. "
      + "Each node with an incident has a row. \"Injected\" means that a user caused it on purpose. "
      + "That, like all else about a node, is the claim of its own host, unless others are named."
    return Figure(id: "timeline", title: "Timeline", caption: caption, drawing: drawing)
  }

  private var rowHeight: Double { nodes.count > 20 ? 13 : 22 }
  private var barHeight: Double { rowHeight * 0.85 }

  private func top(ofRow row: Int) -> Double { Self.rowsTop + rowHeight * Double(row) }
  private func baseline(ofRow row: Int) -> Double { top(ofRow: row) + barHeight / 2 + 3.5 }

  private func x(at time: Double) -> Double {
    left + plotWidth * min(max(axis.position(of: (time - diagnosis.times.lowerBound) / unit.seconds), 0), 1)
  }

  private func extent(of period: Period) -> Range<Double> {
    x(at: period.start)..<max(x(at: period.end), x(at: period.start) + Self.minBarWidth)
  }

  private func legend(of states: [NodeState]) -> [Markup] {
    var x = left
    return states.map { state in
      defer { x += 34 + Self.letterWidth * Double(state.label.count) }
      return """
        <path class="area \(state.tint.name)" d="M\(x) 6h11v11h-11z"/>\
        <text x="\(x + 15)" y="15.5">\(state.label)</text>
        """
    }
  }

  private func grid(to bottom: Double) -> Markup {
    let ticks = axis.ticks.map { tick -> Markup in
      let x = left + plotWidth * axis.position(of: tick.value)
      return """
        <path class="rule" d="M\(x) \(Self.curveTop)V\(bottom)"/>\
        <text x="\(x)" y="\(bottom + 13)" text-anchor="middle">\(tick.text)</text>
        """
    }
    let middle = left + plotWidth / 2
    return "\(ticks)<text x=\"\(middle)\" y=\"\(bottom + 30)\" text-anchor=\"middle\">\(axis.title)</text>"
  }

  private var curve: Markup {
    let times = diagnosis.times
    let samples = (0...400).map { times.lowerBound + (times.upperBound - times.lowerBound) * Double($0) / 400 }
    let steps = samples.map(diagnosis.step)
    let maxStep = max(1, steps.max() ?? 1)
    let base = Self.curveTop + Self.curveHeight
    let points = zip(samples, steps).map { time, step -> Markup in
      "\(x(at: time)) \(base - Self.curveHeight * Double(step) / Double(maxStep))"
    }
    return """
      <path class="line \(Tint.ink.name)" d="M\(points.joined("L"))"/>\
      <text x="\(left - 6)" y="\(Self.curveTop + 4)" text-anchor="end">step \(maxStep)</text>\
      <text x="\(left - 6)" y="\(base)" text-anchor="end">step 0</text>
      """
  }

  private func bar(_ period: Period, inRow row: Int) -> Markup {
    let extent = extent(of: period)
    return """
      <path class="area \(period.state.tint.name)" \
      d="M\(extent.lowerBound) \(top(ofRow: row))H\(extent.upperBound)v\(barHeight)H\(extent.lowerBound)z">\
      <title>\(period.node.description) \(period.text(isLive: isLive, steps: nil))</title></path>
      """
  }

  /// The bars with their numbers in the table, and with their states where there is room.
  private var incidentBars: [Markup] {
    let numbered = groups.enumerated().flatMap { index, group in group.incidents.map { (number: index + 1, period: $0) }
    }
    let byNode = Dictionary(grouping: numbered, by: \.period.node)
    return nodes.enumerated().flatMap { row, node -> [Markup] in
      let own = byNode[node, default: []].sorted { $0.period.start < $1.period.start }
      let limits = own.dropFirst().map { x(at: $0.period.start) } + [Self.width]
      return own.map { bar($0.period, inRow: row) }
        + zip(own, limits).compactMap { label($0.period, number: $0.number, inRow: row, before: $1) }
    }
  }

  /// The longest label that fits into the bar, or else between its end and `limit`.
  private func label(_ period: Period, number: Int, inRow row: Int, before limit: Double) -> Markup? {
    let extent = extent(of: period)
    let name = "\(number): \(period.state.label)"
    for text in [name + (period.isInjected ? " (injected)" : ""), name, "\(number)"] {
      let width = Self.letterWidth * Double(text.count) + 4
      let isInside = extent.lowerBound + width <= min(extent.upperBound, limit)
      guard isInside || extent.upperBound + width <= limit else { continue }
      let x = (isInside ? extent.lowerBound : extent.upperBound) + 3
      return
        "<text class=\"small \(isInside ? "paper" : "halo")\" x=\"\(x)\" y=\"\(baseline(ofRow: row))\">\(text)</text>"
    }
    return nil
  }
}

extension NodeState {
  fileprivate var tint: Tint {
    switch self {
    case .paused: .blue
    case .restarting, .starting: .orange
    case .computing: .green
    case .unreachable, .cutOff: .purple
    case .down: .red
    case .unableToWrite, .degraded: .yellow
    case .waiting: .grey
    case .training, .finishing, .finished, .stopped, .unknown: .ink
    }
  }
}
