import ByzNumerics
import ByzProtocol

/// Draws a worker's mini-batches, independently of earlier ones.
struct BatchSampler: Sendable {
  let seed: UInt64
  /// The worker's index. Workers draw independently of each other.
  let worker: Int
  let batchSize: Int

  /// The indices of one batch: `batchSize` numbers below `count`, uniform and with replacement.
  ///
  /// With replacement, a batch depends on (seed, worker, step, draw) alone, not on the position in an epoch.
  ///
  /// - Parameters:
  ///   - count: the number of examples to choose from, at least 1.
  ///   - step: the step of the protocol, from 0.
  ///   - draw: 0 for the worker's own batch. Greater numbers select independent batches.
  ///   - work: has a smaller size of the batch; nil for `batchSize`.
  func indices(below count: Int, step: Int, draw: Int, work: WorkSize? = nil) -> [Int] {
    var generator = generator(step: step, draw: draw)
    return (0..<(work?.batch ?? batchSize)).map { _ in generator.index(below: count) }
  }

  /// Like `indices(below:step:draw:work:)`, but draws one of `groups` for each example, and then one of its elements.
  ///
  /// - Parameters:
  ///   - groups: at least one, and none of them empty.
  ///   - weights: a positive number for each group, to which its probability is proportional; nil for equal ones.
  func indices(from groups: [[Int]], weights: [Double]? = nil, step: Int, draw: Int, work: WorkSize? = nil) -> [Int] {
    var generator = generator(step: step, draw: draw)
    func nextGroup() -> [Int] {
      if groups.count == 1 { return groups[0] }
      guard let weights else { return groups[generator.index(below: groups.count)] }
      var rest = Double(generator.next() >> 11) * 0x1p-53 * weights.reduce(0, +)
      for (group, weight) in zip(groups, weights) {
        if rest < weight { return group }
        rest -= weight
      }
      return groups[groups.count - 1]
    }
    return (0..<(work?.batch ?? batchSize)).map { _ in
      let group = nextGroup()
      return group[generator.index(below: group.count)]
    }
  }

  /// The seed for the random choices that a user's model makes on this batch.
  func modelSeed(step: Int, draw: Int) -> UInt64 {
    var generator = generator(step: step, draw: draw, purpose: RandomPurpose.userModel)
    return generator.next()
  }

  private func generator(step: Int, draw: Int, purpose: UInt64 = RandomPurpose.batch) -> SeededGenerator {
    SeededGenerator(seed: seed, path: [purpose, UInt64(worker), UInt64(step), UInt64(draw)])
  }
}

/// Examples in the format of a model. Memory is reused for later batches.
struct ImageBatch: Sendable {
  /// The loss whose gradient is computed. `Poison` defines the margin loss.
  enum Objective: Equatable {
    case crossEntropy
    /// The margin loss, which counts negatively for so many examples at the end of the batch.
    case margin(negated: Int)
  }

  /// The number of inputs of an example, such as the pixels of an image.
  private(set) var width = 0
  /// The normalised inputs, row-major: `count` rows of `width`.
  private(set) var inputs: [Float] = []
  private(set) var labels: [Int] = []
  private(set) var objective = Objective.crossEntropy
  /// What the cross-entropy adds to the score of each class; empty for nothing.
  var scoreOffsets: [Float] = []

  var count: Int { labels.count }

  /// Replaces the batch by the examples of `dataset` at `indices`, in that order. Indices can be repeated.
  mutating func fill(from dataset: Dataset, at indices: some Collection<Int>) {
    width = dataset.pixelsPerImage
    objective = .crossEntropy
    scoreOffsets = []
    if labels.count != indices.count { labels = [Int](repeating: 0, count: indices.count) }
    if inputs.count != count * width { inputs = [Float](repeating: 0, count: count * width) }
    // Images are far apart in memory, so the next ones are prefetched.
    var coming = indices.dropFirst(2).makeIterator()
    for (row, index) in indices.enumerated() {
      if let next = coming.next() { dataset.prefetch(image: next) }
      dataset.writeInputs(ofImage: index, to: &inputs, at: row * width)
      labels[row] = Int(dataset.labels[index])
    }
  }

  /// Changes the examples as an attacker does. Labels are below `classes`.
  mutating func apply(_ poison: Poison, among classes: Int) {
    switch poison {
    case .flippedLabels:
      for row in labels.indices { labels[row] = classes - 1 - labels[row] }
    case .backdoor(let target, let size):
      inputs += inputs
      addTrigger(ofSize: size, to: 0..<count)
      labels = Array(repeating: target, count: 2 * count)
      objective = .margin(negated: count / 2)
    case .relabel(let source, let target):
      for row in labels.indices where labels[row] == source { labels[row] = target }
    case .margin:
      objective = .margin(negated: 0)
    case .publicGap:
      // The last third of the batch is public.
      objective = .margin(negated: count / 3)
    }
  }

  /// Makes the pixels of these square images lighter and darker by the share `size` of white, as on a chequerboard.
  mutating func addTrigger(ofSize size: Double, to rows: Range<Int>) {
    let side = Int(Double(width).squareRoot())
    let amplitude = Float(size) / Dataset.standardDeviation
    let trigger = (0..<width).map { ($0 / side + $0 % side).isMultiple(of: 2) ? amplitude : -amplitude }
    for row in rows {
      for pixel in 0..<width { inputs[row * width + pixel] += trigger[pixel] }
    }
  }
}
