import ByzAggregation
import ByzNumerics
import ByzProtocol
import Synchronization
import Testing

/// Nodes that sign their vectors, in tests that would be too long for a transcript such as
/// `Transcripts/signing-begins.txt`. The run has 5 servers and 4 workers, and one of each may be Byzantine; R = 3 and T
/// = 4.
@Suite struct SigningMachineTests {
  private let configuration = ProtocolConfiguration(
    quorums: Quorums(servers: (5, 1), workers: (4, 1)),
    training: TrainingParameters(steps: 100, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil),
    settings: ProtocolSettings(kind: .agreed, retainedSteps: 3), rule: CoordinatewiseMedian(), dimension: 1)

  /// A node that may sign from step 0 on.
  private func node(_ machine: some Machine, _ checks: StubSigner.Checks = .init()) -> SigningMachine {
    SigningMachine(
      machine, configuration,
      Signing(by: StubSigner(checks: checks), reserved: SigningPosition(), incarnation: Statement.Hash(1)))
  }

  private func momentum(_ step: Int) -> Event { .gradient(step: step, draw: 0, Vector([Float(step)]), loss: 0) }

  private func signed(_ author: NodeID, _ kind: VectorKind, _ step: Int, _ number: UInt64 = 7) -> SignedStatement {
    SignedStatement(by: author, of: .vector(kind, step: step), number)
  }

  /// The arrival of the vector that its author has `signed`.
  private func vector(under signed: SignedStatement) -> Event {
    guard case .vector(let kind, let step) = signed.statement.subject else { return .start }
    return .received(.vector(kind, step: step, Vector([1])), from: signed.statement.author, signed: signed)
  }

  /// The statements in each report.
  private func reports(_ actions: [Action]) -> [[SignedStatement]] {
    actions.compactMap { if case .send(.statements(.news, let statements), _) = $0 { statements } else { nil } }
  }

  private func convicted(_ actions: [Action]) -> [NodeID] {
    actions.compactMap { if case .convict(let evidence) = $0 { evidence.author } else { nil } }
  }

  /// A Byzantine node sends vectors long before their step, and machines keep them until then.
  @Test(arguments: [(NodeID.server(1), VectorKind.model), (.server(1), .gatherModel), (.worker(1), .momentum)])
  func anEarlyVectorIsReportedWhenItsStepIsNear(author: NodeID, kind: VectorKind) {
    for kept in [90...90, nil] {
      var node = node(StubMachine(id: .server(0), kept: kept))
      let early = signed(author, kind, 90, 1)
      _ = node.handle(vector(under: early), at: .zero)
      // The machine decides which vectors are kept, not a later one.
      _ = node.handle(vector(under: signed(author, kind, 95, 1)), at: .zero)
      let reported = (0..<90).flatMap { reports(node.handle(momentum($0), at: .zero)) }
      #expect(reported.joined().contains(early) == (kept != nil))
      let other = Event.received(.statements(.news, [signed(author, kind, 90, 2)]), from: .server(2))
      #expect(convicted(node.handle(other, at: .zero)) == (kept == nil ? [] : [author]))
    }
  }

  /// A Byzantine node cannot evict unreported statements by signing many vectors.
  @Test func statementsAreReportedBeforeThereAreTooMany() {
    var node = node(StubMachine(id: .worker(0)))
    _ = node.handle(momentum(70), at: .zero)
    let vectors = [VectorKind.model, .gatherModel].flatMap { kind in (10..<100).map { signed(.server(4), kind, $0) } }
    let reported =
      vectors.flatMap { reports(node.handle(vector(under: $0), at: .zero)) }
      + reports(node.handle(momentum(72), at: .zero))
    #expect(reported.flatMap(\.self) == vectors && reported.allSatisfy { $0.count <= configuration.maxStatements })
  }

  /// A node that catches up skips many steps. Receivers reject a message with too many statements.
  @Test func aNodeThatCatchesUpSplitsItsReport() {
    var node = node(StubMachine(id: .server(0), kept: 100...110))
    var early: Set<SignedStatement> = []
    for server in 1..<5 {
      for step in 100...110 {
        for kind in [VectorKind.model, .gatherModel] {
          let signed = signed(.server(server), kind, step)
          early.insert(signed)
          _ = node.handle(vector(under: signed), at: .zero)
        }
      }
    }
    let reported = reports(node.handle(momentum(110), at: .zero))
    #expect(Set(reported.joined()) == early && early.count > configuration.maxStatements)
    #expect(reported.allSatisfy { $0.count <= configuration.maxStatements })
  }

