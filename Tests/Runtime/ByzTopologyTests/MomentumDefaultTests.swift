import ByzProtocol
import Testing

@testable import ByzTopology

/// The default momentum depends on whether workers have their own optimizer.
@Suite struct MomentumDefaultTests {
  private static let plain = Momentum(coefficient: 0.9, form: .dampened)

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

  /// New topologies don't set it.
  @Test func newTopologiesLeaveItOpen() throws {
    var template = TopologyTemplate(hosts: ["alpha"], servers: 5, workers: 7)
    template.program = "own.py"
    let open = try TopologyDraft(yaml: template.yaml(file: "/f/t.yaml"), file: "/f/t.yaml").topology
    #expect(try open.computing(with: topology(Self.own).model).training.momentum == nil)
    #expect(try open.computing(with: topology(Self.gradients).model).training.momentum == Self.plain)
  }

  @Test func anOptionCountsAsSaid() throws {
    let text = try topology("").yaml
    let open = try Examples.read(text, set: ["training.momentum.at=worker"])
    #expect(try open.computing(with: topology(Self.own).model).training.momentum == Self.plain)
  }
}
