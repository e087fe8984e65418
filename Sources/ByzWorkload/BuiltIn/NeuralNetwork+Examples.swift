import ByzNumerics
import ByzProtocol
import Dispatch
import Synchronization

struct NetworkGradientSource: GradientSource {
  let model: Perceptron
  /// Examples with the model's input width and classes.
  let dataset: Dataset
  /// The indices of the worker's examples, at least one; nil for all.
  var share: [Int]?
  let sampler: BatchSampler
  /// Memory for batches, which all workers of a process reuse while it is still in a cache.
  private static let pool = Mutex<[Batch]>([])

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
    var batch = Self.pool.withLock { $0.popLast() } ?? Batch()
    defer { Self.pool.withLock { $0.append(batch) } }
    let drawn = sampler.indices(below: share?.count ?? dataset.count, step: step, draw: draw, work: work)
    batch.fill(from: dataset, at: share.map { share in drawn.map { share[$0] } } ?? drawn)
    if let poison { batch.apply(poison, among: model.classes) }
    return model.gradient(at: parameters, on: batch)
  }
}

final class NetworkEvaluator: Evaluator {
  private let model: Perceptron
  private let dataset: Dataset
  private let poison: Poison?
  private let chunkSize: Int
  private var batches: [Batch]

  /// An evaluator on `dataset`, which must not be empty and must fit the model.
  ///
  /// - Parameters:
  ///   - poison: the attack whose success is measured; nil for none.
  ///   - threads: the number of threads, at least 1.
  ///   - chunkSize: how many examples each thread converts to floats at a time, at least 1. 500 MNIST images take 1.6
  ///     MB. It can affect the last bits of the loss; `threads` cannot.
  init(model: Perceptron, dataset: Dataset, poison: Poison? = nil, threads: Int = 1, chunkSize: Int = 500) {
    (self.model, self.dataset, self.poison, self.chunkSize) = (model, dataset, poison, chunkSize)
    batches = Array(repeating: Batch(), count: threads)
  }

  func evaluate(_ parameters: Vector) -> Evaluation {
    let (predictions, lossSum) = score(parameters)
    var metrics: [String: Double] = [:]
    for label in 0..<model.classes {
      metrics[ClassRecall.name(of: label)] = share(of: predictions, equalTo: label) { $0 == label }
    }
    switch poison {
    case .backdoor(let target):
      let triggered = score(parameters, withTrigger: true).predictions
      metrics[Evaluation.attackSuccess] = share(of: triggered, equalTo: target) { $0 != target }
    case .relabel(let source, let target):
      metrics[Evaluation.attackSuccess] = share(of: predictions, equalTo: target) { $0 == source }
    case .flippedLabels, .weightedByConfidence, nil:
      break
    }
    let correct = zip(predictions, dataset.labels).count { $0 == Int($1) }
    return Evaluation(
      accuracy: Double(correct) / Double(dataset.count), loss: lossSum / Double(dataset.count), metrics: metrics)
  }

  /// Among the examples whose true label `isCounted`, the share that is classified as `label`; nil if there are none.
  private func share(of predictions: [Int?], equalTo label: Int, among isCounted: (Int) -> Bool) -> Double? {
    var (hits, count) = (0, 0)
    for (prediction, truth) in zip(predictions, dataset.labels) where isCounted(Int(truth)) {
      count += 1
      if prediction == label { hits += 1 }
    }
    return count == 0 ? nil : Double(hits) / Double(count)
  }

  /// `Perceptron.score` for the whole data set.
  private func score(_ parameters: Vector, withTrigger: Bool = false) -> (predictions: [Int?], lossSum: Double) {
    let starts = Array(stride(from: 0, to: dataset.count, by: chunkSize))
    var scores = Array(repeating: (predictions: [Int?](), lossSum: 0.0), count: starts.count)
    batches.withUnsafeMutableBufferPointer { batches in
      scores.withUnsafeMutableBufferPointer { scores in
        // Threads have separate batches, and write the scores of separate chunks.
        nonisolated(unsafe) let (batches, scores) = (batches, scores)
        let (model, dataset, chunkSize) = (model, dataset, chunkSize)
        DispatchQueue.concurrentPerform(iterations: batches.count) { thread in
          for chunk in stride(from: thread, to: starts.count, by: batches.count) {
            let start = starts[chunk]
            batches[thread].fill(from: dataset, at: start..<min(start + chunkSize, dataset.count))
            if withTrigger { batches[thread].addTrigger(to: batches[thread].labels.indices) }
            scores[chunk] = model.score(parameters, on: batches[thread])
          }
        }
      }
    }
    return (scores.flatMap(\.predictions), scores.reduce(0) { $0 + $1.lossSum })
  }
}
