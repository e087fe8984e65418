import ByzGrid
import Testing

@testable import ByzTopology

@Suite struct IgnoredFieldTests {
  private static let own = """
    model: {python: own.py, loss: l, optimizer: own, tensors: {w: [2, 3]}}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    """

  private static let synchronous = "protocol=synchronous"

  @Test(
    arguments: [
      (Examples.documented, ["quorum.delta_ms=8", "protocol=paper"], "quorum.delta_ms has"),
      (Examples.documented, [synchronous, "quorum.memory_check_every=7"], "quorum.memory_check_every has"),
      (Examples.documented, [synchronous, "quorum.retained_steps=4"], "quorum.retained_steps has"),
      (Examples.smallest, ["training.gather_every=5"], "training.gather_every has"),
      (own, ["training.precision=int2"], "training.precision has"),
      (own, ["format=5", "training.cooldown_steps=5"], "training.cooldown_steps has"),
      (Examples.listed, [], "workers.nodes.address has"),
    ] as [(String, [String], String)])
  func areReported(text: String, settings: [String], beginning: String) throws {
    let warnings = try Examples.read(text, set: settings).warnings.filter { $0.contains(" no effect: ") }
    #expect(warnings.count == 1 && warnings[0].hasPrefix("\(beginning) no effect: "), "\(warnings)")
  }

  @Test(
    arguments: [
      (["training.learning_rate=0.1"], "training.learning_rate has"),
      (["training.learning_rate=1"], "training.learning_rate has"),
      (["training.warmup_steps=3"], "training.warmup_steps has"),
      (["training={weight_decay: 0.1, gradient_clip: 2}"], "training.gradient_clip and training.weight_decay have"),
      (["training={local_steps: 2, local_learning_rate: 0.1}"], "training.local_learning_rate has"),
      (["model.loop=own", "training={steps: 5, batch: 8}"], "training.batch has"),
      (["model.optimizer=null", "training.server_learning_rate=0.5"], "training.server_learning_rate has"),
    ] as [([String], String)])
  func whatTheProgramOverridesIsRefused(settings: [String], beginning: String) throws {
    let topology = try Examples.read(Self.own, set: settings)
    let error = #expect(throws: (any Error).self) { try topology.described(by: topology.model) }
    #expect(error.map { "\($0)" }?.contains("\(beginning) no effect: ") == true)
  }

  @Test func theTwoRatesExcludeEachOther() {
    let problems = Examples.problems(Self.own, set: ["training={learning_rate: 1, server_learning_rate: 1}"])
    #expect(problems.joined().contains("the run has server_learning_rate"))
  }

  /// Launchers write all fields. Real runs don't warn about the section `simulation`.
  @Test(arguments: [Examples.documented, Examples.smallest, own]) func defaultsAreNot(text: String) throws {
    for settings in [[], ["simulation.gradient_ms=7"]] + (text == Self.own ? [] : [[Self.synchronous]]) {
      let topology = try Examples.read(text, set: settings)
      #expect(topology.ignoredFields == [])
      #expect(try Examples.read(topology.yaml).ignoredFields == [])
    }
  }

  /// A description must have `tensors`.
  @Test func partialDescriptionsAreRejected() {
    let text = Self.own.replacing(", tensors: {w: [2, 3]}", with: "")
    let reason = "has no effect without tensors; leave it out, or run byzsgd describe, which writes all of them"
    #expect(Examples.problems(text) == ["optimizer", "loss"].map { "mnist.yaml:1: model.\($0): \(reason)" })
  }

  @Test func anAxisOfTheSimulatedNetworkIsFound() throws {
    func axis(_ axes: String) throws -> String? {
      try GridTests.read("topology: \(GridTests.quadratic)\naxes: {seed: [1, 2], \(axes)}").axisOfSimulation?.name
    }
    #expect(try axis("simulation.gradient_ms: [1, 2]") == "simulation.gradient_ms")
    #expect(try axis("network: {slow: {simulation.gradient_ms: 9}, quick: {}}") == "network")
    #expect(try axis("both: {one: {simulation.gradient_ms: 9, training.steps: 3}, other: {}}") == nil)
  }
}
