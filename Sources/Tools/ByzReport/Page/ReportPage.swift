// ByzReport presents topologies, runs and sweeps to people. For the terminal, `TopologyReport` says what a topology
// tolerates and costs, and `RunProgress` and `RunStatus` show how a run is doing. For the browser, `ReportPage` is one
// HTML file with the charts of `Figures`, and `LivePage` follows a run while it trains. `EventFiles` writes for
// TensorBoard. The facts about a run come from ByzRunStore, and no node depends on this module.
//
// A page is self-contained, and its charts can also be saved as SVG files. Texts from a run may be an attacker's, so
// HTML and SVG are built as `Markup`, which escapes interpolated strings.

import ByzHistory
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A self-contained HTML page about one run, several runs or a sweep.
package struct ReportPage {
  package let runs: [RunHistory]
  private let sweep: SweepHistory?
  /// Whether it shows the errors and warnings of users' programs, which may quote their data.
  private let quotesPrograms: Bool

  /// More curves could not be told apart.
  private static let maxCurves = 8

  /// - Parameter runs: at least one run, after its `update()`.
  package init(_ runs: [RunHistory], quotesPrograms: Bool = false) {
    self.runs = runs.map { quotesPrograms ? $0 : $0.withoutQuotes() }.distinctlyNamed
    self.quotesPrograms = quotesPrograms
    sweep = nil
  }

  /// A report about a sweep and all its runs.
  package init(_ sweep: SweepHistory) {
    runs = sweep.runs
    self.sweep = sweep
    quotesPrograms = false
  }

  private var title: String { sweep?.title ?? runs.map(\.name).joined(separator: ", ") }

  /// The run that the page describes in detail; nil if it only compares runs.
  private var subject: RunHistory? { runs.count == 1 && sweep == nil ? runs[0] : nil }

  /// The runs with curves, as many as the figures can show.
  private var shown: [RunHistory] {
    if runs.count == 1 { return runs }
    return Array(runs.filter(\.hasCurves).prefix(Self.maxCurves))
  }

  /// The charts, which begin with the accuracy or else the loss.
  private var figures: [Figure] { sweep?.figures ?? Figures(runs: shown, subject: subject).all }

  /// Whether the report may quote a user's program, or show results on a site's own data.
  package var isPrivate: Bool {
    runs.contains { run in
      let mayHaveOwnData = run.topology.namesOtherHosts || !run.topology.code().isEmpty
      return run.site != nil || mayHaveOwnData && !run.directory.isShareable
    }
  }

  package var page: String { document(titled: title, "\(fragments.map(\.element))\(configuration)") }

  /// The figures as SVG files, with names such as `accuracy.svg`. Those of a sweep have CSV files beside them.
  package var pictures: [(name: String, content: String)] {
    // A metric's name may contain any printable character.
    let usual = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))
    var timeline = subject.flatMap { Timeline($0.diagnosis(), of: $0)?.figure }
    // The charts have only what partners may get.
    if isPrivate { timeline?.title += " (private)" }
    return (figures + [timeline].compactMap(\.self)).flatMap {
      figure -> [(name: String, content: String)] in
      let name = figure.id.addingPercentEncoding(withAllowedCharacters: usual) ?? "figure"
      return [("\(name).svg", figure.file)] + (figure.csv.map { [("\(name).csv", $0)] } ?? [])
    }
  }

  /// Says that the figures omit some runs; nil if they show all.
  package var omission: String? {
    guard sweep == nil, runs.count(where: \.hasCurves) > shown.count else { return nil }
    return "The pictures show the first \(shown.count) runs."
  }

  /// A row of the exported curves.
  package struct Point: Encodable {
    /// The figure, such as `accuracy`.
    package let figure: String
    /// The node, or the run if there are several.
    package let of: String
    package let x: Double
    package let y: Double
  }

  /// The points of all curves.
  package var points: [Point] {
    Figures(runs: runs).all.flatMap { figure in
      figure.lines.flatMap { line in
        line.points.map { Point(figure: figure.id, of: line.owner, x: $0.x, y: $0.y) }
      }
    }
  }

  /// A part of the page that can be replaced while the run continues.
  struct Fragment: Equatable, Sendable {
    let id: String
    let content: Markup

    var element: Markup { "<section id=\"\(id)\">\(content)</section>\n" }
  }

  var fragments: [Fragment] {
    let all = figures
    var figures = all.filter { !$0.isDetail }[...]
    let overview = subject.map(RunOverview.init)
    let first = sweep?.markup ?? overview?.markup(beside: figures.popFirst()) ?? comparison
    let notice: Markup = """
      <p><strong>This report is private.</strong> It can show results on your own data\
      \(quotesPrograms ? ", and errors that quote them" : ""). \
      Partners get the archive of <code>\(executableName) collect --pack</code> instead.</p>
      """
    var fragments = isPrivate ? [Fragment(id: "private", content: notice)] : []
    fragments.append(Fragment(id: "result", content: first))
    func add(_ id: String, _ heading: Markup, _ paragraphs: [Markup]) {
      if paragraphs.isEmpty { return }
      fragments.append(
        Fragment(id: id, content: "<h2>\(heading)</h2>\(paragraphs.map { text -> Markup in "<p>\(text)</p>" })"))
    }
    add("view", "One site's view", runs.compactMap(\.site).map { "\(viewSentence(of: $0))" })
    if let run = subject, let overview {
      add("warnings", "Warnings", overview.warnings.map { "\($0.asSentence)" })
      let timeline = Timeline(overview.diagnosis, of: run)
      if let timeline { fragments.append(Fragment(id: "incidents", content: timeline.markup)) }
      let convictions: [Markup] = run.convictions.map { "<strong>\($0.sentence).</strong> \($0.whereProven)" }
      add("convicted", "Nodes that equivocated", convictions)
      let changes: [Markup] = run.memberRecords.map {
        "After step \($0.step): \($0.changes.joined(separator: "; "))."
      }
      add("members", "Changes of the members", changes)
      if let recovery = Recovery(of: run) {
        let meaning =
          "In a new generation, all nodes continue from their checkpoints."
        let details = recovery.details.map { text -> Markup in "\(text.asSentence)" }
        add("restarts", "Restarts", ["<strong>\(recovery.headline).</strong> \(meaning)"] + details)
      }
      add("outliers", "Nodes that stand out", overview.outliers.map { "\($0.asSentence)" })
    }
    let problems = runs.flatMap { run in run.problems { run.name + $0.dropFirst(run.directory.path.count) } }
    add("unread", "Files that were not read", problems.map { "\($0)" })
    if let omission { fragments.append(Fragment(id: "hidden", content: "<p>\(omission)</p>")) }
    fragments.append(Fragment(id: "figures", content: "<div class=\"figures\">\(figures.map(\.element))</div>"))
    if let overview {
      fragments.append(Fragment(id: "summary", content: "\(subject?.summary.map(siteTable) ?? "")\(overview.facts)"))
    }
    if sweep == nil { fragments.append(Fragment(id: "details", content: details(all.filter(\.isDetail)))) }
    if sweep != nil { fragments.append(Fragment(id: "runs", content: comparison)) }
    return fragments
  }

  // MARK: - One run

  private func details(_ figures: [Figure]) -> Markup {
    let counters = subject?.summary?.counterLines.map { line -> Markup in "<p>\(line.asSentence)</p>" } ?? []
    return """
      <details><summary>Details of the protocol</summary><div class="figures">\(figures.map(\.element))</div>\
      \(subject?.summary.map(nodeTable) ?? "")\(counters)</details>
      """
  }

  private func siteTable(_ summary: RunSummary) -> Markup {
    let rows = summary.validations.map { worker, result -> Markup in
      """
      <tr><th scope=\"row\">\(worker)</th><td>\(result.site ?? "")</td><td>\(result.step)</td>\
      <td>\(result.text(naming: summary.classes ?? []))</td></tr>\n
      """
    }
    if rows.isEmpty { return "" }
    let table = htmlTable(["worker", "site", "step", "result"], rows)
    return "<h2>The global model on each site's own data</h2><p>Sites report these results themselves.</p>\(table)"
  }

  private func nodeTable(_ summary: RunSummary) -> Markup {
    let rows = (summary.servers + summary.workers).map { node -> Markup in
      "<tr><th scope=\"row\">\(node.id)</th><td>\(node.metricTexts.joined(separator: ", "))</td></tr>\n"
    }
    return "<h2>Each node</h2>\(htmlTable(["node", "result"], rows))"
  }

  // MARK: - Several runs

  private var comparison: Markup {
    let rows = runs.map { run -> Markup in
      let summary = run.summary
      return """
        <tr><th scope="row">\(run.name)</th><td>\(summary?.outcome.rawValue ?? "running")</td>\
        <td>\(summary?.metricTexts.joined(separator: ", ") ?? "step \(run.step)")</td>\
        <td class="name">\(run.topology.aggregation.description)</td>\
        <td>\(run.faultsMarkup)</td></tr>

        """
    }
    let noun = runs.count == 1 ? "run" : "runs"
    let heading: Markup = sweep == nil ? "<h1>\(runs.count) runs</h1>" : "<h2>\(runs.count) \(noun)</h2>"
    return "\(heading)\(htmlTable(["run", "outcome", "result", "rule", "injected faults"], rows))"
  }

  // MARK: - Reproduction

  /// The topologies, and the command that repeats the run. Constant while a run continues.
  var configuration: Markup {
    let topologies = runs.map { run -> Markup in
      let file = runs.count == 1 ? "topology.yaml" : "\(run.name).yaml"
      let lines = run.topology.withoutSocketFiles.yaml.split(separator: "\n", omittingEmptySubsequences: false)
      return """
        <details><summary>\(file)</summary><pre>\(lines.map { line -> Markup in "\(String(line))\n" })</pre></details>

        """
    }
    // A site cannot repeat a run without its partners.
    if runs.contains(where: { $0.site != nil }) {
      return
        "<section id=\"configuration\"><h2>Topology</h2><p>Version \(Version.current).</p>\(topologies)</section>\n"
    }
    let file = runs.count == 1 ? "topology.yaml" : "NAME.yaml"
    let isSimulated = (subject.map { [$0] } ?? runs).contains { $0.summary?.traceDigest != nil }
    let needsKeys = !isSimulated && runs.contains { $0.topology.withoutSocketFiles.security == .curve }
    let keys: Markup =
      needsKeys
      ? "<p>KEYS is the directory of the nodes' secret keys, <code>keys</code> in the run's directory.</p>" : ""
    return """
      <section id="configuration"><h2>Reproduce it</h2><p>Save the text below as \(file), complete any paths that \
      begin with three dots, and run</p>\
      <pre>\(executableName) \(isSimulated ? "simulate" : "launch") \
      \(file)\(needsKeys ? " --keys KEYS" : "")</pre>\(keys)<p>Real processes are not deterministic, so results differ \
      a little; <code>\(executableName) simulate</code> repeats a run bit by bit. Version \(Version.current).</p>
      \(topologies)</section>

      """
  }
}

