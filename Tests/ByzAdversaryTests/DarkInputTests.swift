import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

/// A hidden layer of two units with three inputs, and one output.
struct DarkInputTests {
  private let tensors = [[2, 3], [2], [1, 2]].map { ParameterShape(name: "", shape: $0, fanIn: 1) }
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
      settings: ProtocolSettings(), rule: GuardedMinimumDiameterAveraging(), dimension: 10, statistics: 0)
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
      faultPlan: FaultPlan([.worker(5): fault, .worker(6): fault], channel: .omniscience, on: tensors))
    var actions: [Action] = []
    for (step, honest) in steps {
      let overheard = honest.enumerated().map { Event.overheard(.vector(.momentum, step: step, $1), of: .worker($0)) }
      actions = ([overheard[0], .start, .start] + overheard.dropFirst()).flatMap { machine.handle($0) }
    }
    let forged = try #require(sent(actions).first?.vector)
    return (0..<10).map { forged[$0] > 9 ? 1 : forged[$0] < 9 ? -1 : 0 }
  }

  @Test func darkInflationLowersOnlyTheWeightsOfTheDarkestInput() throws {
    #expect(try sides("disguised-inflation", step: 0) == [-1, -1, -1, -1, -1, -1, -1, -1, -1, 1])
    #expect(try sides("dark-inflation", step: 0) == [1, -1, -1, 1, -1, -1, -1, -1, -1, 1])
  }

  @Test func darkGrowthTurnsAgainstItsOwnMomentum() throws {
    let hidden = [1, 1, -1, 1, 1, -1, -1, -1]
    #expect(try sides("dark-growth", step: 39) == hidden + [-1, 1])
    #expect(try sides("dark-growth", step: 40) == hidden + [1, -1])
    #expect(try sides("dark-growth", ["turn": 1], step: 99) == hidden + [-1, 1])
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

  @Test func onlyTheTurnNeedsExamples() {
    #expect(FaultSpecification(name: "dark-growth").poison == .weightedByConfidence)
    #expect(FaultSpecification(name: "dark-growth", parameters: ["turn": 1]).poison == nil)
  }

  @Test(arguments: ["dark-inflation", "dark-growth", "resonant-inflation", "resonant-growth"])
  func aModelNeedsAHiddenLayer(name: String) {
    let fault = FaultSpecification(name: name)
    #expect(FaultCatalogue.violation(of: fault, on: tensors) == nil)
    #expect(FaultCatalogue.violation(of: fault, on: Array(tensors.prefix(2)))?.contains("needs a hidden layer") == true)
  }
}
