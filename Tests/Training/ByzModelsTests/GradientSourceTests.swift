import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzModels

@Suite struct GradientSourceTests {
  let problem = Problem(widths: [6, 5, 4], count: 40, seed: 12)

  private func source(worker: Int = 2) throws -> NetworkGradientSource {
    NetworkGradientSource(
      model: Perceptron(layerWidths: problem.widths), dataset: problem.dataset,
      sampler: BatchSampler(seed: 5, worker: worker, batchSize: 16))
  }

  @Test func isTheModelsGradientOnTheSampledBatch() throws {
    let indices = BatchSampler(seed: 5, worker: 2, batchSize: 16).indices(below: 40, step: 7, draw: 1)
    var batch = ImageBatch()
    batch.fill(from: problem.dataset, at: indices)
    let expected = Perceptron(layerWidths: problem.widths).gradient(at: problem.parameters, on: batch)
    let sample = try source().gradient(at: problem.parameters, step: 7, draw: 1)
    #expect(sample.gradient == expected.gradient)
    #expect(sample.loss == expected.loss)
    #expect(sample.gradient.count == 59)
  }

  @Test func flipsLabelsOnRequest() throws {
    let indices = BatchSampler(seed: 5, worker: 2, batchSize: 16).indices(below: 40, step: 7, draw: 1)
    let flipped = Dataset(
      pixels: problem.dataset.pixels, labels: problem.dataset.labels.map { 3 - $0 },
      pixelsPerImage: problem.dataset.pixelsPerImage)
    var batch = ImageBatch()
    batch.fill(from: flipped, at: indices)
    let expected = Perceptron(layerWidths: problem.widths).gradient(at: problem.parameters, on: batch)
    let source = try source()
    let sample = try source.gradient(at: problem.parameters, step: 7, draw: 1, poison: .flippedLabels, work: nil)
    #expect(sample.gradient == expected.gradient && sample.loss == expected.loss)
    // The next batch has correct labels again.
    let honest = try self.source().gradient(at: problem.parameters, step: 7, draw: 1)
    #expect(try source.gradient(at: problem.parameters, step: 7, draw: 1).gradient == honest.gradient)
  }

  @Test func doesNotDependOnEarlierRequests() throws {
    let used = try source()
    for step in 0..<5 { _ = try used.gradient(at: problem.parameters, step: step, draw: 0) }
    let fresh = try source().gradient(at: problem.parameters, step: 3, draw: 0)
    #expect(try used.gradient(at: problem.parameters, step: 3, draw: 0).gradient == fresh.gradient)
  }

  @Test func differsBetweenStepsDrawsAndWorkers() throws {
    let one = try source().gradient(at: problem.parameters, step: 3, draw: 0).gradient
    #expect(try source().gradient(at: problem.parameters, step: 4, draw: 0).gradient != one)
    #expect(try source().gradient(at: problem.parameters, step: 3, draw: 1).gradient != one)
    #expect(try source(worker: 1).gradient(at: problem.parameters, step: 3, draw: 0).gradient != one)
  }
}
