import ByzHistory
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RunSummary {
  /// Prints the summary on standard output, as JSON or text.
  package func print(asJSON: Bool, directory: RunDirectory) throws {
    ResultFile.write(.directory, RunDirectory.shown(directory.path))
    if asJSON { return try StandardOutput.write(JSON.text(of: self)) }
    var summary = self
    summary.warnings.removeAll(where: Display.hasShownBesideOutput)
    try StandardOutput.write(Data("\(summary.text(directory: directory))\n".utf8))
  }

  /// The number of columns of the text.
  private static let width = 100
  /// How many entries each of its lists shows.
  private static let maxEntries = 5

  /// The summary for a terminal. Its length does not grow with the number of nodes.
  package func text(directory: RunDirectory) -> String {
    let topology = try? directory.readTopology()
    var lines = [headline]
    if let site { lines.append("  \(viewSentence(of: site))") }
    lines += reasons.limited(to: Self.maxEntries).map { "  \($0)" }
    lines += [""] + NodeTable(summary: self).lines(width: Self.width) + [""]
    lines += incidentLines
    if let line = topology.flatMap(acceptedAttackersLine) { lines.append(line) }
    if let line = topology?.fewInputsSentence(in: stepsWithFewInputs ?? 0, of: steps) { lines.append(line) }
    if let topology { lines += RoundResults(of: topology, in: directory).updated().lines }
    lines += validationLines + outageLines + recoveryLines
    lines += convictionLines
    lines += labelLines + fallbackLines + agreementLines + [waitLine(in: topology)].compactMap(\.self)
    if let best, best.step != steps {
      lines.append(
        "the best kept model is of step \(best.step), with \(best.valueText): \(executableName) export --best writes it"
      )
    }
    lines += findingLines(in: topology)
    lines += warnings.limited(to: 2 * Self.maxEntries).map { "warning: \($0)" }
    if !lost.isEmpty { lines.append("lost: \(nodeRanges(lost.compactMap { NodeID($0) }))") }
    if let traceDigest { lines.append("trace digest: \(traceDigest)") }
    // Paths are not wrapped, since people and programs copy them.
    let paths = outputLines(in: directory) + ["run directory: \(RunDirectory.shown(directory.path))"]
    return (lines.map(Self.fitted) + paths.map { $0.sanitized(atMost: 4_000) }).joined(separator: "\n")
  }

  /// The warnings about the model and about nodes, and where to look them up.
  package func findingLines(in topology: Topology?) -> [String] {
    let maxCount = 3
    let sentences = unexpectedFindings.filter { !$0.isAboutData }.grouped { $0.node == nil }.flatMap { findings in
      findings.map { $0.sentence(in: topology) }.limited(to: maxCount, about: findings.compactMap(\.node))
    }
    let own = Set(workers.compactMap { NodeID($0.id) })
    return findings.filter(\.isAboutData).dataLines(in: topology, advising: own)
      + (sentences.isEmpty ? [] : sentences.map { "warning: \($0)" } + ["  \(Finding.reference)"])
  }

  /// Sanitizes and wraps `text`, which may come from another organisation's run.
  static func fitted(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false).map { untrusted in
      let line = String(untrusted).sanitized(atMost: 4_000)
      if line.count <= width { return line }
      return line.wrapped(to: width, after: line.hasPrefix("  ") ? "  " : "", indentation: 4)
    }.joined(separator: "\n")
  }

  /// The default rule gives even a crude attacker about this much.
  private static let negligibleWeight = 0.05

  /// What it means that the rule has used workers with an injected attack; nil if it has used none.
  private func acceptedAttackersLine(in topology: Topology) -> String? {
    let attackers = workers.compactMap { worker -> NodeID? in
      guard let id = NodeID(worker.id), let fault = topology.faults[id] else { return nil }
      // It may have been used only in the steps before and after its attack.
      let honestShare = 1 - fault.forgedShare(of: steps)
      return (worker.selected ?? 0) > honestShare + Self.negligibleWeight ? id : nil
    }
    // A rule in Python does not say which workers it has used.
    if attackers.isEmpty || topology.protocolConfiguration.hasCustomRule { return nil }
    let names = "the attacker\(attackers.count == 1 ? "" : "s") \(nodeRanges(attackers))"
    guard topology.tolerance(of: topology.attackers).mayLie else {
      return "the rule accepted \(names); in this run, nothing is proven to limit the harm"
    }
    // A bound on each step's error does not keep an attack from ruining a model.
    let usesAll = workers.allSatisfy { $0.selected == $0.arrived }
    return (usesAll ? "the rule uses a part of every update, also of \(names)" : "the rule accepted \(names)")
      + "; a run without the attack shows what that has cost"
  }

  private var convictionLines: [String] {
    let all = convicted ?? []
    return all.map { $0.sentence + ($0.proof.map { "; proof: \($0)" } ?? "") }
      .limited(to: Self.maxEntries, about: all.compactMap { NodeID($0.node) })
  }

  /// Where a Flower app has written its files; empty if no honest worker has such files here.
  package func outputLines(in directory: RunDirectory) -> [String] {
    let paths = workers.filter(\.honest).compactMap { NodeID($0.id) }.map(directory.output)
      .filter { (try? FileManager.default.contentsOfDirectory(atPath: $0))?.isEmpty == false }
    guard let first = paths.first else { return [] }
    return [
      "the program's files: \(RunDirectory.shown(first))" + (paths.count > 1 ? ", and likewise for other workers" : "")
    ]
  }

  /// Which honest workers have adjusted their labels, and a line for each reason why others have not.
  private var labelLines: [String] {
    LabelStatus.allCases.compactMap { status in
      let nodes = workers.filter { $0.honest && $0.labels == status }.compactMap { NodeID($0.id) }
      if nodes.isEmpty { return nil }
      guard let reason = status.reason else { return "labels adjusted at \(nodeRanges(nodes))" }
      return "labels not adjusted at \(nodeRanges(nodes)): \(reason)"
    }
  }

  /// What honest workers have skipped or reset, a sentence for each kind.
  package var fallbackLines: [String] {
    func line(_ count: (Node) -> Int?, _ wording: (String) -> String) -> String? {
      let affected = workers.filter { $0.honest && count($0) ?? 0 > 0 }
      let counts = affected.compactMap(count)
      guard let low = counts.min(), let high = counts.max() else { return nil }
      let range = low == high ? "\(low)" : "\(low) to \(high)"
      return "\(affected.count > 1 ? "each of " : "")\(nodeRanges(affected.compactMap { NodeID($0.id) })): "
        + wording(range)
    }
    return [
      line(\.nonfinite) { "the loss or the gradient was not finite in \($0) of its steps, and was skipped" },
      line(\.unusableExamples) { "\($0) of its examples could not be used; its log names them" },
      line(\.resets) { "its optimizer was reset in \($0) of its steps; its log says why" },
    ].compactMap(\.self)
  }

  /// For example `completed: 500 steps in 7.1 s (70.4 steps/s), accuracy 0.9602, loss 0.126`. A long one is
  /// wrapped between its metrics.
  private var headline: String {
    var lines = [outcomeText]
    // It tells of a site's other runs, so reports lack it.
    let total = workers.filter(\.honest).compactMap(\.ledgerEpsilon).max().map {
      String(format: "ledger total %.3f", $0)
    }
    for metric in metricTexts + [total].compactMap(\.self) {
      let last = lines.removeLast()
      // The next metric adds a comma.
      lines += "\(last), \(metric),".count <= Self.width ? ["\(last), \(metric)"] : ["\(last),", "    \(metric)"]
    }
    return lines.joined(separator: "\n")
  }

  /// For example `completed: 500 steps, the last 200 in 2.8 s (70.4 steps/s)`.
  var outcomeText: String {
    let start = "\(outcome.rawValue): \(steps) steps"
    guard let seconds, let stepsPerSecond else { return start }
    let part = timedSteps.map { ", the last \($0)" } ?? ""
    let clock = traceDigest == nil ? "" : " of virtual time"
    return "\(start)\(part) in \(timeText(seconds))\(clock) (\(speedText(stepsPerSecond)))"
  }

  /// Names the nodes that have slowed the run down; nil if there are none.
  ///
  /// In each step, some node is the last. So a node counts only if servers have waited for it longer than for the
  /// median node of its role, by a second and by a tenth of the run.
  func waitLine(in topology: Topology?) -> String? {
    guard let waited, let seconds, let quorums = topology?.quorums else { return nil }
    let slow = [quorums.serverIDs, quorums.workerIDs].flatMap { nodes in
      let waits = nodes.map { (node: $0, seconds: waited["\($0)"] ?? 0) }
      let usual = waits.map(\.seconds).sorted()[(waits.count - 1) / 2]
      return waits.filter { $0.seconds - usual >= max(1, seconds / 10) }
    }
    if slow.isEmpty { return nil }
    let longest = slow.sorted { $0.seconds > $1.seconds }.prefix(Self.maxEntries)
    let parts = longest.map { node, seconds in "\(timeText(seconds)) for \(node)" }
    let rest = slow.count > longest.count ? ["less for \(slow.count - longest.count) more"] : []
    return "the run waited \((parts + rest).listed(or: "and"))"
  }

  /// How far the honest servers' models were equal. Empty if they have ended with the same one, without agreed inputs.
  var agreementLines: [String] {
    let lines = agreement?.sentences(after: steps) ?? []
    guard let modelSpread, modelSpread > 0 else { return lines }
    return lines + ["the honest servers' final models differ by \(multipleText(modelSpread)) their norm"]
  }

  /// The results of the final models, such as `accuracy 0.9612` and `loss 0.1295`, and the most that an honest worker
  /// has spent on them.
  package var metricTexts: [String] {
    let epsilon = workers.filter(\.honest).compactMap(\.epsilon).max().map { String(format: "epsilon %.3f", $0) }
    return Evaluation.texts(accuracy: accuracy, loss: loss, metrics: metrics ?? [:], naming: classes ?? [])
      + [epsilon].compactMap(\.self)
  }

  /// The workers that have shared how good the global model is on their own data.
  package var validations: [(worker: String, result: Validation)] {
    workers.compactMap { worker in worker.validation?.ofOwnData.map { (worker.id, $0) } }
  }

  private var validationLines: [String] {
    var shown = validations
    if shown.isEmpty { return [] }
    var heading = "the global model on each site's own data:"
    if shown.count > 2 * Self.maxEntries {
      heading = "the global model on each site's own data, the worst \(Self.maxEntries) of \(shown.count):"
      shown = Array(shown.sorted { $0.result.quality < $1.result.quality }.prefix(Self.maxEntries))
    }
    let rows = shown.map { worker, result in
      [worker, "step \(result.step)", result.site ?? "", result.text(naming: classes ?? [])]
    }
    return [heading] + TextTable(rows).lines
  }

  private var incidentLines: [String] {
    let own = Set((servers + workers).map(\.id))
    let foreign = (incidents ?? []).map(\.node).filter { !own.contains("\($0)") }
    let shown = (incidents ?? []).map { original in
      var incident = original
      // The summary begins with the errors that have ended the run.
      let beginning = incident.error?.sanitized.prefix(80)
      if incident.state == .down, incident.isOpen, let beginning, reasons.contains(where: { $0.contains(beginning) }) {
        incident.error = nil
        // The run may have ended before the process did.
        incident.exit = incident.exit ?? "failed"
      }
      return incident
    }
    return shown.lines(under: "incidents", atMost: RunStatus.maxIncidentLines, clock: clockText)
      + (foreign.isEmpty ? [] : ["  \(caveat(aboutUnrecorded: foreign))"])
  }

  private var recoveryLines: [String] {
    guard let recovery else { return [] }
    return ["restarts: \(recovery.headline)"] + recovery.details.suffix(Self.maxEntries).map { "  \($0)" }
  }

  private var outageLines: [String] {
    guard let outages else { return [] }
    let maxCount = Self.maxEntries
    let heading =
      outages.count > maxCount ? "the last \(maxCount) outages (summary.json has \(outages.count)):" : "outages:"
    return [heading] + outages.suffix(maxCount).map { "  \($0.sentence)" }
  }
}

