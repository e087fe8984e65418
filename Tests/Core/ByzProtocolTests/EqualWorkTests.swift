import ByzAggregation
import Testing

@testable import ByzProtocol

@Suite struct EqualWorkTests {
  private func work(after numbers: [Int], from role: Role) -> EqualWork {
    var work = EqualWork()
    for (index, number) in numbers.enumerated() { work.take(number, from: NodeID(role, index)) }
    return work
  }

  @Test(
    arguments: [
      ([4000, 2000, 800, 400], [], 4000), ([100, 100, 100, 1_000_000_000], [], 400), ([100, 90, 80, 1], [], 100),
      ([100, 100, 100, 1_000_000_000], [.worker(3)], 100), ([1_000_000_000], [], nil),
    ] as [([Int], [NodeID], Int?)]) func aClaimRaisesTheTargetAtMostFourfold(
      sizes: [Int], convicted: [NodeID], target: Int?
    )
  {
    var proposed: Int?
    for case .send(.examples(let count), _) in work(after: sizes, from: .worker).proposal(
      tolerating: 1, excluding: convicted)
    { proposed = count }
    #expect(proposed == target)
  }

  @Test(
    arguments: [([1_000_000_000, 50], nil), ([1_000_000_000, 50, 50], 50), ([1, 50, 50, 50], 50)] as [([Int], Int?)])
  func noSingleServerDecidesTheTarget(proposals: [Int], target: Int?) {
    #expect(work(after: proposals, from: .server).target(tolerating: 1) == target)
  }

  @Test func onlyPossibleSizesTravelBetweenTheRolesOfSuchARun() {
    var configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (4, 1), workers: (4, 1)), training: TrainingParameters(), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 3)
    #expect(configuration.rejection(of: .examples(5), from: .worker(0), to: .server(0)) == .unexpected)
    configuration.equalizesWork = true
    #expect(configuration.rejection(of: .examples(5), from: .worker(0), to: .server(0)) == nil)
    #expect(configuration.rejection(of: .examples(5), from: .server(1), to: .server(0)) == .unexpected)
    #expect(configuration.rejection(of: .examples(0), from: .server(1), to: .worker(0)) == .outOfRange)
    #expect(configuration.rejection(of: .examples(.max), from: .worker(0), to: .server(0)) == .outOfRange)
  }
}
