import ByzSGD
import Foundation
import TestSupport
import Testing

/// Tells negative numbers from positive ones. The worker 2 may have another unit or swapped labels.
private struct Signs: TrainableClassifier {
  let name = "signs"
  let version = 1
  let classes = ["negative", "positive"]
  let tensors = [ParameterShape("weight", [1])]
  var unit: Float = 1
  var isSwapped = false

  func label(of example: (Float, Int)) -> Int { example.1 }
  func inputs(of example: (Float, Int)) -> [Float] { [1, example.0] }
  func logits(for example: (Float, Int), at parameters: [Float]) -> [Float] { [0, parameters[0] * example.0] }
  func testExamples(in directory: URL) -> [(Float, Int)] { [(1, 1)] }

  func trainingExamples(for worker: Worker) -> [(Float, Int)] {
    (-50...50).map { number in
      let isWrong = worker.index == 2
      return (Float(number) / 30 * (isWrong ? unit : 1), (number > 0) != (isWrong && isSwapped) ? 1 : 0)
    }
  }

  func addGradient(for example: (Float, Int), at parameters: [Float], slopes: [Float], to gradient: inout [Float]) {
    gradient[0] += slopes[1] * example.0
  }
}

@Suite struct WrongSiteTests {
  private let directory = TemporaryDirectory()

  private func warnings(of model: Signs, _ assignments: String...) throws -> [String] {
    let nodes = ["server", "worker"].map { role in
      let list = ["a", "b", "c", "d"].enumerated().map { "{id: \(role)-\($0), site: \($1)}" }
      return "\(role)s: {nodes: [\(list.joined(separator: ", "))]}\n"
    }
    let topology = try directory.write(
      "model: {swift: signs}\ntraining: {steps: 40, learning_rate: 0.5}\n" + nodes.joined(), to: "signs.yaml")
    return try simulate(model, topology: topology, overriding: assignments).warnings.filter { $0.contains("(worker-") }
  }

  @Test func aCleanRunNamesNobody() throws { #expect(try warnings(of: Signs()) == []) }

  @Test(arguments: ["{}", "{server-1: arbitrary}", "{server-3: 'crash:step=1'}"])
  func aWrongUnitIsNamed(faults: String) throws {
    #expect(
      try warnings(of: Signs(unit: 16.5), "faults=\(faults)")
        == ["the data of c (worker-2) differ: the input column 1 is 16 times as large as usual"])
  }

  @Test(arguments: ["training.local_steps=1", "training.local_steps=3", "workers.byzantine=0"])
  func swappedLabelsAreNamed(assignment: String) throws {
    let found = try warnings(of: Signs(isSwapped: true), assignment)
    #expect(found.count == 1 && found[0].hasPrefix("the labels of c (worker-2) do not fit"), "\(found)")
    #expect(found.allSatisfy { $0.contains("'negative'") && $0.contains("'positive'") })
  }
}
