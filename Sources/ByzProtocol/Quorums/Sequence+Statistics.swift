extension Collection where Element: Comparable {
  /// The middle element, or the larger of the middle two.
  ///
  /// - Precondition: the collection is not empty.
  var upperMedian: Element { sorted()[count / 2] }
}

extension Sequence<Int> {
  /// The steps that occur at least `quorum` times, newest first.
  func steps(occurring quorum: Int) -> [Int] {
    var counts: [Int: Int] = [:]
    for step in self { counts[step, default: 0] += 1 }
    return counts.filter { $0.value >= quorum }.keys.sorted(by: >)
  }
}
