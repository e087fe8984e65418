import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// What the agreed protocol adds for at most 4f servers.
@Suite struct FewServersTests {
  /// A set of the models of four servers. Equal letters are equal hashes, and `-` is an empty slot.
  private func models(_ letters: String) -> HashVector {
    letters.utf8.map { $0 == UInt8(ascii: "-") ? .empty : .hash(Statement.Hash(SIMD4(repeating: UInt64($0)))) }
  }

  private func witnesses(reporting reports: [String]) -> GatherWitnesses {
    var parameters = AgreementParameters(
      servers: 4, byzantine: 1, senders: 4, quorum: 3, maxFetched: 1, comparesMemory: false)
    parameters.needsWitnesses = true
    var witnesses = GatherWitnesses(parameters)
    for (server, report) in reports.enumerated() { witnesses.note(models(report), of: server) }
    return witnesses
  }

  @Test(arguments: [
    (["abc-", "abc-", "abc-"], "abc-", [0, 1, 2]),
    (["abc-", "abc-", "-bcz", "-bcz"], "-bcz", [2, 3]),
    (["abc-", "abc-", "-bcz"], "abcz", [0, 1, 2]),
    // The fourth server has signed two models.
    (["abcy", "abcy", "abcz"], "abcz", [2]),
    // A report without a quorum would be part of any set.
    (["abc-", "abc-", "ab--"], "abc-", [0, 1]),
  ])
  func aSetContainsTheReportsOfItsWitnesses(reports: [String], inputs: String, servers: [Int]) {
    #expect(witnesses(reporting: reports).servers(for: models(inputs), besides: []) == servers)
  }

  @Test func noModelOfAConvictedServerIsNeeded() {
    #expect(witnesses(reporting: ["abcy", "abcz", "abc-"]).servers(for: models("abc-"), besides: [3]) == [0, 1, 2])
  }

  @Test func onlyTheFirstReportCounts() {
    var witnesses = witnesses(reporting: ["abc-", "abc-", "-bcz"])
    witnesses.note(models("abc-"), of: 2)
    #expect(witnesses.servers(for: models("abc-"), besides: []) == [0, 1])
  }

  @Test(
    arguments: [
      ([[1, 1]], false), ([[1, 1], [1, 1]], false), ([[1, 1], [1, 1], [1, 1]], true),
      ([[1, 1], [1, 1], [1, 1], [9, -9]], true), ([[0, 1], [0, 1], [1, 1], [1, 1]], false),
      ([[0, 5], [1, 0], [1, 5], [1, 5]], true),
    ] as [([[Float]], Bool)])
  func aMedianIsConfirmedByThreeValuesOnEachSide(models: [[Float]], isConfirmed: Bool) {
    let received = models.enumerated().map { (sender: NodeID.server($0), vector: Vector($1)) }
    #expect(received.confirmMedian(tolerating: 2) == isConfirmed)
  }

  @Test(arguments: [(3, [1, 2, 0]), (4, [1, 2, 3])]) func aServerGetsItsOwnModelBackOnlyIfItNeedsIt(
    kept: Int, authors: [Int]
  ) {
    var quorum = KeptQuorum()
    quorum.keep((0..<kept).map { (sender: .server($0), vector: Vector([1])) }, of: 5)
    let messages = quorum.messages(for: .server(0), from: 5, 3, by: .worker(0))
    #expect(messages.map { $0.author(sentBy: .worker(0)).index } == authors)
  }
}
