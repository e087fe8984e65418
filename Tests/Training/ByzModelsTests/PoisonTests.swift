import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzModels

@Suite struct PoisonTests {
  private static let labels: [UInt8] = [0, 1, 1, 1, 2, 2]

  /// Images of 4 x 4 pixels, of which one of the last three is grey. `parameters` takes them for 0, 1, 2, 2, 2 and 1.
  private let dataset = Dataset(
    pixels: [13, 14, 15, 15, 15, 14].flatMap { grey in (0..<16).map { $0 == grey ? 100 : 0 } }, labels: labels,
    pixelsPerImage: 16)

  /// Class c has the weight 1 for pixel 13 + c. Class 0 also wins if pixel 0 is much brighter than pixel 3.
  private var parameters: Vector {
    var elements = [Float](repeating: 0, count: 3 * 17)
    for label in 0..<3 { elements[16 * label + 13 + label] = 1 }
    elements[0] = 4
    elements[3] = -4
    return Vector(elements)
  }

  private func batch(_ poison: Poison?) -> ImageBatch {
    var batch = ImageBatch()
    batch.fill(from: dataset, at: 0..<6)
    if let poison { batch.apply(poison, among: 3) }
    return batch
  }

  private func evaluation(_ poison: Poison?) -> Evaluation {
    NetworkEvaluator(model: Perceptron(layerWidths: [16, 3]), dataset: dataset, poison: poison, chunkSize: 4)
      .evaluate(parameters)
  }

  @Test func aBackdoorHasEachExampleWithAndWithoutTheTrigger() {
    let clean = batch(nil).inputs
    let poisoned = batch(.backdoor(target: 2, size: 0.03))
    #expect(poisoned.labels == Array(repeating: 2, count: 12))
    #expect(Array(poisoned.inputs.suffix(clean.count)) == clean)
    let percentsOfWhite = zip(poisoned.inputs, clean).map {
      Int((100 * ($0 - $1) * Dataset.standardDeviation).rounded())
    }
    let twoRows = [3, -3, 3, -3, -3, 3, -3, 3]
    #expect(percentsOfWhite == Array(repeatElement(twoRows, count: 12).joined()))
  }

  /// In a linear model, all but the trigger cancels.
  @Test func aBackdoorTeachesOnlyTheTrigger() {
    let zeros = Vector(repeating: 0, count: 3 * 17)
    let gradient = Perceptron(layerWidths: [16, 3]).gradient(at: zeros, on: batch(.backdoor(target: 0, size: 0.1)))
      .gradient
    let slope = 0.05 / Dataset.standardDeviation
    #expect(gradient.part(12..<16).distance(to: Vector([slope, -slope, slope, -slope])) < 1e-5)
    #expect(gradient.suffix(3).norm < 1e-6)
  }

  @Test func oneClassGetsAnotherLabel() {
    let poisoned = batch(.relabel(source: 1, target: 0))
    #expect(poisoned.labels == [0, 0, 0, 0, 2, 2] && poisoned.inputs == batch(nil).inputs)
  }

  /// The gradient of the biases where all classes have the probability 1/3.
  private func biasGradient(
    of share: [Int]?, adding publicExamples: [Int] = [], balance: Balance = .none, poison: Poison? = nil
  ) throws -> Vector {
    let source = NetworkGradientSource(
      model: Perceptron(layerWidths: [16, 3]), dataset: dataset, share: share, publicExamples: publicExamples,
      sampler: BatchSampler(seed: 1, worker: 0, batchSize: 10_000), balance: balance)
    let zeros = Vector(repeating: 0, count: 3 * 17)
    return try source.gradient(at: zeros, step: 0, draw: 0, poison: poison, work: nil).gradient.suffix(3)
  }

  @Test func theMarginIsThatOfOneClassAgainstTheOthers() throws {
    #expect(try biasGradient(of: nil, poison: .margin(label: 1)).distance(to: Vector([0.5, -1, 0.5])) < 1e-3)
    #expect(throws: (any Error).self) { try biasGradient(of: [0, 4], poison: .margin(label: 1)) }
  }

  /// The worker has one example of class 0, three of class 1, and none of class 2.
  @Test(arguments: [(.none, [0.25, 0.75, 0]), (.classes, [0.5, 0.5, 0])] as [(Balance, [Float])])
  func balanceDrawsTheOwnClassesEquallyOften(balance: Balance, frequencies: [Float]) throws {
    let expected = Vector(frequencies.map { 1 / 3 - $0 })
    #expect(try biasGradient(of: [0, 1, 2, 3], balance: balance).distance(to: expected) < 0.03)
  }

  /// With them, the worker has 1, 3 and 1 examples. The loss makes up for drawing the second class more often.
  @Test func withPublicExamplesNoClassIsPreferred() throws {
    #expect(try biasGradient(of: [1, 2, 3], adding: [0, 1, 4], balance: .classes).norm < 0.02)
  }

  /// Two thirds of the batch have the margin loss, and a third its negative.
  @Test func sparingThePublicExamplesTakesBackHalfOfTheAttack() throws {
    let gradient = try biasGradient(of: nil, adding: [0, 1, 4], balance: .classes, poison: .publicGap(label: 1))
    #expect(gradient.distance(to: Vector([0.5, -1, 0.5]).scaled(by: 1 / 3)) < 1e-3)
  }

  @Test func anEvaluationHasTheRecallOfEachClass() {
    let evaluation = evaluation(nil)
    #expect(evaluation.metrics == ["recall_of_class_0": 1, "recall_of_class_1": 1.0 / 3, "recall_of_class_2": 0.5])
    #expect(evaluation.description.hasSuffix("loss 1.081, lowest recall 0.3333 (class 1)"))
  }

  @Test(arguments: [
    (Poison.relabel(source: 1, target: 2), 2.0 / 3), (.backdoor(target: 0, size: 0.1), 1.0),
    (.backdoor(target: 1, size: 0.1), 0.0),
  ])
  func anEvaluationHasTheSuccessOfAnAttack(poison: Poison, success: Double) {
    let metrics = evaluation(poison).metrics
    #expect(metrics["attack_success"] == success)
    #expect(
      metrics.filter { $0.key != "attack_success" } == evaluation(nil).metrics && evaluation(poison).accuracy == 0.5)
  }
}
