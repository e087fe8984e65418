import ByzAggregation
import Testing

@testable import ByzProtocol

@Suite struct SynchronousQuorumsTests {
  private func quorums(
    _ servers: (Int, Int), _ workers: (Int, Int), _ mode: ProtocolKind = .synchronous
  )
    -> Quorums
  {
    Quorums(servers: servers, workers: workers, in: mode)
  }

  @Test(arguments: 0...4, 0...4) func twoFPlusOneNodesAreEnough(servers: Int, workers: Int) {
    let mode = ProtocolKind.synchronous
    let minimum = quorums((2 * servers + 1, servers), (2 * workers + 1, workers))
    #expect(minimum.violations(under: CoordinatewiseMedian(), in: mode).isEmpty)
    #expect(minimum.servers.quorum == servers + 1)
    #expect(minimum.workers.quorum == workers + 1)
    if servers > 0 {
      let few = quorums((2 * servers, servers), (2 * workers + 1, workers)).violations(
        under: CoordinatewiseMedian(), in: mode)
      #expect(few.map(\.subject) == [.servers])
      #expect(few[0].sentence.contains("n_ps >= 2 f_ps + 1"))
    }
    if workers > 0 {
      let few = quorums((2 * servers + 1, servers), (2 * workers, workers)).violations(
        under: CoordinatewiseMedian(), in: mode)
      #expect(few.map(\.subject) == [.workers])
      #expect(few[0].sentence.contains("n_w >= 2 f_w + 1"))
    }
  }

  @Test func quorumsFollowFromTheBounds() {
    let odd = Quorums(servers: (5, 1), workers: (7, 2), serverQuorum: 5, workerQuorum: 6)
    let found = odd.violations(under: CoordinatewiseMedian(), in: .synchronous)
    #expect(found.map(\.subject) == [.serverQuorum, .workerQuorum])
    #expect(found[0].sentence.contains("n_ps - f_ps = 4"))
    #expect(found[1].sentence.contains("n_w - f_w = 5"))
  }

  /// With k momentums missing, the rule tolerates f - k. With 2 f + 1 momentums, it tolerates f, without the assumption
  /// that the missing ones are Byzantine.
  @Test func theToleranceOfARule() {
    // n = 2 f + 1
    #expect([5, 4, 3].map { quorums((3, 1), (5, 2)).tolerance(of: $0) } == [2, 1, 0])
    // n = 2 f + 2
    #expect([6, 5, 4].map { quorums((3, 1), (6, 2)).tolerance(of: $0) } == [2, 2, 0])
    // n = 3 f + 1
    #expect([7, 6, 5].map { quorums((3, 1), (7, 2)).tolerance(of: $0) } == [2, 2, 2])
    #expect([4, 3].map { quorums((3, 1), (4, 0)).tolerance(of: $0) } == [0, 0])
  }

  @Test func adoptionQuorums() {
    #expect(quorums((5, 1), (7, 2)).adoptionQuorum == 3 && quorums((5, 1), (7, 2)).hasServerMajority)
    #expect(quorums((4, 1), (7, 2)).adoptionQuorum == 3)
    // A late server counts as one of the f_ps, so at most f_ps - 1 of the others are Byzantine.
    #expect(quorums((3, 1), (7, 2)).adoptionQuorum == 2 && !quorums((3, 1), (7, 2)).hasServerMajority)
    #expect(quorums((5, 2), (7, 2)).adoptionQuorum == 3 && quorums((5, 2), (7, 2)).canCatchUp)
    #expect(!quorums((7, 3), (7, 2)).canCatchUp && quorums((8, 3), (7, 2)).canCatchUp)
    for (count, byzantine) in [(3, 1), (5, 2), (6, 2), (8, 3), (9, 3)] {
      let quorum = quorums((count, byzantine), (7, 2)).adoptionQuorum
      #expect(2 * (byzantine - 1) < quorum && quorum > byzantine, "\(count), \(byzantine)")
    }
  }

  @Test func warningsSayWhatDependsOnDelta() {
    func warnings(_ quorums: Quorums, delta: Int = 500) -> [String] {
      quorums.warnings(under: CoordinatewiseMedian(), ProtocolSettings(kind: .synchronous, deltaMilliseconds: delta))
    }
    #expect(warnings(quorums((5, 1), (7, 2))).isEmpty)
    let minimum = warnings(quorums((3, 1), (5, 2)))
    #expect(minimum.contains { $0.contains("n_w = 5") && $0.contains("safety depends on Delta") })
    #expect(minimum.contains { $0.contains("n_ps = 3") && $0.contains("safety depends on Delta") })
    let given = warnings(quorums((3, 1), (5, 2)), delta: 70)
    #expect(given.contains { $0.contains("Delta = 70 ms") })
    #expect(warnings(quorums((7, 3), (7, 2))).contains { $0.contains("cannot catch up") })
  }
}
