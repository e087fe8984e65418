import ByzProtocol
import ByzRecord
import ByzSystem
import ByzTopology
import Foundation

/// The start of a run's report: the result and the injected faults, beside a figure.
struct RunOverview {
  let run: RunHistory
  let diagnosis: Diagnosis?
  /// The same run without its faults.
  let baseline: RunHistory?
  let figure: Figure?

  var markup: Markup {
    let sentences = run.summary?.reasons.groupingSimilar ?? [diagnosis?.holdUp].compactMap(\.self)
    let reasons = sentences.map { reason -> Markup in "<p>\(reason.asSentence)</p>" }
    return """
      <div class="figures overview"><div><h1>\(run.topology.name)</h1><p class="lead">\(result)</p>\(reasons)\
      \(facts)</div>\(figure?.element ?? "")</div>
      """
  }

  private var result: String {
    guard let summary = run.summary else { return "Step \(run.step) of \(run.topology.training.steps)." }
    return [summary.resultSentence, baseline?.summary.map(comparison)].compactMap(\.self).joined(separator: " ")
  }

  private func comparison(with baseline: RunSummary) -> String {
    let sentence = baseline.resultSentence
    return "Without the attack, \(sentence.prefix(1).lowercased())\(sentence.dropFirst())"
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
    var lines = topology.nodesByFault(among: topology.faults.keys).map { fault, nodes -> Markup in
      "<div><strong>\(fault)</strong>: \(nodeRanges(nodes))</div>"
    }
    if summary?.traceDigest != nil, topology.schedule.adversary != nil {
      lines.append("<div>an adversary in the simulated network</div>")
    }
    return lines.isEmpty ? "none" : lines.joined()
  }
}

extension RunSummary {
  /// How good the model is, or else how the run has ended.
  fileprivate var resultSentence: String {
    switch outcome {
    case .completed:
      if let accuracy { return String(format: "The model is right on %.1f %% of the test examples.", 100 * accuracy) }
      return loss.map { "The model has a test loss of \(readable($0))." } ?? "The run has reached its last step."
    case .interrupted: return "The run was interrupted at step \(steps)."
    case .stopped, .left: return "The run stopped at step \(steps)."
    case .failed, .diverged: return "The run \(outcome.rawValue) at step \(steps)."
    }
  }
}