extension Topology {
  /// Says that the rule had few inputs in `count` of the run's `steps` so far; nil if it never had.
  func fewInputsSentence(in count: Int, of steps: Int) -> String? {
    guard count > 0 else { return nil }
    return "the rule had fewer than 3f + 1 = \(3 * quorums.workers.byzantine + 1) momentums in \(count) of "
      + "\(max(count, steps)) steps, which reduces the protection"
  }
}

func viewSentence(of site: String) -> String {
  "This is the view of the site \(site.shown()): it shows only what that site's own nodes have seen."
}

extension Validation {
  /// Higher is better: the accuracy decides, and then the loss.
  fileprivate var quality: (Double, Double) { (accuracy ?? 1, -(loss ?? .infinity)) }

  package func text(naming classes: [String]) -> String {
    // Of equally low recalls, this shows the one with the most examples.
    let lowest = lowestRecall.map { ClassRecall.name(of: $0.label) }
    let shown = metrics.filter { lowest == nil || $0.key == lowest || !ClassRecall.isName($0.key) }
    return Evaluation.texts(accuracy: accuracy, loss: loss, metrics: shown, naming: classes).joined(separator: ", ")
  }
}

/// For example `30 % of` or `100 times`.
private func multipleText(_ ratio: Double) -> String {
  ratio < 2 ? "\(percent(ratio)) of" : "\(readable(ratio, digits: 2)) times"
}

/// For example `70.4 steps/s`, or `15.2 s/step` if steps are slow.
func speedText(_ stepsPerSecond: Double) -> String {
  stepsPerSecond < 0.5
    ? String(format: "%.1f s/step", 1 / stepsPerSecond) : String(format: "%.1f steps/s", stepsPerSecond)
}
