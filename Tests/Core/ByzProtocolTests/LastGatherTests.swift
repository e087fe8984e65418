import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

@Suite struct LastGatherTests {
  /// As after any other gather, workers that wait for a skipped model continue with the result of the gather.
  @Test func aServerThatJumpedIntoItServesTheFinalModel() {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)),
      training: TrainingParameters(steps: 2, gatherEvery: 2, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(graceMilliseconds: 0, startGraceMilliseconds: 0), rule: MinimumDiameterAveraging(),
      dimension: 1)
    var server = ServerMachine(0, configuration, model: Vector([7]))
    func handle(_ event: Event, at milliseconds: Int) -> [String] {
      server.handle(event, at: .milliseconds(milliseconds)).map(Transcript.describe)
    }
    _ = handle(.start, at: 0)
    for other in 1...4 {
      _ = handle(.received(.vector(.gatherModel, step: 1, Vector([5])), from: .server(other)), at: 1)
    }
    _ = handle(.timer(.retry(.momentum, step: 0)), at: 250)
    #expect(server.step == 2 && server.model == Vector([5]))

    let request = Event.received(.request(.model, step: 1), from: .worker(3))
    #expect(handle(request, at: 300).contains("send model 2 [5.0] to worker-3"))
  }
}
