import ByzProtocol

/// Values at evenly spaced steps of a run, whose number is bounded.
package struct Downsampled<Value: Sendable>: Sendable {
  /// The distance between steps with a value: `unit` times a power of two.
  package private(set) var stride: Int
  package private(set) var values: [Int: Value] = [:]

  private let maxCount: Int
  private static var maxStride: Int { 1 << 40 }

  /// - Parameters:
  ///   - unit: the smallest distance between two steps.
  ///   - maxCount: the largest number of values.
  package init(unit: Int = 1, maxCount: Int = 1024) {
    stride = max(1, unit)
    self.maxCount = maxCount
  }

  /// Whether a value of `step` would be kept. If not, the caller need not read it.
  package func keeps(_ step: Int) -> Bool { step % stride == 0 }

  package subscript(step: Int) -> Value? {
    get { values[step] }
    set {
      values[step] = newValue
      guard values.count > maxCount else { return }
      stride = min(2 * stride, Self.maxStride)
      values = values.filter { keeps($0.key) }
    }
  }

  /// Removes the values after `step`, to which the node has returned.
  package mutating func removeSteps(after step: Int) { values = values.filter { $0.key <= step } }

  package var sorted: [(step: Int, value: Value)] { values.sorted { $0.key < $1.key }.map { ($0.key, $0.value) } }
}

extension Downsampled<Tally> {
  /// Adds `tally` to that of the `stride` steps around `step`, whose key is the first of them. No step is left out.
  package mutating func add(_ tally: Tally, at step: Int) {
    // A repeated step replaces the earlier one, as long as single steps are known.
    if stride == 1 { values[step] = nil }
    merge(tally, at: step)
    guard values.count > maxCount else { return }
    let previous = values
    stride = min(2 * stride, Self.maxStride)
    values = [:]
    for (step, tally) in previous { merge(tally, at: step) }
  }

  private mutating func merge(_ tally: Tally, at step: Int) {
    let first = (step - 1) / stride * stride + 1
    if values[first]?.add(tally) == nil { values[first] = tally }
  }
}

extension Sequence {
  /// For each step, in order, the results of `found` for the values of several nodes.
  package func byStep<Value, Found>(
    _ found: (Value) -> Found?
  ) -> [(step: Int, values: [Found])] where Element == Downsampled<Value> {
    var steps: [Int: [Found]] = [:]
    for (step, value) in map(\.values).joined() {
      if let found = found(value) { steps[step, default: []].append(found) }
    }
    return steps.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }
}

extension Quorums {
  /// The number of steps for which histories keep data on each pair of a server and a worker, so that a thousand
  /// workers and a hundred servers take some hundred megabytes.
  package var maxKeptSteps: Int { min(1024, max(128, (1 << 22) / (servers.indexLimit * workers.indexLimit))) }
}
