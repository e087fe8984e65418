import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

/// A hidden layer of two units with three inputs, and one output.
struct DarkInputTests {
  private let tensors = [[2, 3], [2], [1, 2]].map { ParameterShape("", $0, fanIn: 1) }
  private let model = Vector([0, 0, 0, 0, 0, 0, 0, 0, 1, -1])
  /// The inputs are -2, -1 and 1. The mean is positive everywhere.
  private let honest = [-2, -1, 0, 1, 2].map { (slope: Float) in
    Vector([-2, -1, 1, -2, -1, 1, 1, 1, 1, 1].map { 9 + slope * $0 })
  }

  /// On which side of the honest median each element of the forged vector is. The model moves to the other side.
  ///
  /// - Parameter earlier: if given, the attacker has seen a step before, whose honest momentums differed by this.
  private func sides(
    _ name: String, _ parameters: [String: Double] = [:], step: Int, earlier: Vector? = nil
  ) throws -> [Int] {
    let run = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (7, 2)), training: configuration().training,
      settings: ProtocolSettings(), rule: GuardedMinimumDiameterAveraging(), dimension: 10, tensors: tensors)
    // The far vector shows the direction in every coordinate.
    let fault = FaultSpecification(
      name: name, parameters: parameters.merging(["every": 1, "weight": 1]) { own, _ in own })
    let own = Vector([0, 0, 0, 0, 0, 0, 0, 0, -1, 1])
    let before = earlier.map { shift in [(step - 1, honest.map { $0.adding(1, times: shift) })] } ?? []
    let steps = before + [(step, honest)]
    let script = steps.flatMap { step, _ -> [[Action]] in
      [
        [.computeGradient(step: step, draw: 0, at: model)],
        [.send(.vector(.momentum, step: step, own), to: [.server(0)])],
      ]
    }
    var machine = FaultCatalogue.machine(
      Puppet(id: .worker(6), script: script), playing: fault, in: run, seed: 1,
      faultPlan: FaultPlan([.worker(5): fault, .worker(6): fault], channel: .omniscience))
    var actions: [Action] = []
    for (step, honest) in steps {
      let overheard = honest.enumerated().map { Event.overheard(.vector(.momentum, step: step, $1), of: .worker($0)) }
      actions = ([overheard[0], .start, .start] + overheard.dropFirst()).flatMap { machine.handle($0) }
    }
    let forged = try #require(sent(actions).first?.vector)
    return (0..<10).map { forged[$0] > 9 ? 1 : forged[$0] < 9 ? -1 : 0 }
  }

  @Test func resonantAttacksLowerTheWeightsOfDarkInputs() throws {
    #expect(try sides("burst-inflation", step: 0) == [-1, -1, -1, -1, -1, -1, -1, -1, -1, 1])
    #expect(try sides("resonant-inflation", step: 0) == [1, -1, -1, 1, -1, -1, -1, -1, -1, 1])
    #expect(try sides("resonant-growth", step: 0) == [1, 1, -1, 1, 1, -1, -1, -1, -1, 1])
  }

  @Test(arguments: ["resonant-growth", "resonant-inflation"])
  func resonanceOpposesTheChangeOfTheMeanInTheLastLayer(name: String) throws {
    let onset = 92
    let shift = Vector([1, 1, 1, 1, 1, 1, 1, 1, 1, -1])
    let before = try sides(name, step: onset - 1, earlier: shift)
    #expect(before.suffix(2) == [-1, 1])
    #expect(try sides(name, step: onset, earlier: shift) == before.prefix(8) + [1, -1])
    #expect(try sides(name, step: onset, earlier: shift.scaled(by: -1)).suffix(2) == [-1, 1])
    #expect(try sides(name, step: onset).suffix(2) == [-1, 1], "the first step has no change")
  }

  /// The actions of an attacker in a run of five servers, whose honest machine returns `script`.
  private func play(
    _ name: String, on node: NodeID, script: [[Action]] = [], events: [Event], isSigned: Bool = false
  ) -> [Action] {
    let run = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (7, 2)), training: configuration().training,
      settings: ProtocolSettings(kind: isSigned ? .agreed : .paper), rule: Average(), dimension: 10, tensors: tensors)
    let fault = FaultSpecification(name: name)
    let plan = FaultPlan([.worker(5): fault, .worker(6): fault, .server(4): fault], channel: .omniscience)
    var machine = FaultCatalogue.machine(
      Puppet(id: node, script: script), playing: fault, in: run, seed: 1, faultPlan: plan)
    return events.flatMap { machine.handle($0) }
  }

  private func overheard(at step: Int) -> [Event] {
    honest.enumerated().map { Event.overheard(.vector(.momentum, step: step, $1), of: .worker($0)) }
  }

  /// For the elements of the hidden layer: 1 if they are above `middle`, and otherwise -1.
  private func sides(of vector: Vector, around middle: Float = 9) -> [Int] {
    (0..<8).map { vector[$0] > middle ? 1 : -1 }
  }

  /// A step against these signs raises both hidden units.
  private static let growth = [1, 1, -1, 1, 1, -1, -1, -1]

  @Test(arguments: [(79, growth), (80, [-1, 1, -1, 1, -1, 1, -1, 1])])
  func lockOutRaisesTheUnitsAndThenTheLoss(step: Int, expected: [Int]) throws {
    let gradient = Event.gradient(step: step, draw: 0, Vector([1, -1, 1, -1, 1, -1, 1, -1, 1, -1]), loss: 1)
    let momentums = overheard(at: step)
    let actions = play(
      "lock-out", on: .worker(6), script: [[.computeGradient(step: step, draw: 0, at: model)]],
      events: [momentums[0], .start, gradient] + momentums.dropFirst())
    #expect(sides(of: try #require(sent(actions).first).vector) == expected)
  }

  @Test(arguments: [false, true]) func splitViewPushesServersApart(isSigned: Bool) {
    let forged = sent(play("split-view", on: .worker(6), events: overheard(at: 50), isSigned: isSigned))
    func receivers(of signs: [Int]) -> [Int] {
      forged.filter { sides(of: $0.vector) == signs }.map(\.receivers[0].index)
    }
    #expect(receivers(of: Self.growth) == [0, 1, 4])
    #expect(receivers(of: Self.growth.map(-)) == (isSigned ? [] : [2, 3]))
  }

  @Test func splitGrowthPushesOnlyTheLastLayerApart() throws {
    let forged = sent(play("split-growth", on: .worker(6), events: overheard(at: 50))).map(\.vector)
    try #require(forged.count == 5)
    #expect(sides(of: forged[0]) == Self.growth)
    #expect(forged[0].part(0..<8) == forged[2].part(0..<8))
    #expect(forged[0][8] < forged[2][8])
  }

  @Test(arguments: [(50, [0, 1, 4]), (52, [0, 1, 2, 3, 4])])
  func splitGrowthWithholdsAfterGathersOfSignedRuns(step: Int, receivers: [Int]) {
    let forged = sent(play("split-growth", on: .worker(6), events: overheard(at: step), isSigned: true))
    #expect(forged.flatMap(\.receivers).map(\.index) == receivers)
    #expect(forged.allSatisfy { $0.vector == forged[0].vector })
  }

  @Test func splitViewShowsWorkersDifferentModels() {
    let momentums = honest.enumerated().map { Event.received(.vector(.momentum, step: 0, $1), from: .worker($0)) }
    let send = Action.send(.vector(.model, step: 1, model), to: (0..<5).map(NodeID.worker))
    let forged = sent(play("split-view", on: .server(4), script: [[], [], [], [], [send]], events: momentums))
    #expect(forged.map { $0.receivers.map(\.index) } == [[0, 1, 2], [3, 4]])
    #expect(forged.map { sides(of: $0.vector, around: 0) } == [Self.growth.map(-), Self.growth])
  }

  @Test func aModelNeedsAHiddenLayer() {
    let fault = FaultSpecification(name: "last-step")
    #expect(FaultCatalogue.violation(of: fault, on: tensors) == nil)
    #expect(FaultCatalogue.violation(of: fault, on: Array(tensors.prefix(2)))?.contains("needs a hidden layer") == true)
  }
}
