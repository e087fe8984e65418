import Testing

@testable import ByzModels

@Suite struct HeldOutTests {
  @Test func aWorkerTrainsOnNothingThatItHoldsOut() {
    let network = NeuralNetwork(.logistic, on: .mnist, in: "data", holdingOut: 0.6)
    let parts = network.split(Array(10..<30), seed: 1)
    #expect(parts.heldOut.count == 12)
    #expect((parts.training + parts.heldOut).sorted() == Array(10..<30))
    #expect(network.split([7], seed: 1).training == [7])
  }

  @Test func aWorkerValidatesAtIntervalsAndAtTheEnd() throws {
    let files = try MNISTDirectory(pixels: Array(repeating: 0, count: 40 * 784), labels: Array(repeating: 1, count: 40))
    let network = NeuralNetwork(.logistic, on: .mnist, in: files.path, holdingOut: 0.25)
    var run = WorkloadRun(seed: 1, workers: 2, batch: 4)
    run.validation = ValidationSchedule(every: 2, steps: 10, gradientsPerStep: 1)
    let source = try network.gradientSource(of: 1, in: run)
    let model = network.initialParameters(seed: 1)
    #expect(try (0..<5).filter { try source.gradient(at: model, step: $0, draw: 0).validation != nil } == [2, 4])
    #expect(try source.finish(with: model)?.sample?.classes == [0, 5, 0, 0, 0, 0, 0, 0, 0, 0])
  }
}
