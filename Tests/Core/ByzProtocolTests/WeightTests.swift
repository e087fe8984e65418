import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// One server and two workers with `fedavg`. A model has a parameter and a statistic.
@Suite struct WeightTests {
  private static let start = Vector([0, 7])

  private func configuration(_ precision: Precision = .float32, privacy: Privacy? = nil) -> ProtocolConfiguration {
    var training = TrainingParameters(steps: 9, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil)
    training.precision = precision
    training.privacy = privacy
    return ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (2, 0)), training: training, settings: ProtocolSettings(kind: .agreed),
      rule: FederatedAveraging(), dimension: 2, statistics: 1)
  }

  /// The server after momentums with these weights, and what it has counted.
  private func step(_ weights: [Float], _ precision: Precision = .float32) -> (ServerMachine, [Rejection]) {
    let configuration = configuration(precision)
    var server = ServerMachine(0, configuration, model: Self.start)
    var actions = server.handle(.start, at: .zero)
    for (index, momentum) in [Vector([254, 1]), Vector([-254, 5])].enumerated() {
      let sent = configuration.encoding(momentum, weight: weights[index], at: 0)
      actions += server.handle(.received(.vector(.momentum, step: 0, sent), from: .worker(index)), at: .zero)
    }
    return (server, actions.compactMap { if case .reject(_, let reason) = $0 { reason } else { nil } })
  }

  @Test(arguments: [Precision.float32, .int8], [1, 0x1p126, 0x1p-149] as [Float])
  func parametersAndStatisticsAreWeighted(precision: Precision, unit: Float) {
    #expect(step([3 * unit, unit], precision).0.model == Vector([-127, 2]))
  }

  @Test func aNegativeWeightCountsAsZero() {
    let (server, rejections) = step([1, -1])
    #expect(server.model == Vector([-254, 1]))
    #expect(rejections == [.negativeWeight])
  }

  @Test(arguments: [Float.nan, .infinity]) func otherWeightsMustBeFinite(weight: Float) {
    #expect(step([1, weight]).1 == [.nonFinite])
  }

  @Test func withoutAnyWeightTheModelStays() {
    let (server, _) = step([0, 0])
    #expect(server.step == 1)
    #expect(server.model == Self.start)
  }

  @Test(arguments: [(64, 64), (-1, 0), (.nan, 0), (.infinity, 0)] as [(Float, Float)], [2, Float.nan])
  func aWorkerSendsAValidWeight(weight: (claimed: Float, sent: Float), gradient: Float) {
    let sent = vectors(for: gradient, weight: weight.claimed, in: configuration())
    #expect(sent == [Vector([gradient.isNaN ? 0 : gradient, 3, weight.sent])])
  }

  @Test func aPrivateWorkerHidesItsSize() {
    #expect(vectors(for: 2, weight: 64, in: configuration(privacy: Privacy())) == [Vector([2, 3, 1])])
  }

  /// What a worker sends for a gradient, with the statistic 3.
  private func vectors(for gradient: Float, weight: Float, in configuration: ProtocolConfiguration) -> [Vector] {
    var worker = WorkerMachine(0, configuration)
    _ = worker.handle(.start, at: .zero)
    _ = worker.handle(.received(.vector(.model, step: 0, Self.start), from: .server(0)), at: .zero)
    let actions = worker.handle(.gradient(step: 0, draw: 0, Vector([gradient, 3]), loss: 0, weight: weight), at: .zero)
    return actions.compactMap { if case .send(let message, _) = $0 { message.vector } else { nil } }
  }
}
