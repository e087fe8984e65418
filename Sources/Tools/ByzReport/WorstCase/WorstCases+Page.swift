extension WorstCases {
  /// A self-contained HTML page with a heat map of attacks by rules for each case.
  package var page: String {
    let hasDelays = rules.contains { $0.worstWithDelays != nil }
    let delayed: Markup = hasDelays ? heatMap(titled: "Honest messages are delayed", delays: true) : ""
    let price: Markup =
      "<h2>\(Self.priceTitle)</h2>\(prices.map { price -> Markup in "<p>\(price.rule): \(price.text)</p>" })"
    let content: Markup = """
      <h1>\(headline)</h1>\(notes.prefix(1).map { note -> Markup in "<p><strong>\(note)</strong></p>" })
      \(prices.isEmpty ? [] : [price])
      <div class="figures">\(heatMap(titled: "All momentums arrive", delays: false))\(delayed)</div>
      <p>\(heatScale.explanation) The worst case of each rule is bold. A cell has the result of the first \
      seed, and below it the mean if there are more. The recall of a class is the share of its test examples that \
      the model gets right. Empty cells were not tried.</p>
      \(rules.map(section))\(notes.dropFirst().map { note -> Markup in "<p>\(note)</p>" })
      """
    return document(titled: name, content)
  }

  private func section(of rule: Rule) -> Markup {
    let findings = findings(of: rule).map { label, text, command -> Markup in
      "<p>\(label): \(text)</p>\(command.map { command -> Markup in "<pre>\(command)</pre>" } ?? "")"
    }
    return "<h2>\(rule.rule)</h2>\(findings)\n"
  }

  private func heatMap(titled title: String, delays: Bool) -> Markup {
    var seen: Set<String> = []
    let attacks = rules.flatMap(\.attacks).filter { $0.delays == delays }.compactMap(\.attack)
    let rows = attacks.filter { seen.insert($0).inserted }.map { attack -> Markup in
      let cells = rules.map { rule in
        let worst = delays ? rule.worstWithDelays : rule.worst
        if worst?.attack == attack { return cell(worst, isWorst: true) }
        let results = rule.attacks.filter { $0.attack == attack && $0.delays == delays }
        return cell(results.max { metric.harm($0.firstValue) < metric.harm($1.firstValue) }, isWorst: false)
      }
      return "<tr><th scope=\"row\">\(attack)</th>\(cells)</tr>\n"
    }
    let honest: Markup = "<tr><th scope=\"row\">none</th>\(rules.map { cell($0.withoutAttack, isWorst: false) })</tr>"
    return """
      <figure><h2>\(title)</h2><div class="wide"><table class="shades"><thead><tr><th>attack</th>\
      \(rules.map { rule -> Markup in "<th>\(rule.rule)</th>" })</tr></thead><tbody>
      \(delays ? [] : [honest])\(rows)</tbody></table></div></figure>
      """
  }

  private func cell(_ result: Result?, isWorst: Bool) -> Markup {
    guard let result else { return "<td></td>" }
    let first = text(of: result.firstValue)
    let value: Markup = isWorst ? "<strong>\(first)</strong>" : "\(first)"
    let mean = result.runs.count > 1 ? "\(result.seedsText): \(text(of: result))" : nil
    let lines = [result.attackers.map { "by \($0)" }, mean].compactMap(\.self) + result.details(naming: classes)
    let small = lines.map { line -> Markup in "<br><small>\(line)</small>" }
    return heatScale.cell("\(value)\(small)", for: result.firstValue)
  }

  private var heatScale: HeatScale {
    let values = rules.flatMap { $0.attacks + [$0.withoutAttack].compactMap(\.self) }.compactMap(\.firstValue)
    return HeatScale(for: values, isAccuracy: metric == .accuracy)
  }
}

extension WorstCases.Result {
  /// The result of the first seed, which all attacks have. Seeds may differ by more than attacks do.
  fileprivate var firstValue: Double? { runs.min { $0.seed < $1.seed }?.value }
}
