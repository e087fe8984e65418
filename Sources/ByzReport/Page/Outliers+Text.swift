import ByzProtocol
import ByzRecord

extension Outliers {
  /// The paragraphs of a report's section "Nodes that stand out".
  func paragraphs(hasTimeline: Bool = false) -> [String] {
    let others = usualDistance > 0 ? "differ by at most \(multipleText(usualDistance)) it" : "do not differ from it"
    var paragraphs: [String] = servers.map {
      "\($0.id) sent models far from the others: they differ from the median model by "
        + "\(multipleText($0.distance)) its norm. The other servers' models typically \(others)."
    }
    paragraphs += workers.map(sentence).groupingSimilar.map(\.asSentence)
    if paragraphs.isEmpty {
      paragraphs.append(
        hasTimeline ? "These checks find nothing beyond the incidents of the timeline." : "No node stands out.")
    }
    if let advice { paragraphs.append(advice.asSentence) }
    if !silent.isEmpty { paragraphs.append("Nothing arrived in time from \(list(silent)).") }
    return paragraphs + [causes.joined(separator: " ")]
  }

  private var causes: [String] {
    var sentences: [String] = faults.map {
      $0.nodes.allSatisfy(attackers.contains)
        ? "For \(list($0.nodes)), the cause is the injected fault \($0.fault)."
        : "For \(list($0.nodes)), the injected fault \($0.fault) explains at most late or missing vectors."
    }
    if !honest.isEmpty {
      sentences.append(
        attackers.isEmpty
          ? "For \(list(honest)), the cause is uncertain: \(explanation)."
          : "No fault was injected into \(list(honest)): \(explanation).")
    }
    if !hiddenAttackers.isEmpty {
      sentences.append("These checks do not reveal the injected attack of \(list(hiddenAttackers)).")
    }
    return sentences + ["An attacker that stays close to the honest nodes may not stand out."]
  }

  private func list(_ nodes: [NodeID]) -> String { nodeRanges(nodes, width: .max) }
}
