import ByzNumerics
import ByzProtocol
import TestSupport
import Testing

@testable import ByzModels

@Suite struct PublicExamplesTests {
  @Test func classesTakeTurnsWhileTheyHaveExamples() {
    let labels: [UInt8] = Array(repeating: 0, count: 50) + [1, 1] + Array(repeating: 2, count: 9)
    let sample = DataPartition.sample(12, evenlyAmong: labels, seed: 1)
    #expect(Set(sample).count == 12)
    #expect((0..<3).map { label in sample.count { labels[$0] == label } } == [5, 2, 5])
    #expect(sample != DataPartition.sample(12, evenlyAmong: labels, seed: 2))
  }

  private func gradient(publicCount: Int?, sharing common: CommonExamples?) throws -> GradientSample {
    let network = NeuralNetwork(
      .logistic, on: .mnist, in: "\(Repository.root)/Datasets/mnist", sharing: DataPartition(.classes, 1))
    var run = WorkloadRun(seed: 1, workers: 10, batch: 500, common: common)
    run.training.balance = .classes
    run.training.publicExamples = publicCount.map { .drawn(count: $0) }
    let zeros = Vector(repeating: 0, count: network.dimension)
    return try network.gradientSource(of: 3, in: run).gradient(at: zeros, step: 0, draw: 0)
  }

  /// A real node loads only its share and the public examples, and a simulated one has all.
  @Test func aWorkerWithOneClassLearnsAllInItsOwnProcessAsInASimulation() throws {
    let alone = try gradient(publicCount: 100, sharing: nil)
    let common = CommonExamples()
    #expect(try alone.gradient == gradient(publicCount: 100, sharing: common).gradient)
    #expect(alone.trainingExamples == 6000)
    // The gradient of the biases shows which classes a worker prefers.
    #expect(alone.gradient.suffix(10).norm < 0.1)
    #expect(try gradient(publicCount: nil, sharing: common).gradient.suffix(10).norm > 0.4)
  }

  @Test func moreThanThereAreIsAnError() {
    let error = #expect(throws: DatasetError.self) { try gradient(publicCount: 60_001, sharing: nil) }
    #expect(error?.problem.contains("only 60000 training examples") == true)
  }
}
