import Testing

@testable import ByzTopology

@Suite struct PrivacyTests {
  private static let text = """
    model: {python: own.py, loss: l, tensors: {w: [2, 3]}}
    training: {privacy: {clip: 1, epsilon: 3}}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    """

  @Test(arguments: [
    (["training.privacy.clip=null"], "training.privacy.clip: missing"),
    (["training.privacy.epsilon=null"], "training.privacy.epsilon: missing"),
    (["training.privacy.noise=2"], "training.privacy.noise: follows from epsilon; give only one of them"),
    (["training.privacy.clip=1e-30"], "training.privacy.clip: must be a number from 1e-6 to 1e6"),
    (["training.privacy.delta=0"], "training.privacy.delta: must be a number from 1e-12 to 0.1"),
    (["training.privacy.epsilon=.nan"], "training.privacy.epsilon: must be a number from 0.05 to 500"),
    (["model={analytic: quadratic, dimension: 2}"], "needs a PyTorch program"),
    (["model.step_limit_ms=5000"], "cannot be combined with step_limit_ms"),
    (["workers={byzantine: 0, nodes: [{id: worker-0, step_limit_ms: 5000}]}"], "cannot be combined with step_limit_ms"),
    (["model.loop=own", "model.optimizer=own"], "a script with byzsgd.join can use Opacus itself"),
    (["protocol=synchronous"], "private batches never repeat"),
  ])
  func rejects(settings: [String], problem: String) {
    let problems = Examples.problems(Self.text, set: settings)
    #expect(problems.count == 1 && problems[0].contains(problem), "\(problems)")
  }

  @Test(arguments: ["=null", ".clip=2", ".epsilon=4", ".delta=1e-6", ".reserve=0", "={clip: 1, noise: 3}"])
  func allNodesAgreeOnIt(change: String) throws {
    let changed = try Examples.read(Self.text, set: ["training.privacy\(change)"])
    #expect(try changed.digest != Examples.read(Self.text).digest)
    #expect(try Examples.read(changed.yaml).training.privacy == changed.training.privacy)
  }
}
