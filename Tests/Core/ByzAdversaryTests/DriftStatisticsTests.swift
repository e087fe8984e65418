import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

@Suite struct DriftStatisticsTests {
  /// The last of three elements is a running mean. In a momentum it does not count for the gradient's norm.
  @Test func statisticsStayTrueAndDoNotCount() throws {
    let mode = ProtocolKind.synchronous
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (3, 1), workers: (5, 2), in: mode),
      training: TrainingParameters(
        steps: 100, gatherEvery: 4, learningRate: LearningRate(initial: 0.25), momentum: nil),
      settings: ProtocolSettings(kind: mode), rule: MinimumDiameterAveraging(), dimension: 3, statistics: 1)
    func reached(_ step: Int, _ elements: [Float]) -> Action {
      .report(.updated(step: step, parameters: Vector(elements), contributors: [], selected: []))
    }
    let model = Vector([1, 2, 500])
    var attacker = FaultCatalogue.machine(
      Puppet(
        id: .server(2),
        script: [
          [], [reached(1, [4, 2, 900])],
          [reached(2, [1, 2, 500]), .send(.vector(.model, step: 2, model), to: [.worker(1)])],
        ]),
      playing: FaultSpecification(name: "drift"), in: configuration, seed: 1)
    _ = attacker.handle(.received(.vector(.momentum, step: 0, Vector([6, 8, 1000])), from: .worker(1)))
    _ = attacker.handle(.start)
    let served = try #require(sent(attacker.handle(.start)).first?.vector)
    // The shift is 0.9 * 0.25 * 10 * (14 * 3 / 8 + 2).
    #expect(abs(served[0] - 17.3125) < 1e-3, "\(served)")
    #expect(served[1] == 2, "\(served)")
    #expect(served[2] == 500, "\(served)")
  }
}
