extension Sequence<Int> {
  /// The steps that occur at least `quorum` times, newest first.
  func steps(occurring quorum: Int) -> [Int] {
    var counts: [Int: Int] = [:]
    for step in self { counts[step, default: 0] += 1 }
    return counts.filter { $0.value >= quorum }.keys.sorted(by: >)
  }
}
