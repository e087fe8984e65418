import ByzText
import ByzTopology

extension MemberChange {
  /// What changes, and what the run tolerates after that.
  package var text: String {
    let chosen = next.chosenQuorums.map {
      "  warning: quorum.\($0.role.rawValue)s is set to \($0.quorum); without that field it would be \($0.default)"
    }
    let tolerance = TopologyReport(next, file: "").briefTolerance
    let more = "\(executableName) check --all TOPOLOGY prints the new guarantees and costs"
    return (["the members change:"] + changes.map { "  \($0)" } + chosen + ["", tolerance, "", more, ""])
      .joined(separator: "\n")
  }
}
