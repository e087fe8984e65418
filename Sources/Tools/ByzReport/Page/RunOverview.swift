import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// The first screen of a run's report: the model's score and the nodes' states, beside a figure.
struct RunOverview {
  let run: RunHistory
  let diagnosis: Diagnosis
  /// Those about nodes come from the nodes' records, so that an unfinished run has them, too.
  let findings: [Finding]

  init(of run: RunHistory) {
    self.run = run
    diagnosis = run.diagnosis()
    let all = run.step > 0 ? run.nodeFindings(workers: run.summary?.workers ?? []) : []
    // A lost worker has missed steps, but is not slow.
    findings = all.filter { !$0.isAboutTime || run.summary?.lost.contains($0.node?.description ?? "") != true }
  }

  func markup(beside figure: Figure?) -> Markup {
    let sentences = run.summary?.reasons.limited(to: 10) ?? [diagnosis.holdUp].compactMap(\.self)
    let reasons = sentences.map { reason -> Markup in "<p>\(reason.asSentence)</p>" }
    let link: Markup = warnings.isEmpty ? "" : " <a href=\"#warnings\">Read the warnings.</a>"
    return """
      <div class="figures overview"><div><h1>\(run.topology.name)</h1>\
      <p class="lead">\(progress.asSentence) \(score?.asSentence ?? "")\(link)</p>\
      \(StateTable(of: run, diagnosis, findings: findings).markup)\(reasons)</div>\(figure?.element ?? "")</div>
      """
  }

  var warnings: [String] {
    let ofModel = (run.summary?.findings ?? []).filter { $0.node == nil }.map { $0.sentence(in: run.topology) }
    // The summary may be from a partner who has removed the warnings about the topology.
    let ofTopology = run.topology.warnings
    let others = (run.summary?.warnings ?? []).filter { !ofTopology.contains($0) }
    let ofData = findings.filter(\.isAboutData).dataLines(in: run.topology, advising: Set(run.nodes.keys))
      .flatMap { $0.trimmingPrefix("warning: ").split(separator: "\n") }.map { String($0.trimmingPrefix("  ")) }
    return ofData + (ofModel.isEmpty ? [] : ofModel + [Finding.reference]) + ofTopology + others
  }

  var outliers: [String] {
    let findings = findings.filter { !$0.isAboutData }
    if findings.isEmpty { return [] }
    return findings.map { $0.sentence(in: run.topology) }.limited(to: 20, about: findings.compactMap(\.node))
      + [Finding.reference, "attackers can make honest nodes stand out"]
  }

  private var progress: String {
    guard let summary = run.summary else { return "step \(run.step) of \(run.topology.training.steps)" }
    return switch summary.outcome {
    case .completed: "completed at step \(summary.steps)"
    case .uncertified: "the final model has no certificate"
    case .interrupted: "the run was interrupted at step \(summary.steps)"
    case .stopped, .left: "the run stopped at step \(summary.steps)"
    case .failed, .diverged: "the run \(summary.outcome.rawValue) at step \(summary.steps)"
    }
  }

  /// By the servers' test, or else by the sites' own measurements; nil if there is none of a usable model.
  private var score: String? {
    func text(ofAccuracy accuracy: Double) -> String { String(format: "%.1f %%", 100 * accuracy) }
    let isLive = run.summary == nil
    guard isLive || run.summary?.outcome == .completed else { return nil }
    if let accuracy = isLive ? run.evaluations(\.accuracy).last?.value : run.summary?.accuracy {
      return "the model is right on \(text(ofAccuracy: accuracy)) of the test examples"
    }
    if let loss = isLive ? run.evaluations(\.loss).last?.value : run.summary?.loss {
      return "the model has a test loss of \(readable(loss))"
    }
    if let curve = run.rounds.curves.first, let last = curve.points.last {
      return "the \(curve.kind.label) \(curve.metric) of round \(last.round) is \(fourDigits(last.value))"
    }
    let results = run.honestWorkers.compactMap { run.directory.lastValidation(of: $0.id, in: run.topology) }
    let result =
      rangeText(of: results.compactMap(\.accuracy), text).map { "an accuracy of \($0)" }
      ?? rangeText(of: results.compactMap(\.loss)) { readable($0) }.map { "a loss of \($0)" }
    let source = run.site.map { "\($0) last measured" } ?? "the sites last reported"
    return result.map { "on validation data, \(source) \($0)" } ?? "the model has not been measured"
  }

  var facts: Markup {
    let quorums = run.topology.quorums
    let facts: [(name: String, value: Markup)] = [
      (
        "Injected faults",
        run.topology.faults.isEmpty && diagnosis.incidents.contains(where: \.isInjected) ? "" : run.faultsMarkup
      ),
      ("Aggregation rule", "\(run.topology.aggregation.description)"),
      ("Servers", "\(quorums.servers.count), of which \(run.topology.maxLiars(of: .server)) may be Byzantine"),
      ("Workers", "\(quorums.workers.count), of which \(run.topology.maxLiars(of: .worker)) may be Byzantine"),
      ("Missing inputs", "\(run.topology.fewInputsSentence(in: run.stepsWithFewInputs, of: run.step) ?? "")"),
      ("Outcome", "\(run.summary?.outcomeText ?? "")"),
      ("Last measured", "\(run.summary?.metricTexts.joined(separator: ", ") ?? "")"),
      ("Agreement", "\(run.summary?.agreementLines.joined(separator: "; ") ?? "")"),
    ]
    let rows = facts.filter { !$0.value.text.isEmpty }.map { name, value -> Markup in
      "<tr><th scope=\"row\">\(name)</th><td>\(value)</td></tr>\n"
    }
    return "<h2>The run</h2><table>\(rows)</table>"
  }
}

extension RunHistory {
  /// A line for each injected fault, with its nodes.
  var faultsMarkup: Markup {
    let groups = topology.faults.sorted { $0.key < $1.key }.grouped(by: \.value.description)
    var lines = groups.map { group -> Markup in
      "<div><strong>\(group[0].value.description)</strong>: \(nodeRanges(group.map(\.key)))</div>"
    }
    if summary?.traceDigest != nil, topology.schedule.adversary != nil {
      lines.append("<div>an adversary in the simulated network</div>")
    }
    return lines.isEmpty ? "none" : lines.joined()
  }
}
