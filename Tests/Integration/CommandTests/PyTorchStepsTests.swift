import ByzPrograms
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzNode

/// Local steps that PyTorch takes itself.
@Suite(.slow) struct PyTorchStepsTests {
  /// Hides that a source can take local steps itself.
  private struct OneByOne: GradientSource {
    let source: any GradientSource

    func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
      -> GradientSample
    {
      try source.gradient(at: parameters, step: step, draw: draw, poison: poison, work: work)
    }
  }

  /// The model has statistics, random numbers, a sparse gradient, an unused parameter, and two parameters that share a
  /// gradient. One example gives a gradient that is not finite, and another one a gradient whose squares overflow.
  @Test func pyTorchTakesTheSameStepsAsTheNode() throws {
    let directory = TemporaryDirectory()
    let program = try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      class Model(nn.Module):
          def __init__(self):
              super().__init__()
              self.words, self.unused = nn.Embedding(5, 3, sparse=True), nn.Linear(2, 2)
              self.one, self.other = nn.Parameter(torch.ones(3)), nn.Parameter(torch.ones(3))
              self.layers = nn.Sequential(nn.BatchNorm1d(3), nn.Dropout(0.2), nn.Linear(3, 2))

          def forward(self, x, words, weights):
              self.one.data = self.one.data.clamp(-100, 100)
              return self.layers(x * (self.one + self.other) + self.words(words)), weights.max()

      def data(worker):
          weights = torch.ones(60, dtype=torch.float64)
          weights[:2] = torch.tensor([1e39, 1e25], dtype=torch.float64)
          return torch.randn(60, 3), torch.randint(5, (60,)), weights, torch.randint(2, (60,))

      byzsgd.train(Model, lambda output, y: nn.functional.cross_entropy(output[0], y) * output[1], data)
      """, to: "program.py")
    PermittedCode.add([program])
    let read = try Topology(
      yaml: """
        model: {python: \(program)}
        training: {local_steps: 4, batch: 8, learning_rate: {initial: 0.2, decay_steps: 8}, weight_decay: 0.1, \
        gradient_clip: 1.2}
        servers: {count: 1}
        workers: {count: 1}
        """, file: "steps.yaml")
    let topology = try read.described(by: read.model.described(seed: read.seed))
    // As in a simulation, so that both draw the same batches.
    let own = try #require(
      try GradientPlan.source(of: .worker(0), in: topology, sharing: CommonExamples()) as? LocalSteps)
    let node = LocalSteps(source: OneByOne(source: own.source), training: own.training, statistics: own.statistics)
    let start = try InitialModel(of: topology).parameters()
    var skipped = 0
    var huge = 0
    var rounded = 0
    for step in 0..<24 {
      let work = step % 3 == 0 ? WorkSize(batch: 6, localSteps: 3) : nil
      let found = try own.gradient(at: start, step: step, draw: step % 2, poison: nil, work: work)
      let expected = try node.gradient(at: start, step: step, draw: step % 2, poison: nil, work: work)
      #expect(found.gradient.adding(-1, times: expected.gradient).norm < 1e-4, "step \(step)")
      #expect(found.loss.isNaN ? expected.loss.isNaN : abs(found.loss / expected.loss - 1) < 1e-4, "step \(step)")
      #expect(found.skippedExamples == 0)
      skipped += found.loss.isNaN ? 1 : 0
      huge += found.loss > 1e20 ? 1 : 0
      rounded += found.gradient == expected.gradient ? 0 : 1
    }
    // Other rounding shows that the program has taken the steps.
    #expect(skipped > 0 && huge > 0 && skipped + huge < 24 && rounded > 0, "\(skipped) \(huge) \(rounded)")
  }
}
