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

  /// The model with which the first of seven servers continues in a run of 9 steps, if it is at step 0 and has waited
  /// in vain; nil if it stays there.
  ///
  /// - Parameter models: those of `step`, from the last servers.
  private func adoption(of models: [Float], at step: Int, convicting convicted: [Int] = []) -> Vector? {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (7, 2), workers: (4, 1)),
      training: TrainingParameters(steps: 9, gatherEvery: 1, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(kind: .agreed), rule: CoordinatewiseMedian(), dimension: 1)
    var server = ServerMachine(0, configuration, model: Vector([7]))
    let arrivals = zip(7 - models.count..<7, models).map {
      Event.received(.vector(.model, step: step, Vector([$1])), from: .server($0))
    }
    // The workers have gone far ahead.
    let requests = (0..<4).map { Event.received(.request(.model, step: 8), from: .worker($0)) }
    let convictions = convicted.map { Event.convicted(.server($0)) }
    for event in [.start] + arrivals + requests + convictions + [.timer(.retry(.momentum, step: 0))] {
      _ = server.handle(event, at: .seconds(1))
    }
    return server.step == step ? server.model : nil
  }

  /// A server that had adopted an earlier step from three models could not bring the others there.
  @Test func threeEqualModelsAreEnoughOnlyInTheLastStep() {
    #expect(adoption(of: [3, 3, 3], at: 9) == Vector([3]))
    #expect(adoption(of: [3, 3, 3], at: 8) == nil)
    #expect(adoption(of: [3, 3, 3, 3, 3], at: 8) == Vector([3]))
  }

  @Test func convictedServersCannotKeepAFinalModelUnconfirmed() {
    #expect(adoption(of: [3, 3, 1, 2], at: 9) == nil)
    #expect(adoption(of: [3, 3, 1, 2], at: 9, convicting: [5, 6]) == Vector([3]))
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
