import ByzAggregation
import Testing

@testable import ByzProtocol

/// Which models workers pull from which servers.
@Suite struct ModelDeliveryTests {
  private func configuration(_ mode: ProtocolKind, servers: (Int, Int) = (5, 1), gatherEvery: Int = 10)
    -> ProtocolConfiguration
  {
    ProtocolConfiguration(
      quorums: Quorums(servers: servers, workers: (7, 2), in: mode),
      training: TrainingParameters(
        steps: 100, gatherEvery: gatherEvery, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(kind: mode), rule: CoordinatewiseMedian(), dimension: 1)
  }

  @Test func workersGetOneModelAStepAndAllModelsAtAReference() {
    let filtered = configuration(.synchronous)
    for step in 0..<40 {
      let models = (0..<7).reduce(0) { $0 + filtered.modelSenders(to: $1, at: step).count }
      #expect(models == (step % 10 == 0 ? 35 : 7), "step \(step)")
    }
    let asynchronous = configuration(.paper)
    #expect(asynchronous.modelSenders(to: 3, at: 17).count == 5)
  }

  @Test func theOrderHasEveryServerOnce() {
    let order = configuration(.synchronous).pullOrder(of: 3, at: 4)
    #expect(order == [2, 3, 4, 0, 1].map(NodeID.server))
  }

  @Test func aSingleServerSendsAllModels() {
    let alone = configuration(.synchronous, servers: (1, 0))
    for step in 0..<30 { #expect(alone.modelSenders(to: 4, at: step) == [.server(0)]) }
  }

  @Test func gapsInTheIDsDoNotChangeTheTurns() {
    let quorums = Quorums(servers: (3, 0), workers: (3, 0)).numbered(servers: [1, 4, 7], workers: [0, 3, 6])
    let gaps = ProtocolConfiguration(
      quorums: quorums, training: configuration(.synchronous).training, settings: ProtocolSettings(kind: .synchronous),
      rule: CoordinatewiseMedian(), dimension: 1)
    #expect(gaps.pullOrder(of: 3, at: 1) == [7, 1, 4].map(NodeID.server))
    #expect([0, 3, 6].flatMap { gaps.modelSenders(to: $0, at: 1) } == [4, 7, 1].map(NodeID.server))
  }
}
