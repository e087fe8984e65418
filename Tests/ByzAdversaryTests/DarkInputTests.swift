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
  private func sides(_ name: String, _ parameters: [String: Double] = [:], step: Int) throws -> [Int] {
    let run = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (7, 2)), training: configuration().training,
      settings: ProtocolSettings(), rule: GuardedMinimumDiameterAveraging(), dimension: 10, statistics: 0)
    let fault = FaultSpecification(name: name, parameters: parameters)
    let own = Vector([0, 0, 0, 0, 0, 0, 0, 0, -1, 1])
    let script: [[Action]] = [
      [.computeGradient(step: step, draw: 0, at: model)],
      [.send(.vector(.momentum, step: step, own), to: [.server(0)])],
    ]
    var machine = FaultCatalogue.machine(
      Puppet(id: .worker(6), script: script), playing: fault, in: run, seed: 1,
      faultPlan: FaultPlan([.worker(5): fault, .worker(6): fault], channel: .omniscience, on: tensors))
    let overheard = honest.enumerated().map { Event.overheard(.vector(.momentum, step: step, $1), of: .worker($0)) }
    let actions = ([overheard[0], .start, .start] + overheard.dropFirst()).flatMap { machine.handle($0) }
    let forged = try #require(sent(actions).first?.vector)
    return (0..<10).map { forged[$0] > 9 ? 1 : forged[$0] < 9 ? -1 : 0 }
  }

  @Test func darkInflationLowersOnlyTheWeightsOfTheDarkestInput() throws {
    #expect(try sides("censored-inflation", step: 0) == [-1, -1, -1, -1, -1, -1, -1, -1, -1, 1])
    #expect(try sides("dark-inflation", step: 0) == [1, -1, -1, 1, -1, -1, -1, -1, -1, 1])
  }

  @Test func darkGrowthTurnsAgainstItsOwnMomentum() throws {
    let hidden = [1, 1, -1, 1, 1, -1, -1, -1]
    #expect(try sides("dark-growth", step: 39) == hidden + [-1, 1])
    #expect(try sides("dark-growth", step: 40) == hidden + [1, -1])
    #expect(try sides("dark-growth", ["turn": 1], step: 99) == hidden + [-1, 1])
  }

  @Test func onlyTheTurnNeedsExamples() {
    #expect(FaultSpecification(name: "dark-growth").poison == .weightedByConfidence)
    #expect(FaultSpecification(name: "dark-growth", parameters: ["turn": 1]).poison == nil)
  }

  @Test(arguments: ["dark-inflation", "dark-growth"]) func aModelNeedsAHiddenLayer(name: String) {
    let fault = FaultSpecification(name: name)
    #expect(FaultCatalogue.violation(of: fault, on: tensors) == nil)
    #expect(FaultCatalogue.violation(of: fault, on: Array(tensors.prefix(2)))?.contains("needs a hidden layer") == true)
  }
}
