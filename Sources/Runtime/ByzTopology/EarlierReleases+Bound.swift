import ByzAggregation

extension EarlierReleases {
  /// The last format in which servers did not record their proven bound.
  private static let lastFormatWithoutBound = 5

  /// The bound that the release which stored `topology` had proven; nil if that is unknown, as after a later
  /// release has collected the run. Only the default rule's bound has changed between releases.
  package static func varianceToNorm(of topology: Topology) -> Double? {
    let format = topology.format
    guard format <= lastFormatWithoutBound else { return nil }
    guard topology.aggregation.rule.name == "guarded-mda" else { return topology.varianceToNorm }
    guard topology.aggregation.preAggregations.isEmpty else { return nil }
    return topology.varianceToNorm { count in
      let f = topology.quorums.tolerance(of: count)
      let honest = Double(count - f)
      let root = (honest - 1).squareRoot() + 0.1 * (2 * honest).squareRoot()
      return Guarantee(kappa: f == 0 ? 0 : format == lastFormatWithoutBound ? root * root : honest - 1, remark: "")
    }
  }
}
