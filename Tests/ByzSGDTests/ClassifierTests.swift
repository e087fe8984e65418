import ByzSGD
import Foundation
import TestSupport
import Testing

/// Has a logit for each class, and nothing else. So it can learn only how frequent they are.
private struct Prior: TrainableClassifier {
  let name = "prior"
  let version = 1
  var classes = ["a", "b"]
  var tensors = [ParameterShape("logits", [2])]
  /// By worker: its number of examples of each class.
  var counts = [[900, 100], [900, 100], [900, 100], [100, 900]]
  var factor: Float = 1

  func initialParameters(seed: UInt64) -> [Float] { [0.3, -0.2] }
  func label(of example: Int) -> Int { example }
  func logits(for example: Int, at parameters: [Float]) -> [Float] { parameters }
  func testExamples(in directory: URL) -> [Int] { [0, 0, 0, 1] }

  func trainingExamples(for worker: Worker) -> [Int] {
    counts[worker.index].enumerated().flatMap { Array(repeating: $0, count: $1) }
  }

  func addGradient(for example: Int, at parameters: [Float], slopes: [Float], to gradient: inout [Float]) {
    gradient[0] += slopes[0]
    gradient[1] += factor * slopes[1]
  }
}

@Suite struct ClassifierTests {
  private let directory = TemporaryDirectory()

  private func train(_ model: Prior, _ assignments: [String] = []) throws -> TrainingResult {
    let topology = try directory.write(
      """
      model: {swift: prior}
      training: {steps: 200, batch: 256, learning_rate: 0.3}
      servers: {count: 1}
      workers: {count: 4, byzantine: 1}
      """, to: "prior.yaml")
    return try simulate(model, topology: topology, overriding: assignments)
  }

  private func message(of body: () throws -> Void) -> String {
    #expect(throws: TrainingError.self, performing: body)?.description ?? ""
  }

  @Test func theLossIsTheCrossEntropyWithTheOffsets() throws {
    let gradient = try Prior().gradient(at: [0, 0], for: Batch(examples: [0, 0], logitOffsets: [log(3), 0]))
    #expect(abs(gradient.loss + log(0.75)) < 1e-6)
    #expect(zip(gradient.values, [-0.25, 0.25]).allSatisfy { abs($0 - $1) < 1e-6 })
  }

  @Test func eachClassHasItsRecall() throws {
    let result = try Prior().evaluate([1, 0], on: [0, 0, 0, 1])
    #expect(result.accuracy == 0.75)
    #expect(result.metrics == ["recall_of_class_0": 1, "recall_of_class_1": 0])
    #expect(try Prior().evaluate([.nan, 0], on: [0, 1]).accuracy == 0)
    #expect(throws: (any Error).self) { try Prior().predict(0, at: [.nan, 0]) }
  }

  /// The last site has the other class, and without an adjustment, the rule takes it for an attacker.
  @Test func labelsAreAdjustedByDefault() throws {
    func odds(_ assignments: String...) throws -> Float {
      let parameters = try train(Prior(), assignments).parameters
      return exp(parameters[0] - parameters[1])
    }
    #expect(try odds() == odds("training.balance=adjusted"))
    #expect(try odds() != odds("training.balance=none"))
    #expect(try abs(odds("training.balance=classes") - 1) < 0.1)
  }

  @Test func wrongClassesAreNamed() {
    #expect(message { _ = try train(Prior(classes: ["a", "a"])) }.contains("none twice"))
    #expect(message { _ = try train(Prior(classes: ["a", "b", "c"])) }.contains("there are 3 classes"))
    #expect(
      message { _ = try train(Prior(counts: Array(repeating: [1, 1, 1], count: 4))) }.contains("returned 2, but"))
    let stated = ["model.version=1", "model.tensors={logits: [2]}"]
    #expect(message { _ = try train(Prior(), stated + ["model.classes=[b, a]"]) }.contains("'classes: [a, b]'"))
    #expect(message { _ = try train(Prior(), stated) }.contains("'classes: [a, b]'"))
  }

  @Test(arguments: [0, -1, 1.1, .nan] as [Float]) func aWrongGradientIsFound(factor: Float) throws {
    try Prior().checkGradient(on: [0, 0, 0, 1])
    #expect(message { try Prior(factor: factor).checkGradient(on: [0, 0, 0, 1]) }.contains("element 1 of 'logits'"))
  }

  @Test func aFileOfAnotherModelIsRefused() {
    let path = "\(Repository.root)/Tests/Runtime/ByzRunStoreTests/Certified/model.safetensors"
    #expect(message { _ = try Prior().parameters(inExportedFile: path) }.contains("logits"))
    #expect(message { _ = try Prior().parameters(inExportedFile: directory["none"]) }.contains("cannot read"))
  }
}
