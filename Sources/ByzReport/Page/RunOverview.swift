import ByzProtocol
import ByzRecord
import ByzSystem
import ByzTopology
import Foundation

/// The start of a run's report: the result and the injected faults, beside a figure.
struct RunOverview {
  let run: RunHistory
  let diagnosis: Diagnosis?
  let figure: Figure?

  var markup: Markup {
    let sentences = run.summary?.reasons.limited(to: 10) ?? [diagnosis?.holdUp].compactMap(\.self)
    let reasons = sentences.map { reason -> Markup in "<p>\(reason.asSentence)</p>" }
    return """
      <div class="figures overview"><div><h1>\(run.topology.name)</h1><p class="lead">\(result)</p>\(reasons)\
      \(facts)</div>\(figure?.element ?? "")</div>
      """
  }

  private var result: String {
    guard let summary = run.summary else { return "Step \(run.step) of \(run.topology.training.steps)." }
    return summary.resultClause.asSentence
  }

  private var injectedCount: Int { diagnosis?.incidents.count(where: \.isInjected) ?? 0 }

  private var incidents: Markup {
    guard let all = diagnosis?.incidents, !all.isEmpty else { return "" }
    let injected = injectedCount > 0 ? " (\(injectedCount) injected)" : ""
    return "\(all.count)\(injected), at \(nodeRanges(all.map(\.node))); see the <a href=\"#timeline\">timeline</a>"
  }

  private var facts: Markup {
    let quorums = run.topology.quorums
    let facts: [(name: String, value: Markup)] = [
      ("Injected faults", run.topology.faults.isEmpty && injectedCount > 0 ? "" : run.faultsMarkup),
      ("Incidents", incidents),
      ("Aggregation rule", "\(run.topology.aggregation.description)"),
      ("Servers", "\(quorums.servers.count), of which \(run.topology.maxLiars(of: .server)) may be Byzantine"),
      ("Workers", "\(quorums.workers.count), of which \(run.topology.maxLiars(of: .worker)) may be Byzantine"),
      ("Lost nodes", "\(nodeRanges(run.summary?.lost.compactMap { NodeID($0) } ?? []))"),
      ("Missing inputs", "\(run.topology.fewInputsSentence(in: run.stepsWithFewInputs, of: run.step) ?? "")"),
      ("Outcome", "\(run.summary?.outcomeText ?? "")"),
      ("Last measured", "\(run.summary?.metricTexts.joined(separator: ", ") ?? "")"),
      ("Agreement", "\(run.summary?.agreementLines.joined(separator: "; ") ?? "")"),
    ]
    let rows = facts.filter { !$0.value.text.isEmpty }.map { name, value -> Markup in
      "<tr><th scope=\"row\">\(name)</th><td>\(value)</td></tr>\n"
    }
    return "<table>\(rows)</table>"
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

extension RunSummary {
  /// How good the model is, or else how the run has ended.
  fileprivate var resultClause: String {
    switch outcome {
    case .completed:
      if let accuracy { return String(format: "the model is right on %.1f %% of the test examples", 100 * accuracy) }
      return loss.map { "the model has a test loss of \(readable($0))" } ?? "the run has reached its last step"
    case .uncertified: return "the final model has no certificate"
    case .interrupted: return "the run was interrupted at step \(steps)"
    case .stopped, .left: return "the run stopped at step \(steps)"
    case .failed, .diverged: return "the run \(outcome.rawValue) at step \(steps)"
    }
  }
}
