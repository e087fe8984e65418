import ByzModels
import ByzSystem
import ByzText
import Foundation

extension WorstCases {
  /// The worst cases of each rule with their commands, the recommendation, and what was not tried.
  package var text: String {
    var lines = [headline, ""]
    if !prices.isEmpty { lines += [Self.priceTitle] + TextTable(prices.map { [$0.rule, $0.text] }).lines + [""] }
    for rule in rules {
      let findings = findings(of: rule)
      let table = TextTable(findings.map { [$0.label, $0.text] })
      lines.append(rule.rule)
      for (finding, row) in zip(findings, table.lines) {
        lines.append(row)
        if let command = finding.command { lines.append("    \(command)") }
      }
      lines.append("")
    }
    lines += notes + ["report: \(report)"]
    return lines.map { "\($0.sanitized(atMost: 10_000))\n" }.joined()
  }

  static let priceTitle = "the price of the defence, without attackers"

  /// The results without attack, of `fedavg` and of each rule; empty if the first is unknown.
  var prices: [(rule: String, text: String)] {
    guard let fedavg else { return [] }
    let name = "fedavg"
    let others = rules.filter { $0.rule != name }.compactMap { rule in rule.withoutAttack.map { (rule.rule, $0) } }
    return ([(name, fedavg)] + others).map { ($0, text(of: $1, from: $1.seedsText)) }
  }

  var headline: String { "\(name) (simulated): \(metric.rawValue) when up to \(attackers) attack" }

  func text(of result: Result) -> String { text(of: result.value) }

  func text(of value: Double?) -> String {
    value.map { String(format: metric == .accuracy ? "%.4f" : "%#.4g", $0) } ?? "diverged"
  }

  func findings(of rule: Rule) -> [(label: String, text: String, command: String?)] {
    let workers = "\(rule.delayedWorkers) honest worker\(rule.delayedWorkers == 1 ? "" : "s")"
    let cases = [
      ("without attack", rule.withoutAttack), ("worst, all momentums arrive", rule.worst),
      ("worst, \(rule.delayedWorkers > 0 ? workers : "honest servers' links") delayed", rule.worstWithDelays),
    ]
    let worst = cases.compactMap { label, result -> (String, String, String?)? in
      guard let result else { return nil }
      let source = [result.attackText, result.seedsText].compactMap(\.self).joined(separator: ", ")
      return (label, text(of: result, from: source), result.attack == nil ? nil : result.runs.first?.command)
    }
    let targeted = rule.attacks.filter { $0.attackSuccess != nil || $0.attackedClass != nil }
    return worst + targeted.map { ($0.title, text(of: $0, from: $0.seedsText), nil) }
  }

  private func text(of result: Result, from source: String) -> String {
    (["\(text(of: result)) (\(source))"] + result.details(naming: classes)).joined(separator: ", ")
  }

  private var advice: String {
    if let recommended { return "recommended: \(recommended), which has the best worst case when all momentums arrive" }
    if rules.count == 1 {
      return "to get a recommendation, compare several rules or settings with --rules or --settings"
    }
    if best.count > 1 {
      return
        "nothing is recommended, since these worst cases are too close to tell apart: \(best.joined(separator: "; "))"
    }
    if !failures.isEmpty { return "nothing is recommended, since runs failed" }
    return rules.allSatisfy { $0.worst == nil }
      ? "nothing is recommended, since attacks on one class do not count for that"
      : "nothing is recommended: each rule diverged under some attack"
  }

  /// The recommendation, and what is missing from the results.
  var notes: [String] {
    [advice] + notApplicable.map { "not applicable: \($0.name): \($0.reason)" }
      + (failures.isEmpty ? [] : ["some runs failed; results.csv says why"])
  }
}

extension WorstCases.Result {
  var attackText: String? { attack.map { $0 + (attackers.map { " by \($0)" } ?? "") } }

  var title: String { (attackText ?? "no attack") + (delays ? " with delays" : "") }

  var seedsText: String { runs.count == 1 ? "1 seed" : "\(runs.count) seeds" }

  /// The loss, the recall and the success rate, where they are known.
  func details(naming classes: [String]) -> [String] {
    var recall = lowestRecall.map { String(format: "lowest recall %.2f", $0) }
    if let attackedClass, let attackedRecall {
      recall =
        String(format: "recall %.2f of ", attackedRecall) + ClassRecall.className(of: attackedClass, among: classes)
    }
    let success = attackSuccess.map { String(format: "success rate %.1f %%", 100 * $0) }
    return [loss.map { "loss \(readable($0))" }, recall, success].compactMap(\.self)
  }
}