extension Topology {
  /// The same run without addresses and keys, if its sockets were files on one host. `launch` makes new ones.
  fileprivate var withoutSocketFiles: Topology {
    let addresses = nodes.values.compactMap(\.address)
    guard !addresses.isEmpty, addresses.allSatisfy({ $0.hasPrefix("ipc://") }) else { return self }
    return onOneHost.placing([:], security: .none)
  }
}

extension [RunHistory] {
  /// Runs with equal names get names from their directories' paths, as short as possible.
  fileprivate var distinctlyNamed: [RunHistory] {
    var runs = self
    for same in Dictionary(grouping: indices, by: { self[$0].name }).values where same.count > 1 {
      let paths = same.map { self[$0].directory.path.split(separator: "/") }
      let lengths = 2...Swift.max(2, paths.map(\.count).max() ?? 2)
      // No length distinguishes them if a directory was given twice.
      guard let length = lengths.first(where: { length in Set(paths.map { $0.suffix(length) }).count == same.count })
      else { continue }
      for (index, path) in zip(same, paths) { runs[index].name = path.suffix(length).joined(separator: "/") }
    }
    return runs
  }
}

func htmlTable(_ columns: [Markup], _ rows: [Markup]) -> Markup {
  let heads = columns.map { column -> Markup in "<th>\(column)</th>" }
  return "<div class=\"wide\"><table><thead><tr>\(heads)</tr></thead><tbody>\(rows)</tbody></table></div>"
}

/// A whole HTML document.
///
/// - Parameter script: updates a live page.
func document(titled title: String, _ content: Markup, script: Markup = "") -> String {
  let markup: Markup = """
    <!doctype html>
    <html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
    <title>\(title) - ByzSGD</title><style>\(Style.drawings)\(Style.pages)</style></head>
    <body><main>\(content)</main>\(script)</body></html>

    """
  return markup.text
}
