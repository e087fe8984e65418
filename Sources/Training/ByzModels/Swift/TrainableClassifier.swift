import ByzNumerics
import ByzSystem
import ByzText
import Foundation

/// A model that assigns each example to one of several classes.
///
/// You compute a score for each class, the *logit*, and its derivative. ByzSGD adds the loss, which is the
/// cross-entropy, and measures the accuracy and the recall of each class. If the sites' classes differ in frequency, it
/// also adjusts their labels, as `training.balance` says.
public protocol TrainableClassifier: TrainableModel {
  /// The names of at least two classes, in the order of their numbers. Nodes train together only if these are equal.
  var classes: [String] { get }

  /// Returns the number of the true class of `example`, which is an index of ``classes``.
  func label(of example: Example) -> Int

  /// Returns a logit for each class. The highest one is the prediction.
  ///
  /// - Throws: Any error. The node then fails, and reports it.
  func logits(for example: Example, at parameters: [Float]) throws -> [Float]

  /// Adds one example's part to `gradient`, which has an element for each parameter.
  ///
  /// - Parameters:
  ///   - example: The example.
  ///   - parameters: Those at which the logits were computed.
  ///   - slopes: The derivative of the loss by each logit. For each parameter, add the sum over all classes of this
  ///     slope times the derivative of the logit by that parameter.
  ///   - gradient: The sum so far.
  /// - Throws: Any error. The worker then fails, and reports it.
  func addGradient(for example: Example, at parameters: [Float], slopes: [Float], to gradient: inout [Float]) throws

  /// Returns the numbers that the model gets of `example`, equally many for all examples. A run names a site at which
  /// one of them is far larger than elsewhere, as with a wrong unit. All sites learn their rounded sizes.
  func inputs(of example: Example) -> [Float]
}

extension TrainableClassifier {
  /// By default, there are none, and sites compare only how well the model fits their labels.
  public func inputs(of example: Example) -> [Float] { [] }

  /// Returns the number of the class with the highest logit.
  ///
  /// - Throws: If a logit is infinite or NaN, and errors of ``logits(for:at:)``.
  public func predict(_ example: Example, at parameters: [Float]) throws -> Int {
    guard let prediction = try checkedLogits(for: example, at: parameters).highest else {
      throw Failure(description: "a logit is infinite or NaN")
    }
    return prediction
  }

  /// By default, the mean cross-entropy, with the batch's ``Batch/logitOffsets``.
  public func gradient(at parameters: [Float], for batch: Batch<Example>) throws -> Gradient {
    guard [0, classes.count].contains(batch.logitOffsets.count) else {
      throw Failure(description: "the batch has \(batch.logitOffsets.count) offsets for \(classes.count) classes")
    }
    var gradient = [Float](repeating: 0, count: parameters.count)
    var loss = 0.0
    let count = Double(batch.examples.count)
    for example in batch.examples {
      var logits = try checkedLogits(for: example, at: parameters)
      for (index, offset) in batch.logitOffsets.enumerated() { logits[index] += offset }
      let label = try checkedLabel(of: example)
      let logarithms = logits.logSoftmax
      let slopes = logarithms.enumerated().map { Float((exp($1) - ($0 == label ? 1 : 0)) / count) }
      loss -= logarithms[label] / count
      try addGradient(for: example, at: parameters, slopes: slopes, to: &gradient)
    }
    return Gradient(gradient, loss: loss)
  }

  /// By default, the accuracy, the mean cross-entropy, and the metric `recall_of_class_N` for each class that has
  /// examples. Of more than 64 classes, it has the lowest recalls.
  public func evaluate(_ parameters: [Float], on examples: [Example]) throws -> Evaluation {
    var counts: [Int: (all: Double, right: Double)] = [:]
    var loss = 0.0
    for example in examples {
      let logits = try checkedLogits(for: example, at: parameters)
      let label = try checkedLabel(of: example)
      loss -= logits.logSoftmax[label]
      counts[label, default: (0, 0)].all += 1
      if logits.highest == label { counts[label]?.right += 1 }
    }
    let recalls = counts.map { (value: $1.right / $1.all, label: $0) }.sorted { $0 < $1 }.prefix(Evaluation.maxMetrics)
    var result = Evaluation(
      accuracy: counts.values.reduce(0) { $0 + $1.right } / Double(examples.count), loss: loss / Double(examples.count),
      metrics: Dictionary(uniqueKeysWithValues: recalls.map { (ClassRecall.name(of: $0.label), $0.value) }))
    let sizes = classes.indices.map { Int(counts[$0]?.all ?? 0) }
    result.sample = examples.isEmpty ? nil : ValidationSample(examples: examples.count, classes: sizes)
    return result
  }

  func checkedLabel(of example: Example) throws(Failure) -> Int {
    let label = label(of: example)
    if classes.indices.contains(label) { return label }
    throw Failure(description: "label(of:) returned \(label), but the classes are 0 to \(classes.count - 1)")
  }

  private func checkedLogits(for example: Example, at parameters: [Float]) throws -> [Float] {
    let logits = try logits(for: example, at: parameters)
    if logits.count == classes.count { return logits }
    throw Failure(
      description: "logits(for:at:) returned \(logits.count) values, but there are \(classes.count) classes")
  }

  /// Measures `examples`, which are of the type `Example`. Without `parameters`, there are no losses.
  func measure(_ examples: [some Any], at parameters: [Float]?) throws -> DataCheck.Measurement {
    let examples = examples as? [Example] ?? []
    let rows = examples.map(inputs)
    let squares = (0..<(rows.map(\.count).min() ?? 0)).map { column in
      mean(of: rows.map { Double($0[column]) }.filter(\.isFinite).map { $0 * $0 }) ?? 0
    }
    var result = DataCheck.Measurement(squares: squares, losses: classes.map { _ in [] })
    guard let parameters else { return result }
    for example in examples {
      let label = try checkedLabel(of: example)
      let loss = try -checkedLogits(for: example, at: parameters).logSoftmax[label]
      if loss.isFinite { result.losses[label].append(loss) }
    }
    return result
  }

  /// The logits of each of `examples`, which are of the type `Example`.
  func logits(ofEach examples: [some Any], at parameters: [Float]) throws -> [[Float]] {
    try (examples as? [Example] ?? []).map { try checkedLogits(for: $0, at: parameters) }
  }

  /// The label of each of `examples`, which are of the type `Example`.
  func labels(of examples: [some Any]) throws -> [Int] { try (examples as? [Example] ?? []).map(checkedLabel) }
}

extension [Float] {
  /// The index of the first of the highest numbers; nil unless all are finite.
  fileprivate var highest: Int? { allSatisfy(\.isFinite) ? self.max().flatMap(firstIndex) : nil }

  /// The logarithm of each class's probability, if these are logits.
  fileprivate var logSoftmax: [Double] {
    let top = Double(self.max() ?? 0)
    let shifted = map { Double($0) - top }
    let total = log(shifted.reduce(0) { $0 + exp($1) })
    return shifted.map { $0 - total }
  }
}
