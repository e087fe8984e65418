import ByzSGD
import Foundation
import TestSupport
import Testing

/// A logistic regression on one feature, whose true slope is 1.
private struct Risk: TrainableClassifier {
  typealias Example = (feature: Float, label: Int)

  let name = "risk"
  let version = 1
  let classes = ["healthy", "ill"]
  let tensors = [ParameterShape("line", [2])]
  /// Whether the sites differ in their features. Otherwise, they differ only in the shares of their classes.
  let hasOtherFeatures: Bool

  func initialParameters(seed: UInt64) -> [Float] { [0, 0] }
  func label(of example: Example) -> Int { example.label }
  func logits(for example: Example, at line: [Float]) -> [Float] { [0, line[0] * example.feature + line[1]] }
  func testExamples(in directory: URL) -> [Example] { [] }

  /// A grid of features, on which each class has its expected number of examples.
  func trainingExamples(for worker: Worker) -> [Example] {
    let side: Float = worker.index.isMultiple(of: 2) ? -1.2 : 1.2
    return stride(from: Float(-5), through: 5, by: 0.25).flatMap { feature in
      (0...1).flatMap { label in
        let sign = Float(2 * label - 1)
        let center = hasOtherFeatures ? side : sign / 2
        let share = 1 / (1 + exp(-sign * (hasOtherFeatures ? feature : side)))
        let count = 300 * share * exp(-pow(feature - center, 2) / 2)
        return Array(repeating: (feature, label), count: Int(count.rounded()))
      }
    }
  }

  func addGradient(for example: Example, at line: [Float], slopes: [Float], to gradient: inout [Float]) {
    gradient[0] += slopes[1] * example.feature
    gradient[1] += slopes[1]
  }
}

@Suite struct LabelCauseTests {
  private let directory = TemporaryDirectory()

  @Test(arguments: [false, true], ["steps: 150", "steps: 12, local_steps: 15"])
  func aClassifierLearnsTheTrueSlope(hasOtherFeatures: Bool, length: String) throws {
    let topology = try directory.write(
      """
      model: {swift: risk}
      training: {\(length), batch: 64, learning_rate: 0.7, aggregation: average, balance: adjusted}
      servers: {count: 1}
      workers: {count: 2, byzantine: 0}
      """, to: "risk.yaml")
    let model = Risk(hasOtherFeatures: hasOtherFeatures)
    let result = try simulate(model, topology: topology, runDirectory: directory["run"])
    #expect(abs(result.parameters[0] - 1) < 0.15)
    let status = hasOtherFeatures ? "features" : "adjusted"
    func has(_ file: String) throws -> Bool {
      try String(contentsOfFile: directory["run/\(file)"], encoding: .utf8).contains("\"\(status)\"")
    }
    #expect(try has("summary.json"))
    // Partners get this file.
    #expect(try !has("nodes/worker-0/summary.json"))
  }
}
