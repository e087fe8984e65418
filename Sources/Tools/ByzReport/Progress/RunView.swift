import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

enum RunView {
  private static let minWidth = 25
  private static let gap = 2

  /// - Parameters:
  ///   - incidents: those that still last.
  ///   - head: the progress in one line.
  ///   - size: the terminal's size. If there is no room for nodes, the head is the only line.
  static func lines(of run: RunHistory, incidents: [Period], headedBy head: String, in size: Display.Size) -> [String] {
    let done = Double(run.step) / Double(max(run.topology.training.steps, 1))
    let head = String(head.prefix(size.columns))
    let above = [bar(done, width: min(size.columns, 60)), head, ""]
    let rows = size.rows - above.count
    guard rows > 2, size.columns >= minWidth else { return [head] }
    let maxCount = (size.columns + gap) / (minWidth + gap)
    let needed = run.nodes.count + 2
    let columns = min(maxCount, (needed + rows - 1) / rows)
    let width = min((size.columns + gap) / columns - gap, 100)
    var cells = cells(of: run, incidents: incidents, width: width, atMost: rows * columns)
    if needed > rows * columns {
      let shown = rows * columns - 1
      cells.removeLast(cells.count - shown)
      cells.append(cell("and \(needed - shown) more", width: width))
    }
    // Columns are filled one after the other.
    let height = (cells.count + columns - 1) / columns
    return above
      + (0..<height).map { row in
        stride(from: row, to: cells.count, by: height).map { cells[$0] }.joined(separator: "  ")
      }
  }

  private enum Colour: String {
    case plain = ""
    case faint = "2"
    case red = "31"
    case yellow = "33"
  }

  private static func cell(_ text: String, width: Int, _ colour: Colour = .plain) -> String {
    let padded = String(text.prefix(width)).padded(to: width)
    return colour == .plain ? padded : "\u{1B}[\(colour.rawValue)m\(padded)\u{1B}[0m"
  }

  /// - Parameter maxCount: the number of rows that fit. Workers beyond them are skipped.
  private static func cells(of run: RunHistory, incidents: [Period], width: Int, atMost maxCount: Int) -> [String] {
    let quorums = run.topology.quorums
    let workerCount = run.site == nil ? max(0, maxCount - quorums.servers.count - 2) : quorums.workers.count
    func line(_ name: String, _ step: String, _ metric: String, _ rest: [String?], _ colour: Colour) -> String {
      var text = name + " \(step)".padded(to: 15 - name.count, .right) + " \(metric)".padded(to: 6, .right)
      // Parts are omitted as a whole, since a shortened number would be wrong.
      for part in rest { if let part, text.count + 1 + part.count <= width { text += " \(part)" } }
      return cell(text, width: width, colour)
    }
    func state(_ node: NodeID) -> String? {
      if let incident = incidents.last(where: { $0.node == node }) { return incident.state.label }
      let isRestarted = (run.nodes[node]?.processes.restarts ?? 0) > 0
      return run.topology.faults[node]?.description ?? (isRestarted ? "restarted" : nil)
    }
    func row(_ node: NodeID, _ metric: String?, _ rest: String?) -> String {
      let word = state(node)
      let colour = !run.topology.isHonest(node) ? Colour.red : word != nil ? .yellow : .plain
      return line("\(node)", "\(run.step(of: node))", metric ?? "", [rest, word], colour)
    }
    let servers = quorums.serverIDs.filter(run.nodes.keys.contains).map { node in
      let last = run.nodes[node]?.evaluations.sorted.last?.value
      let accuracy = last?.accuracy.map { String(format: "%.1f%%", 100 * $0) }
      return row(node, accuracy, last?.loss.map { readable($0, digits: 3) })
    }
    let states = quorums.workerIDs.compactMap { state($0)?.count }
    let room = max(1, width - 22 - (width > 50 ? (states.max() ?? -1) + 1 : 0))
    let distance = run.honestServers.map(\.history.tallies.stride).max() ?? 1
    let last = run.step / distance * distance
    let parts = max(1, min(room, last / distance))
    let recent = run.momentumShares(
      in: max(1, last - parts * distance + 1)...max(1, last), parts: parts, ofFirst: workerCount)
    let all = run.momentumShares(in: 1...max(1, run.step), parts: 1, ofFirst: workerCount)
    let shown = quorums.workerIDs.prefix(workerCount).enumerated().filter { run.nodes.keys.contains($0.element) }
    let workers = shown.map { position, node in
      let weight = all[position][0]?.weight.map(weightText)
      return row(node, weight, recent[position].map(sign).joined())
    }
    return [line("server", "step", "acc", ["loss"], .faint)] + servers
      + [line("worker", "step", "weight", ["in the last \(parts * distance) steps"], .faint)] + workers
  }

  // MARK: - Bars

  /// Whether the terminal supports UTF-8, according to the environment.
  private static let hasBlocks: Bool = {
    let environment = ProcessInfo.processInfo.environment
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].lazy.compactMap { environment[$0] }.first { !$0.isEmpty } ?? ""
    return locale.uppercased().replacing("-", with: "").contains("UTF8")
  }()

  /// How much a worker's momentums counted in a part of the run; blank if none arrived.
  private static func sign(of part: MomentumShare?) -> String {
    guard let part, part.arrived > 0 else { return " " }
    let signs = Array(hasBlocks ? "▁▂▃▄▅▆▇█" : ".:-=+*#%")
    return String(signs[min(7, Int(part.used * 8))])
  }

  private static func bar(_ share: Double, width: Int) -> String {
    let full = Int(Double(width) * min(max(share, 0), 1))
    let (done, open) = hasBlocks ? ("█", "░") : ("#", ".")
    return String(repeating: done, count: full) + String(repeating: open, count: width - full)
  }
}
