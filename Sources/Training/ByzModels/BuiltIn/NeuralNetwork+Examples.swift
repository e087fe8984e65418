import ByzNumerics
import ByzProtocol
import ByzSystem
import Dispatch
import Synchronization

struct NetworkGradientSource: GradientSource {
  let model: Perceptron
  /// Examples with the model's input width and classes.
  let dataset: Dataset
  let sampler: BatchSampler
  var check: DataCheck?
  /// The indices of the worker's examples, without the public ones of others.
  private let share: [Int]
  private let publicExamples: [Int]
  private let groups: ExampleGroups
  var labels: LabelAdjuster? { groups.labels }
  /// Memory for batches, which all workers of a process reuse while it is still in a cache.
  private static let pool = Mutex<[ImageBatch]>([])

  /// - Parameters:
  ///   - share: the ascending indices of the worker's examples, at least one; nil for all.
  ///   - publicExamples: the indices of the examples that all workers have. They need a `balance`.
  init(
    model: Perceptron, dataset: Dataset, share: [Int]? = nil, publicExamples: [Int] = [], sampler: BatchSampler,
    balance: Balance = .none, schedule: TrialSchedule? = nil
  ) {
    self.model = model
    self.dataset = dataset
    self.sampler = sampler
    self.publicExamples = publicExamples
    let share = share ?? Array(0..<dataset.count)
    self.share = share
    groups = ExampleGroups(
      share, publicExamples: publicExamples, classes: model.classes, balance: balance, schedule: schedule
    ) { Int(dataset.labels[$0]) }
  }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    var batch = Self.pool.withLock { $0.popLast() } ?? ImageBatch()
    defer { Self.pool.withLock { $0.append(batch) } }
    batch.fill(from: dataset, at: try indices(step: step, draw: draw, poison: poison, work: work))
    batch.scoreOffsets = labels?.offsets ?? []
    if let poison { batch.apply(poison, among: model.classes) }
    var sample = model.gradient(at: parameters, on: batch)
    sample.trainingExamples = share.count
    if let labels, labels.needsLogits(at: step, draw: draw, poison: poison) {
      labels.fit(to: model.logits(at: parameters, on: batch))
    }
    labels?.complete(&sample)
    sample.dataReport = check?.report(at: step, draw: draw, among: share.count, labels) { positions, hasLosses in
      measure(positions.map { share[$0] }, at: hasLosses ? parameters : nil)
    }
    return sample
  }

  /// The images have one channel, and so one size.
  private func measure(_ indices: [Int], at parameters: Vector?) -> DataCheck.Measurement {
    var batch = ImageBatch()
    var result = DataCheck.Measurement(squares: [0], losses: Array(repeating: [], count: model.classes))
    for start in stride(from: 0, to: indices.count, by: 100) {
      batch.fill(from: dataset, at: Array(indices[start...].prefix(100)))
      guard let parameters else {
        let sum = batch.inputs.prefix(batch.count * batch.width).reduce(0) { $0 + $1 * $1 }
        result.squares[0] += Double(sum) / Double(indices.count * batch.width)
        continue
      }
      for (label, loss) in zip(batch.labels, model.losses(at: parameters, on: batch)) where loss.isFinite {
        result.losses[label].append(loss)
      }
    }
    return result
  }

  private func indices(step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws -> [Int] {
    func drawn(from examples: [Int]) -> [Int] { sampler.indices(from: [examples], step: step, draw: draw, work: work) }
    func drawn(ofClass label: Int?) throws -> [Int] {
      guard let label else { return groups.indices(by: sampler, step: step, draw: draw, work: work) }
      guard let examples = groups.classes[label] else {
        throw Failure(description: "worker-\(sampler.worker) attacks the class \(label), but has no example of it")
      }
      return drawn(from: examples)
    }
    switch poison {
    case .margin(let label):
      return try drawn(ofClass: label)
    case .publicGap(let label):
      let spared = publicExamples.filter { Int(dataset.labels[$0]) == label }
      let attacked = try drawn(ofClass: label)
      return attacked + drawn(from: spared.isEmpty ? publicExamples : spared).prefix(attacked.count / 2)
    case .flippedLabels, .backdoor, .relabel, nil:
      return try drawn(ofClass: nil)
    }
  }
}

