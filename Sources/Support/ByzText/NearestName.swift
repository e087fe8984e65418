/// Finds what a user meant by a misspelt command, fault, rule or field.
package enum NearestName {
  /// The nearest name in `known`; nil if a typing error does not explain the distance.
  package static func nearest(to name: String, among known: [String]) -> String? {
    let characters = Array(name.lowercased())
    // The cost grows with the product of the lengths, and no known name is this long.
    guard characters.count <= 64 else { return nil }
    let ranked = known.map { (name: $0, distance: distance(characters, Array($0))) }
    guard let best = ranked.min(by: { $0.distance < $1.distance }) else { return nil }
    return best.distance <= max(1, best.name.count / 3) ? best.name : nil
  }

  /// The optimal string alignment distance: insertions, deletions, substitutions and swaps of neighbours.
  package static func distance(_ left: [Character], _ right: [Character]) -> Int {
    var beforeLast: [Int] = []
    var last = Array(0...right.count)
    for i in left.indices {
      var row = [i + 1]
      for j in right.indices {
        var best = min(row[j] + 1, last[j + 1] + 1, last[j] + (left[i] == right[j] ? 0 : 1))
        if i > 0, j > 0, left[i] == right[j - 1], left[i - 1] == right[j] { best = min(best, beforeLast[j - 1] + 1) }
        row.append(best)
      }
      beforeLast = last
      last = row
    }
    return last[right.count]
  }
}
