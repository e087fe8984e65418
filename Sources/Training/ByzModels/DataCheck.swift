import ByzNumerics
import ByzProtocol
import Foundation

/// Says when a worker measures its own data, and rounds the results to its `DataReport`.
///
/// It measures with its first gradient, and again at `TrainingParameters.misfitStep`.
package final class DataCheck {
  /// What is to be measured, on a random sample of the worker's training examples.
  package struct Task: Encodable, Sendable {
    /// The maximum size of the sample.
    package let examples: Int
    package let losses: Bool
  }

  /// The results of a `Task`.
  package struct Measurement: Decodable, Sendable {
    /// The mean square of each input column or channel.
    var squares: [Double] = []
    /// For each class of the model, the cross-entropy of each example.
    var losses: [[Double]] = []
  }

  package private(set) var report: DataReport?
  private let misfitGradient: Int
  private let disclosesSizes: Bool
  private let maxExamples: Int
  private var hasLosses = false

  /// Nil if the run compares no data.
  package init?(in run: WorkloadRun) {
    guard let gradient = run.misfitGradient else { return nil }
    misfitGradient = gradient
    disclosesSizes = run.disclosesSizes
    // Evaluating an example takes about a third of the time for its gradient.
    let trained = Double(run.steps) * Double(run.localSteps) * Double(run.batch)
    maxExamples = Int(min(max(128, trained / 30), 5_000))
  }

  /// What is due with this gradient; nil for nothing.
  package func task(at gradient: Int, draw: Int) -> Task? {
    let needsLosses = gradient >= misfitGradient && !hasLosses
    guard draw == 0, report == nil || needsLosses else { return nil }
    return Task(examples: needsLosses ? maxExamples : min(maxExamples, 1_000), losses: needsLosses)
  }

  /// - Parameter labels: tells which classes too few sites have. No model learns these, so they show no mistake.
  package func note(_ measurement: Measurement, of task: Task, _ labels: LabelAdjuster?) {
    hasLosses = task.losses
    var report = report ?? DataReport(sizes: disclosesSizes ? Self.sizes(of: measurement.squares) : [])
    if task.losses, let (value, classes) = Self.misfit(of: measurement.losses, without: labels?.scarceClasses ?? []) {
      let level = Self.level(of: value / DataReport.minMisfit)
      report.misfit = level
      if level >= DataComparison.misfitLimit { report.classes = classes.compactMap(UInt16.init(exactly:)) }
    }
    self.report = report
  }

  private static func level(of ratio: Double) -> UInt8 {
    ratio > 1 ? UInt8(min(255, (DataReport.levelsPerDoubling * log2(ratio)).rounded())) : 0
  }

  /// Too many columns share a single size.
  private static func sizes(of squares: [Double]) -> [UInt8] {
    (squares.count > DataReport.maxSizes ? [mean(of: squares) ?? 0] : squares).map { level(of: $0.squareRoot()) }
  }

  /// The mean loss on the two worst classes, less two standard errors, divided by the loss of guessing.
  private static func misfit(of losses: [[Double]], without scarce: [Int]) -> (value: Double, classes: [Int])? {
    // A class that is very rare at a site may consist of stray labels.
    let minCount = max(5, losses.joined().count / max(1, 10 * losses.count))
    let classes = losses.enumerated().filter { $1.count >= minCount && !scarce.contains($0) }.map { label, losses in
      let center = mean(of: losses) ?? 0
      let squares = losses.reduce(0) { $0 + ($1 - center) * ($1 - center) }
      return (label: label, mean: center, variance: squares / Double((losses.count - 1) * losses.count))
    }
    let worst = classes.sorted { $0.mean > $1.mean }.prefix(DataReport.maxClasses)
    guard losses.count > 1, !worst.isEmpty else { return nil }
    let total = worst.reduce(0) { $0 + $1.mean } - 2 * worst.reduce(0) { $0 + $1.variance }.squareRoot()
    return (total / Double(worst.count) / log(Double(losses.count)), worst.map(\.label))
  }
}

extension DataCheck {
  /// Does what is due for a model that computes in this process, and returns the report.
  ///
  /// - Parameters:
  ///   - count: the number of the worker's examples.
  ///   - measure: gets the positions of the sample among them, and whether losses are wanted.
  func report(
    at gradient: Int, draw: Int, among count: Int, _ labels: LabelAdjuster?,
    _ measure: ([Int], Bool) throws -> Measurement
  ) rethrows -> DataReport? {
    guard let task = task(at: gradient, draw: draw) else { return report }
    var generator = SeededGenerator(seed: 0, path: [])
    note(try measure(Array(generator.permutation(of: count).prefix(task.examples)), task.losses), of: task, labels)
    return report
  }
}
