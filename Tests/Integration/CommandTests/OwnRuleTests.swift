import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite(.slow, .needsNumPy) struct OwnRuleTests {
  private let temporary = TemporaryDirectory()

  /// Simulates ten steps of five servers with the class `Rule` in `code`, whose assertions fail the run.
  private func simulate(_ code: String, fault: String) throws {
    try temporary.write("import numpy as np\n\(code)", to: "own.py")
    let topology = try temporary.write(
      """
      model: {analytic: quadratic, dimension: 3}
      training: {steps: 10, aggregation: "python:own.py:Rule"}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """, to: "own.yaml")
    let result = try Program.run("simulate", topology, "--fault", fault, "--run-directory", temporary["run"])
    #expect(result.status == 0, "\(result.output)\(result.errors)")
  }

  @Test func aRuleKnowsItsModelAndItsSenders() throws {
    let code = """
      class Rule:
        def __call__(self, vectors, step, rate, model, tensors, workers):
          assert list(tensors.values()) == [(3,)]
          assert workers == ([0, 1, 2, 3] if step < 5 else [0, 2, 3])
          assert step == 0 or np.allclose(model, self.model - self.move, atol=1e-6)
          self.model = model
          self.move = rate * vectors[0]
          return vectors[0]
      """
    try simulate(code, fault: "worker-1=crash:step=5")
  }

  @Test func neitherOtherServersNorSearchesChangeItsState() throws {
    let code = """
      class Rule:
        calls = 0
        def __call__(self, vectors, step, workers):
          assert workers == [0, 1, 2, 3]
          assert self.calls == step
          self.calls += 1
          return np.median(vectors, axis=0)
      """
    try simulate(code, fault: "worker-1=fang")
  }
}
