import ByzText

extension NodeSummary {
  fileprivate static let maxWarnings = 20
  private static let maxWarningLength = 400

  /// Whether `addWarnings` can have made `warnings`.
  var hasBoundedWarnings: Bool {
    let all = warnings ?? []
    return all.count <= Self.maxWarnings && all.allSatisfy { $0.unicodeScalars.count <= Self.maxWarningLength }
  }

  /// Adds those warnings of the node's program that are new, up to a limit.
  package mutating func addWarnings(_ texts: [String]) {
    for text in texts.map({ String($0.unicodeScalars.prefix(Self.maxWarningLength)) }) {
      let known = warnings ?? []
      if known.count < Self.maxWarnings, !known.contains(text) { warnings = known + [text] }
    }
  }
}

extension [NodeSummary] {
  /// Each warning of the nodes' programs once, after the nodes that have it. The texts are untrusted.
  ///
  /// All nodes' first warnings come first, so that one node cannot push the others' out of a short list.
  package var programWarnings: [String] {
    var texts: [String] = []
    var nodes = [String: [String]]()
    for position in 0..<NodeSummary.maxWarnings {
      for summary in self {
        guard let text = summary.warnings?.dropFirst(position).first else { continue }
        if nodes[text] == nil { texts.append(text) }
        nodes[text, default: []].append(summary.id)
      }
    }
    return texts.map { text in
      let ids = nodes[text, default: []]
      return "the program of \(ids[0])\(ids.count > 1 ? " and \(ids.count - 1) more" : ""): \(text.sanitized)"
    }
  }
}
