import ByzProtocol
import Testing

@testable import ByzTopology

/// The default momentum depends on whether workers have their own optimizer, and on the length of the run.
@Suite struct MomentumDefaultTests {
  private static let plain = Momentum(coefficient: 0.3, form: .dampened)

  private func topology(_ model: String, _ training: String = "{steps: 9}") throws -> Topology {
    try Examples.read(
      """
      model: {python: own.py\(model)}
      training: \(training)
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """)
  }

  private static let own = ", optimizer: own, loss: l, tensors: {w: [2, 3]}"
  private static let gradients = ", loss: l, tensors: {w: [2, 3]}"

  @Test(
    arguments: [
      (own, "{steps: 9}", nil), (own, "{steps: 9, momentum: null}", nil), (gradients, "{steps: 9}", plain),
      (own, "{steps: 9, momentum: {coefficient: 0.5}}", Momentum(coefficient: 0.5, form: .dampened)),
      (own, "{steps: 9, momentum: {at: worker}}", plain), (gradients, "{steps: 9, momentum: {at: none}}", nil),
    ] as [(String, String, Momentum?)])
  func theOptimizerDecides(model: String, training: String, expected: Momentum?) throws {
    let described = try topology(model, training)
    #expect(described.training.momentum == expected)
    #expect(described.protocolConfiguration.training.momentum == expected)
    #expect(described.yaml.contains(expected == nil ? "momentum: {at: none}" : "momentum: {coefficient: "))
    #expect(try Examples.read(described.yaml) == described)
    // The program may be described later, by a node or by `describe`.
    let open = try topology("", training)
    #expect(try Examples.read(open.yaml) == open)
    let later = open.computing(with: described.model)
    #expect(later == described && later.digest == described.digest)
    let moved = open.movingCode { "/elsewhere\($0.path)" }.computing(with: described.model)
    #expect(moved.training.momentum == expected)
  }

  @Test(
    arguments: [
      ("steps: 1", 0.3), ("steps: 21", 0.3), ("steps: 30", 0.5), ("steps: 60", 0.75), ("steps: 100", 0.85),
      ("steps: 150", 0.9), ("steps: 9000", 0.9), ("steps: 30, momentum: 0.7", 0.7),
      ("steps: 30, momentum: {form: classical}", 0.9), ("steps: 30, momentum: {at: server}", 0.9),
    ])
  func theLengthDecides(training: String, coefficient: Double) throws {
    #expect(try topology(Self.gradients, "{\(training)}").training.momentum?.coefficient == coefficient)
  }

  @Test func aResumedRunKeepsItsCoefficient() throws {
    let first = try topology(Self.gradients, "{steps: 30}")
    let longer = try Examples.read(first.yaml, set: first.continuedFields + ["training.steps=300"])
    #expect(longer.training.momentum?.coefficient == 0.5)
    let other = try Topology(
      yaml: Examples.analytic, file: "other.yaml",
      overriding: [
        "training={steps: 300}", "servers.count=5", "workers.count=7", "model={python: own.py\(Self.gradients)}",
      ],
      assuming: first.keptFields)
    #expect(other.training.momentum?.coefficient == 0.5)
  }

  @Test func theCoefficientWaitsForTheLengthOfAnApp() throws {
    let text = "model: {flower: app}\ntraining: {momentum: {at: worker}}\nservers: {count: 1}\nworkers: {count: 3}"
    var app = try Examples.read(try Examples.read(text).yaml)
    app.setSteps(30)
    #expect(app.training.momentum?.coefficient == 0.5)
  }

  @Test func anAdaptiveFormIsAtTheServers() throws {
    let adaptive = try topology(Self.own, "{steps: 9, server_learning_rate: 0.1, momentum: {form: yogi, tau: 1e-9}}")
    var expected = Momentum(coefficient: 0.9, form: .yogi, at: .server)
    expected.tau = 1e-9
    #expect(adaptive.training.momentum == expected)
    #expect(try Examples.read(adaptive.yaml) == adaptive)
    #expect(try Examples.read(adaptive.yaml, set: ["training.momentum.beta_2=0.9"]).digest != adaptive.digest)
  }

  @Test(
    arguments: [
      ("{momentum: 1}", "a number from 0 to below 1"), ("{momentum: {form: adam}}", "about how far adam moves"),
      ("{momentum: {tau: 0.1}}", "applies only to the forms adam and yogi"),
      ("{learning_rate: 0.1, momentum: {form: adam, at: worker}}", "only servers can use the form adam"),
      ("{learning_rate: 0.1, momentum: {form: yogi, beta_2: 0.8}}", "must exceed the square of the coefficient"),
    ])
  func wrongMomentumsAreNamed(training: String, sentence: String) {
    #expect(Examples.problems(Examples.analytic, set: ["training=\(training)"]).joined().contains(sentence))
  }

  /// New topologies don't set it.
  @Test func newTopologiesLeaveItOpen() throws {
    var template = TopologyTemplate(hosts: ["alpha"], servers: 5, workers: 7)
    template.program = "own.py"
    let open = try TopologyDraft(yaml: template.yaml(file: "/f/t.yaml"), file: "/f/t.yaml").topology
    #expect(try open.computing(with: topology(Self.own).model).training.momentum == nil)
    #expect(try open.computing(with: topology(Self.gradients).model).training.momentum == .default)
  }

  @Test func anOptionCountsAsSaid() throws {
    let text = try topology("").yaml
    let open = try Examples.read(text, set: ["training.momentum.at=worker"])
    #expect(try open.computing(with: topology(Self.own).model).training.momentum == Self.plain)
  }
}
