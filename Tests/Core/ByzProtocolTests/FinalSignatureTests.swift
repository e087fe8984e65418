import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

/// The run has 5 servers, of which one may be Byzantine, and 3 steps.
@Suite struct FinalSignatureTests {
  /// A server that sends each gradient as its final model, and finishes when any peer is done.
  private struct Finishing: Machine {
    let id = NodeID.server(0)
    var checkpoints: [Checkpoint] = []
    var keptVectors: [Message] { [] }
    func checkInvariants() -> String? { nil }
    func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { false }

    mutating func handle(_ event: Event, at time: Duration) -> [Action] {
      if case .received(.done, _, _) = event { return [.finish] }
      guard case .gradient(_, _, let model, _, _) = event else { return [] }
      return [.send(.vector(.model, step: 3, model), to: [.worker(0)])]
    }
  }

  private func configuration() -> ProtocolConfiguration {
    let settings = ProtocolSettings(kind: .agreed)
    let training = TrainingParameters(steps: 3, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil)
    return ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)), training: training, settings: settings,
      rule: CoordinatewiseMedian(), dimension: 1)
  }

  private func signing(reserved: Int, persisted: [SignedStatement]) -> Signing {
    Signing(
      by: StubSigner(), reserved: SigningPosition(step: reserved), incarnation: Statement.Hash(1),
      persistedStatements: persisted)
  }

  private func node(
    _ machine: some Machine, reserved: Int = 0, persisted: [SignedStatement] = []
  ) -> SigningMachine {
    SigningMachine(machine, configuration(), signing(reserved: reserved, persisted: persisted))
  }

  private func finishing(with value: Float) -> Event { .gradient(step: 0, draw: 0, Vector([value]), loss: 0) }

  private func persisted(_ actions: [Action]) -> [SignedStatement] {
    actions.compactMap { if case .persistStatement(let signed) = $0 { signed } else { nil } }
  }

  private func sent(_ actions: [Action]) -> [Message] {
    actions.compactMap { if case .send(let message, _) = $0 { message } else { nil } }
  }

  @Test func aServerSignsOnceInAGeneration() {
    var server = node(Finishing())
    let actions = server.handle(finishing(with: 7), at: .zero)
    let reserved: SigningPosition? =
      if case .persistSigningLimit(let position)? = actions.first { position } else { nil }
    #expect(reserved == SigningPosition(step: 4))
    let signatures = persisted(actions)
    #expect(signatures.map(\.statement) == [Statement(by: .server(0), of: .finalModel, Vector([7]).hash)])
    let expected: [Message] = [.statements(.finalModel, signatures), .vector(.model, step: 3, Vector([7]))]
    #expect(sent(actions) == expected)
    #expect(sent(server.handle(finishing(with: 7), at: .zero)) == expected)

    var restarted = node(Finishing(), reserved: 4, persisted: signatures)
    #expect(restarted.handle(finishing(with: 8), at: .zero).isEmpty)
    #expect(sent(restarted.handle(.reconnected(.worker(1)), at: .zero)) == [expected[0]])
  }

  @Test(arguments: [7, 8] as [Float]) func aRestartedServerSendsOnlyTheFinalModelThatItHasSigned(saved: Float) {
    var first = node(Finishing())
    let signatures = persisted(first.handle(finishing(with: 7), at: .zero))
    var restarted = configuration().honestMachine(
      of: .server(0), resuming: [Checkpoint(step: 3, model: Vector([saved]))], after: .init(),
      signing: signing(reserved: 4, persisted: signatures)
    ) { Vector([0]) }
    var actions = restarted.handle(.start, at: .zero)
    for peer in 1...3 {
      actions += restarted.handle(.received(.vector(.model, step: 3, Vector([9])), from: .server(peer)), at: .zero)
    }
    #expect(sent(actions).contains(.done))
    #expect(sent(actions).compactMap(\.vector) == (saved == 7 ? [Vector([7])] : []))
    #expect(persisted(actions).isEmpty)
  }

  @Test(arguments: [true, false]) func aNodeWaitsBrieflyForSignaturesThatDoneHasOvertaken(doTheyCome: Bool) {
    var server = node(Finishing())
    func finishes(after event: Event) -> Bool {
      if case .finish? = server.handle(event, at: .zero).last { true } else { false }
    }
    func signature(of index: Int) -> Event {
      let statement = Statement(by: .server(index), of: .finalModel, Vector([7]).hash)
      return .received(.statements(.finalModel, [StubSigner().sign(statement)]), from: .server(index))
    }
    for event in [finishing(with: 7), signature(of: 1), .received(.done, from: .server(3)), signature(of: 2)] {
      #expect(!finishes(after: event))
    }
    #expect(finishes(after: doTheyCome ? signature(of: 3) : .timer(.linger)))
  }

  @Test func aWorkerKeepsOneSignatureOfEachServer() {
    var worker = node(StubMachine(id: .worker(0)))
    func keeps(_ signed: SignedStatement) -> Bool {
      persisted(worker.handle(.received(.statements(.finalModel, [signed]), from: .server(4)), at: .zero)) == [signed]
    }
    let subject = Statement.Subject.finalModel
    #expect(!keeps(SignedStatement(by: .server(1), of: subject, 1)))
    #expect(!keeps(SignedStatement(by: .server(4), of: subject, 1, isGenuine: false)))
    #expect(!keeps(SignedStatement(by: .server(4), of: .vector(.model, step: 3), 1)))
    #expect(!keeps(SignedStatement(Statement(by: .server(4), of: subject, in: 1, Statement.Hash(1)), signature: [1])))
    #expect(keeps(SignedStatement(by: .server(4), of: subject, 1)))
    #expect(!keeps(SignedStatement(by: .server(4), of: subject, 2)))
  }
}
