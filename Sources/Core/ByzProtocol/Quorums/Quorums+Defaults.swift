import ByzAggregation

/// The numbers of Byzantine nodes that a run tolerates unless its user states them.
///
/// They stay below a third of the nodes, although a synchronous run and a trusted server permit more. With more, the
/// default rule is nearly a median, and the safety of a synchronous run depends on its timing.
extension Quorums {
  /// The largest f_ps that the protocol `kind` accepts for `count` servers.
  package static func maxByzantine(ofServers count: Int, in kind: ProtocolKind) -> Int {
    let largest = largestBelowThird(of: count) { kind.minServers(tolerating: $0) <= count }
    return kind == .agreed ? min(largest, maxByzantineForAgreement) : largest
  }

  /// The largest f_w that `rule` accepts for `count` workers; 0 if it only averages.
  ///
  /// - Parameter awaitingAll: whether servers aggregate only the momentums of all workers, and not those of a quorum.
  package static func maxByzantine(ofWorkers count: Int, under rule: some AggregationRule, awaitingAll: Bool) -> Int {
    if rule.name == Average().name || rule.isWeighted { return 0 }
    return largestBelowThird(of: count) { f in
      [awaitingAll ? count : count - f, count].allSatisfy { rule.violation(inputs: $0, tolerating: f) == nil }
    }
  }

  private static func largestBelowThird(of count: Int, where isAccepted: (Int) -> Bool) -> Int {
    (0...max(0, count - 1) / 3).last(where: isAccepted) ?? 0
  }
}
