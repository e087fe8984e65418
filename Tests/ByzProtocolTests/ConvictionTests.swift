import ByzAggregation
import ByzNumerics
import Foundation
import Testing

@testable import ByzProtocol

/// How machines treat convicted nodes.
@Suite struct ConvictionTests {
  /// The last actions of a trusted server that receives the momentums of step 0 from `senders` and learns of the
  /// conviction of `convicted`.
  private func lastActions(
    workers: (Int, Int), waitingFor quorum: Int, momentumsOf senders: Range<Int>, convicting convicted: Range<Int>,
    first areConvictedFirst: Bool = true
  ) -> [Action] {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: workers, workerQuorum: quorum),
      training: TrainingParameters(steps: 9, gatherEvery: 9, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(graceMilliseconds: 0, startGraceMilliseconds: 0, areVectorsSigned: true),
      rule: MinimumDiameterAveraging(), dimension: 1)
    var server = ServerMachine(0, configuration, model: Vector([0]))
    _ = server.handle(.start, at: .zero)
    let convictions = convicted.map { Event.convicted(.worker($0)) }
    let momentums = senders.map { Event.received(.vector(.momentum, step: 0, Vector([1])), from: .worker($0)) }
    return (areConvictedFirst ? convictions + momentums : momentums + convictions).map { server.handle($0, at: .zero) }
      .last ?? []
  }

  private func contributors(of actions: [Action]) -> [NodeID]? {
    actions.lazy.compactMap { action -> [NodeID]? in
      guard case .report(.updated(_, _, let contributors, _, _)) = action else { return nil }
      return contributors
    }.first
  }

  @Test func aTrustedServerDoesNotWaitForTheConvicted() {
    let three = [NodeID.worker(0), .worker(1), .worker(2)]
    for areConvictedFirst in [true, false] {
      let actions = lastActions(
        workers: (4, 1), waitingFor: 4, momentumsOf: 0..<3, convicting: 3..<4, first: areConvictedFirst)
      #expect(contributors(of: actions) == three)
    }
  }

  /// Of nine workers with f_w = 4, the server waits for all that are not convicted. A momentum that arrived before the
  /// conviction counts.
  @Test func itWaitsForAllOthers() {
    func count(_ senders: Range<Int>, _ convicted: Range<Int>, first: Bool = true) -> Int? {
      contributors(
        of: lastActions(
          workers: (9, 4), waitingFor: 9, momentumsOf: senders, convicting: convicted, first: first))?.count
    }
    #expect(count(0..<7, 7..<9) == 7)
    #expect(count(0..<6, 7..<9) == nil)
    #expect(count(0..<8, 7..<8, first: false) == nil)
    // There cannot be more than f_w.
    #expect(count(0..<4, 4..<9) == nil)
  }
}
