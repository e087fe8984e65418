import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

@Suite struct QuorumsTests {
  private let mda = MinimumDiameterAveraging()

  @Test func defaultQuorums() {
    let quorums = Quorums(servers: (5, 1), workers: (7, 2))
    #expect(quorums.servers.quorum == 4 && quorums.workers.quorum == 5)
    #expect(
      quorums.violations(under: mda, in: .paper).isEmpty
        && quorums.warnings(under: mda, ProtocolSettings()).isEmpty)
    #expect(Quorums(servers: (1, 0), workers: (7, 2)).workers.quorum == 7)
  }

  @Test(arguments: [
    ((4, 1), (7, 2), "n_ps >= 3 f_ps + 2 does not hold: 4 servers of which 1 may be Byzantine need at least 5 servers"),
    ((5, 1), (6, 2), "n_w >= 3 f_w + 1 does not hold: 6 workers of which 2 may be Byzantine need at least 7 workers"),
    ((1, 1), (7, 2), "n_ps >= 3 f_ps + 2 does not hold: 1 servers of which 1 may be Byzantine need at least 5 servers"),
    (
      (1, 0), (4, 2),
      """
      n_w >= 2 f_w + 1 does not hold: 4 workers of which 2 may be Byzantine need at least 5 workers under a trusted \
      server
      """
    ),
    ((0, 0), (7, 2), "servers.count must be at least 1, not 0"),
    ((5, -1), (7, 2), "servers.byzantine must be at least 0, not -1"),
  ])
  func tooFewNodes(servers: (Int, Int), workers: (Int, Int), message: String) {
    let quorums = Quorums(servers: servers, workers: workers)
    let sentences = quorums.violations(under: mda, in: .paper).map(\.sentence)
    #expect(sentences.contains(message), "\(sentences)")
  }

  @Test func quorumsOutsideTheirBounds() {
    let few = Quorums(servers: (8, 1), workers: (10, 2), serverQuorum: 3, workerQuorum: 4)
    #expect(
      few.violations(under: Average(), in: .paper).map(\.sentence) == [
        "2 f_ps + 2 <= q_ps <= n_ps - f_ps does not hold: a quorum of 3 servers must be between 4 and 7",
        "2 f_w + 1 <= q_w <= n_w - f_w does not hold: a quorum of 4 workers must be between 5 and 8",
      ])
    let many = Quorums(servers: (8, 1), workers: (10, 2), serverQuorum: 8, workerQuorum: 9)
    #expect(many.violations(under: mda, in: .paper).map(\.subject) == [.serverQuorum, .workerQuorum])
  }

  /// A violation names the rule if it needs more than the quorums give, but not if there are too few workers anyway.
  @Test func ruleThatNeedsMore() {
    struct Demanding: AggregationRule {
      let specification = Average().specification
      func violation(inputs count: Int, tolerating f: Int) -> String? { count >= 4 * f + 3 ? nil : "it needs more" }
      func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee { Guarantee(remark: "") }
      func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
        Average().aggregate(inputs, tolerating: f)
      }
    }
    let violations = Quorums(servers: (5, 1), workers: (7, 2)).violations(under: Demanding(), in: .paper)
    #expect(violations.map(\.subject) == [.rule])
    #expect(
      violations.first?.sentence == "with 5 momentums (q_w) of which 2 may be Byzantine (f_w), it needs more")
    #expect(
      Quorums(servers: (5, 1), workers: (6, 2)).violations(under: Demanding(), in: .paper).map(\.subject) == [
        .workers
      ])
  }

  /// More momentums than a quorum may arrive, and a rule may not accept so many.
  @Test func ruleThatRejectsManyInputs() {
    let smea = SmallestMaximumEigenvalueAveraging()
    #expect(Quorums(servers: (5, 1), workers: (18, 4)).violations(under: smea, in: .paper).isEmpty)
    let violations = Quorums(servers: (5, 1), workers: (20, 5)).violations(under: smea, in: .paper)
    #expect(violations.map(\.subject) == [.rule])
    #expect(violations.first?.sentence.hasPrefix("with 19 momentums (between q_w and n_w)") == true)
  }

  /// A synchronous run continues with any number of momentums from q_w to n_w. Krum accepts 6 of 9, of which none is
  /// Byzantine then, and 9 of which 3 are, but not 7 of which 3 are.
  @Test func ruleThatRejectsNumbersInBetween() {
    let quorums = Quorums(servers: (5, 1), workers: (9, 3), in: .synchronous)
    #expect(
      quorums.violations(under: Krum(), in: .synchronous).first?.sentence.hasPrefix(
        "with 7 momentums (between q_w and n_w) of which 3 may be Byzantine (f_w), krum needs") == true)
    #expect(quorums.violations(under: mda, in: .synchronous).isEmpty)
  }

  @Test func aRobustRuleWithoutByzantineWorkersIsAPlainAverage() {
    func warns(_ rule: some AggregationRule, workers: (Int, Int)) -> Bool {
      Quorums(servers: (5, 1), workers: workers).warnings(under: rule, ProtocolSettings())
        .contains { $0.contains("is a plain average") }
    }
    #expect(warns(mda, workers: (3, 0)) && warns(TrimmedMean(), workers: (3, 0)))
    #expect(!warns(mda, workers: (1, 0)) && !warns(mda, workers: (4, 1)))
    #expect(!warns(CoordinatewiseMedian(), workers: (3, 0)) && !warns(Average(), workers: (3, 0)))
  }

  @Test func warnings() {
    #expect(
      Quorums(servers: (1, 0), workers: (7, 2)).warnings(under: mda, ProtocolSettings()).first?
        .contains("trusted server") == true)
    #expect(
      Quorums(servers: (5, 1), workers: (7, 2)).warnings(under: Average(), ProtocolSettings())
        .first?.contains("no Byzantine worker") == true)
    let stalling = Quorums(servers: (8, 2), workers: (7, 2))
    #expect(stalling.violations(under: mda, in: .paper).isEmpty)
    #expect(
      stalling.warnings(under: mda, ProtocolSettings()).first?.contains(
        "q_ps = 6 is below 3 f_ps + 1 = 7") == true)
  }

  @Test func names() {
    #expect(NodeID("server-2") == .server(2) && NodeID("worker-10") == .worker(10))
    for wrong in ["server", "server-", "server--1", "server-01", "server-+1", "Server-1", "client-1", "server-1 ", ""] {
      #expect(NodeID(wrong) == nil, "'\(wrong)'")
    }
    #expect([NodeID.worker(0), .server(10), .server(9)].sorted() == [.server(9), .server(10), .worker(0)])
  }

  @Test func learningRateHalves() {
    let rate = LearningRate(initial: 0.5, decaySteps: 300)
    #expect(rate.at(0) == 0.5 && rate.at(300) == 0.25 && rate.at(900) == 0.125)
    #expect(LearningRate(initial: 0.5).at(1_000_000) == 0.5)
  }
}
