import ByzHistory
import ByzProtocol
import ByzTopology

extension [Finding] {
  /// The warnings for these findings about data, with advice for those of `own` workers.
  func dataLines(in topology: Topology?, advising own: Set<NodeID>) -> [String] {
    if isEmpty { return [] }
    let warnings = map { finding in
      let advice = finding.node.map(own.contains) == true ? finding.advice.map { "\n  at that site, \($0)" } : nil
      return "warning: \(finding.sentence(in: topology))\(advice ?? "")"
    }
    return warnings.limited(to: 10, about: compactMap(\.node)) + ["  \(Finding.dataReference)"]
  }
}