  /// The second statement of the report once replaced the known one, without being compared with it.
  @Test func aForgedProofDoesNotHideAnEquivocation() {
    var node = node(StubMachine(id: .server(0)))
    let first = signed(.server(4), .gatherModel, 3, 1)
    let second = signed(.server(4), .gatherModel, 3, 2)
    let forged = SignedStatement(first.statement, signature: [0])
    _ = node.handle(vector(under: first), at: .zero)
    _ = node.handle(.received(.statements(.news, [forged, second]), from: .server(4)), at: .zero)
    #expect(convicted(node.handle(vector(under: second), at: .zero)) == [.server(4)])
  }

  @Test func aByzantineNodeCanCauseFewChecks() {
    let checks = StubSigner.Checks()
    var node = node(StubMachine(id: .worker(0)), checks)
    /// A server reports that server-2 has signed its model 1 of `step`.
    func report(_ step: Int, signature: UInt8, by reporter: Int) -> [NodeID] {
      let statement = SignedStatement(signed(.server(2), .model, step, 1).statement, signature: [signature])
      return convicted(node.handle(.received(.statements(.news, [statement]), from: .server(reporter)), at: .zero))
    }
    // Server-4 reports first what the others will report, with forged signatures.
    for step in 0..<60 { #expect(report(step, signature: 0, by: 4).isEmpty) }
    for step in 0..<60 { for reporter in 0...1 { #expect(report(step, signature: 1, by: reporter).isEmpty) } }
    #expect(checks.count.load(ordering: .relaxed) == 2)
    // An author can sign the same statement in many ways.
    for signature: UInt8 in 1..<200 { #expect(report(5, signature: signature, by: 3).isEmpty) }
    #expect(checks.count.load(ordering: .relaxed) == 4)
  }

  /// A forwarded vector counts for its author. If it is rejected, that counts against the node that forwarded it.
  @Test func aForwardedVectorCountsForItsAuthor() {
    var server = node(ServerMachine(0, configuration, model: Vector([0])))
    _ = server.handle(.start, at: .zero)
    func forward(_ kind: VectorKind, of author: NodeID) -> [Action] {
      let message = Message.forwarded(kind, step: 7, Vector([3]), of: author)
      return server.handle(.received(message, from: .worker(1), signed: signed(author, kind, 7)), at: .zero)
    }
    func isRejected(_ actions: [Action]) -> Bool {
      actions.contains { if case .reject(.worker(1), _) = $0 { true } else { false } }
    }
    #expect(!isRejected(forward(.model, of: .server(1))) && isRejected(forward(.model, of: .server(1))))
    // A checkpoint is not a model, and only servers that resume need checkpoints.
    #expect(isRejected(forward(.checkpoint, of: .server(2))) && !isRejected(forward(.model, of: .server(2))))
    // Two workers are so far ahead that the server no longer waits for a decision on step 0.
    for worker in [2, 3] { _ = server.handle(vector(under: signed(.worker(worker), .momentum, 7)), at: .zero) }
    let actions = forward(.model, of: .server(3))
    #expect(actions.contains { if case .report(.adopted(step: 7, _, _)) = $0 { true } else { false } })
    // A worker accepts no forwarded models.
    var worker = node(StubMachine(id: .worker(0)))
    let forwarded = Event.received(.forwarded(.model, step: 7, Vector([3]), of: .server(1)), from: .worker(1))
    #expect(isRejected(worker.handle(forwarded, at: .zero)))
  }

  /// A Byzantine server signs other models of this step and of many others, before and after the one that the worker
  /// uses. The worker can still forward the one that it has used.
  @Test func signaturesStayWithTheirModels() {
    var node = node(WorkerMachine(0, configuration))
    _ = node.handle(.start, at: .zero)
    func receive(_ step: Int, _ number: UInt64, from server: Int) -> [Action] {
      node.handle(vector(under: signed(.server(server), .model, step, number)), at: .zero)
    }
    _ = receive(0, 2, from: 4)
    for number: UInt64 in 3..<300 { _ = receive(0, number, from: 4) }
    for step in 1..<99 { _ = receive(step, 1, from: 4) }
    let actions =
      (0..<3).flatMap { receive(0, 5, from: $0) } + node.handle(.timer(.grace(.model, step: 0)), at: .seconds(1))
    #expect(actions.contains { if case .computeGradient(step: 0, _, _, _, _) = $0 { true } else { false } })
    for number: UInt64 in 300..<600 { _ = receive(0, number, from: 4) }
    for step in 1..<99 { _ = receive(step, 2, from: 4) }
    let answer = node.handle(.received(.request(.model, step: 0), from: .server(2)), at: .seconds(1))
    let forwarded = answer.compactMap { if case .forward(_, let signed, _) = $0 { signed } else { nil } }
    #expect(forwarded.contains(signed(.server(4), .model, 0, 2)) && forwarded.count == 3, "\(answer)")
  }
}
