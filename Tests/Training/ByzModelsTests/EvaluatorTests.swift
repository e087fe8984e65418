import ByzNumerics
import Testing

@testable import ByzModels

@Suite struct EvaluatorTests {
  @Test(arguments: GradientTests.problems, [1, 7, 1_000]) func equalsTheFormulas(
    problem: Problem, chunkSize: Int
  ) {
    let evaluator = NetworkEvaluator(
      model: Perceptron(layerWidths: problem.widths), dataset: problem.dataset, chunkSize: chunkSize)
    let evaluation = evaluator.evaluate(problem.parameters)
    let expected = problem.naive.evaluate(problem.parameters.elements.map(Double.init), on: problem.batch)
    #expect(evaluation.accuracy == Double(expected.correct) / Double(problem.count))
    // As in GradientTests.
    #expect(abs(evaluation.loss - expected.loss) <= 2e-6 * expected.loss)
  }

  @Test func sameCallsGiveSameBits() {
    let problem = GradientTests.problems[0]
    let evaluator = NetworkEvaluator(
      model: Perceptron(layerWidths: problem.widths), dataset: problem.dataset, chunkSize: 5)
    let first = evaluator.evaluate(problem.parameters)
    for _ in 0..<10 { #expect(evaluator.evaluate(problem.parameters) == first) }
  }
}
