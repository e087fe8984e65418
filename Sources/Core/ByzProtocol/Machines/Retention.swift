import ByzNumerics

/// The vectors of one kind that this node made in its last R steps, for nodes that still need them.
///
/// R counts steps and is at least 2. With R = 1, a run can stall:
///
/// 1. A Byzantine worker lets one server get a step ahead, which then forgets theta_t.
/// 2. A slow honest worker can never collect its quorum of step t.
/// 3. The other servers wait forever for its momentum.
struct Retention {
  private let limit: Int
  private var kept: [Int: Vector] = [:]

  init(steps limit: Int) { self.limit = limit }

  subscript(step: Int) -> Vector? { kept[step] }

  mutating func keep(_ vector: Vector, of step: Int) { kept[step] = vector }

  mutating func advance(to step: Int) { kept = kept.filter { $0.key > step - limit } }

  /// The vector of `step` if it is kept, or else the newest one if that is newer.
  func vector(of step: Int) -> (step: Int, vector: Vector)? {
    if let vector = kept[step] { return (step, vector) }
    return newest.flatMap { $0.step > step ? $0 : nil }
  }

  /// The kept vectors of `step` and later steps, newest first.
  func vectors(from step: Int) -> [(step: Int, vector: Vector)] {
    kept.filter { $0.key >= step }.sorted { $0.key > $1.key }.map { (step: $0.key, vector: $0.value) }
  }

  var newest: (step: Int, vector: Vector)? {
    kept.max { $0.key < $1.key }.map { (step: $0.key, vector: $0.value) }
  }
}