final class NetworkEvaluator: Evaluator {
  private let model: Perceptron
  private let dataset: Dataset
  private let poison: Poison?
  private let chunkSize: Int
  private var batches: [ImageBatch]

  /// An evaluator on `dataset`, which must not be empty and must fit the model.
  ///
  /// - Parameters:
  ///   - poison: the attack whose success is measured; nil for none.
  ///   - threads: the number of threads, at least 1.
  ///   - chunkSize: how many examples each thread converts to floats at a time, at least 1. 500 MNIST images take 1.6
  ///     MB. It can affect the last bits of the loss; `threads` cannot.
  init(model: Perceptron, dataset: Dataset, poison: Poison? = nil, threads: Int = 1, chunkSize: Int = 500) {
    self.model = model
    self.dataset = dataset
    self.poison = poison
    self.chunkSize = chunkSize
    batches = Array(repeating: ImageBatch(), count: threads)
  }

  func evaluate(_ parameters: Vector) -> Evaluation {
    let (predictions, lossSum) = score(parameters)
    var metrics: [String: Double] = [:]
    for label in 0..<model.classes {
      metrics[ClassRecall.name(of: label)] = share(of: predictions, equalTo: label) { $0 == label }
    }
    switch poison {
    case .backdoor(let target, let size):
      let triggered = score(parameters, triggerSize: size).predictions
      metrics[Evaluation.attackSuccess] = share(of: triggered, equalTo: target) { $0 != target }
    case .relabel(let source, let target):
      metrics[Evaluation.attackSuccess] = share(of: predictions, equalTo: target) { $0 == source }
    case .flippedLabels, .margin, .publicGap, nil:
      break
    }
    let correct = zip(predictions, dataset.labels).count { $0 == Int($1) }
    var result = Evaluation(
      accuracy: Double(correct) / Double(dataset.count), loss: lossSum / Double(dataset.count), metrics: metrics)
    var classes = [Int](repeating: 0, count: model.classes)
    for label in dataset.labels where Int(label) < classes.count { classes[Int(label)] += 1 }
    result.sample = ValidationSample(examples: dataset.count, classes: classes)
    return result
  }

  /// Among the examples whose true label `isCounted`, the share that is classified as `label`; nil if there are none.
  private func share(of predictions: [Int?], equalTo label: Int, among isCounted: (Int) -> Bool) -> Double? {
    var hits = 0
    var count = 0
    for (prediction, truth) in zip(predictions, dataset.labels) where isCounted(Int(truth)) {
      count += 1
      if prediction == label { hits += 1 }
    }
    return count == 0 ? nil : Double(hits) / Double(count)
  }

  /// `Perceptron.score` for the whole data set.
  private func score(_ parameters: Vector, triggerSize: Double? = nil) -> (predictions: [Int?], lossSum: Double) {
    let starts = Array(stride(from: 0, to: dataset.count, by: chunkSize))
    var scores = Array(repeating: (predictions: [Int?](), lossSum: 0.0), count: starts.count)
    batches.withUnsafeMutableBufferPointer { batches in
      scores.withUnsafeMutableBufferPointer { scores in
        // Threads have separate batches, and write the scores of separate chunks.
        nonisolated(unsafe) let batches = batches
        nonisolated(unsafe) let scores = scores
        let model = model
        let dataset = dataset
        let chunkSize = chunkSize
        DispatchQueue.concurrentPerform(iterations: batches.count) { thread in
          for chunk in stride(from: thread, to: starts.count, by: batches.count) {
            let start = starts[chunk]
            batches[thread].fill(from: dataset, at: start..<min(start + chunkSize, dataset.count))
            if let triggerSize { batches[thread].addTrigger(ofSize: triggerSize, to: batches[thread].labels.indices) }
            scores[chunk] = model.score(parameters, on: batches[thread])
          }
        }
      }
    }
    return (scores.flatMap(\.predictions), scores.reduce(0) { $0 + $1.lossSum })
  }
}
