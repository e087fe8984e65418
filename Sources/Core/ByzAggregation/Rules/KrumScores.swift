/// Krum's scores of inputs, some of which may have been removed.
///
/// A score is the sum of the squared distances to the nearest other inputs, in f64 from the smallest on. Sorting takes
/// O(n^2 log n) time once, and each score O(n).
struct KrumScores {
  private let distances: DistanceMatrix
  /// The other inputs of each input, the nearest first.
  private let neighbours: [[Int]]
  private(set) var isRemaining: [Bool]
  /// The number of remaining inputs.
  private(set) var count: Int

  init(distances: DistanceMatrix) {
    self.distances = distances
    count = distances.count
    isRemaining = Array(repeating: true, count: count)
    neighbours = (0..<distances.count).map(distances.others)
  }

  /// The sum of the squared distances of `input` to its `nearest` nearest neighbours among the remaining inputs.
  func score(of input: Int, nearest: Int) -> Double {
    var sum = 0.0
    var counted = 0
    for other in neighbours[input] where isRemaining[other] {
      if counted == nearest { break }
      sum += distances[input, other]
      counted += 1
    }
    return sum
  }

  /// The `number` remaining inputs with the smallest scores, in ascending order of score, then of index.
  func best(_ number: Int, nearest: Int) -> [Int] {
    let scores = isRemaining.indices.filter { isRemaining[$0] }.map { (score(of: $0, nearest: nearest), $0) }
    if number == 1 { return scores.min { $0 < $1 }.map { [$0.1] } ?? [] }
    return scores.sorted { $0 < $1 }.prefix(number).map(\.1)
  }

  mutating func remove(_ input: Int) {
    precondition(isRemaining[input], "input \(input) has been removed already")
    isRemaining[input] = false
    count -= 1
  }
}
