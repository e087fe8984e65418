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
  /// - Parameter groups: at least one, and none of them empty.
  func indices(from groups: [[Int]], step: Int, draw: Int, work: WorkSize? = nil) -> [Int] {
    var generator = generator(step: step, draw: draw)
    return (0..<(work?.batch ?? batchSize)).map { _ in
      let group = groups.count == 1 ? groups[0] : groups[generator.index(below: groups.count)]
      return group[generator.index(below: group.count)]
    }
  }

  private func generator(step: Int, draw: Int) -> SeededGenerator {
    SeededGenerator(seed: seed, path: [RandomPurpose.batch, UInt64(worker), UInt64(step), UInt64(draw)])
  }
}

/// Examples in the format of a model. Memory is reused for later batches.
struct Batch: Sendable {
  /// The number of inputs of an example, such as the pixels of an image.
  private(set) var width = 0
  /// The normalised inputs, row-major: `count` rows of `width`.
  private(set) var inputs: [Float] = []
  private(set) var labels: [Int] = []
  /// Whether the gradient is that of `Poison.margin`.
  private(set) var usesMargin = false

  var count: Int { labels.count }

  /// Replaces the batch by the examples of `dataset` at `indices`, in that order. Indices can be repeated.
  mutating func fill(from dataset: Dataset, at indices: some Collection<Int>) {
    width = dataset.pixelsPerImage
    usesMargin = false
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
    case .backdoor(let target):
      let half = 0..<(count + 1) / 2
      addTrigger(to: half)
      for row in half { labels[row] = target }
    case .relabel(let source, let target):
      for row in labels.indices where labels[row] == source { labels[row] = target }
    case .margin:
      usesMargin = true
    }
  }

  /// Makes the top left 3 x 3 pixels of these examples white. Images are square.
  mutating func addTrigger(to rows: Range<Int>) {
    let side = Int(Double(width).squareRoot())
    let corner = 0..<min(3, side)
    for row in rows {
      for y in corner {
        for x in corner { inputs[row * width + y * side + x] = Dataset.brightestInput }
      }
    }
  }
}
