import ByzAdversary
import ByzNumerics
import ByzProtocol
import Testing

/// Faults that hide equivocation.
@Suite struct EvasionTests {
  private let receivers: [NodeID] = [.worker(0), .worker(1)]

  private let model = Vector((0..<32).map { Float($0) })

  private func sending(_ step: Int) -> Action { .send(.vector(.model, step: step, model), to: receivers) }

  /// It sends the vectors of every tenth step ten steps early, and not again.
  @Test func equivocationAheadOfItsStep() {
    let fault = FaultSpecification(name: "equivocation", parameters: ["ahead": 10])
    func steps(_ step: Int) -> [Int] { sent(play(fault, on: .server(0), instead: [sending(step)])).map(\.step) }
    #expect(steps(0) == [0, 10, 10] && steps(1) == [1] && steps(10) == [20, 20])
    #expect(steps(90).isEmpty, "the run has 100 steps")
    let early = sent(play(fault, on: .server(0), instead: [sending(0)])).dropFirst()
    #expect(Set(early.map(\.vector)).count == 2)
    // Gathers are not affected.
    let gather = Action.send(.vector(.gatherModel, step: 10, model), to: [.server(1)])
    #expect(sent(play(fault, on: .server(0), instead: [gather])).map(\.vector) == [model])
  }

  @Test func buriedEquivocationSendsManyVectors() {
    let fault = FaultSpecification(name: "buried-equivocation", parameters: ["step": 5, "count": 20])
    #expect(sent(play(fault, on: .server(0), instead: [sending(4)])).map(\.vector) == [model])
    let sentAtStart = sent(play(fault, on: .server(0), instead: [sending(5)]))
    #expect(sentAtStart.map(\.step) == [5, 5] + Array(6...25) && sentAtStart[0].vector != sentAtStart[1].vector)
    // At the later steps it sends the same vectors again.
    let later = sent(play(fault, on: .server(0), instead: [sending(7)]))
    #expect(
      (sentAtStart.dropFirst(2) + later).allSatisfy {
        $0.vector == Vector(repeating: 0, count: 32) && $0.receivers == receivers
      })
    #expect(sent(play(fault, on: .server(0), instead: [sending(99)])).count == 1)
  }

  @Test func forgedSignaturesReportsStatementsWithAnotherSignature() throws {
    let statement = Statement(by: .server(0), of: .vector(.model, step: 3), Statement.Hash(SIMD4(1, 2, 3, 4)))
    var machine = FaultCatalogue.machine(
      Puppet(id: .worker(1), script: []), playing: FaultSpecification(name: "forged-signatures"), in: configuration(),
      seed: 1)
    let signed = SignedStatement(statement, signature: [1, 2])
    let actions = machine.handle(.received(.vector(.model, step: 3, model), from: .server(0), signed: signed))
    guard case .send(.statements(.news, let reported), [.server(0)])? = actions.first, actions.count == 1 else {
      Issue.record("it does something else: \(actions)")
      return
    }
    #expect(reported.map(\.statement) == [statement] && reported.first?.signature.count == 2)
    #expect(reported.first?.signature != [1, 2])
  }

  @Test func onlyServersGetAFalseCheckpoint() throws {
    let actions = play(
      FaultSpecification(name: "false-checkpoint", parameters: ["scale": 2]), on: .server(0),
      instead: [.send(.vector(.model, step: 3, model), to: [.worker(0), .server(1)])])
    let others = actions.compactMap { action -> Message? in
      if case .send(let message, [.server(1)]) = action { message } else { nil }
    }
    #expect(sent(actions).map(\.receivers) == [[.worker(0)]] && sent(actions).map(\.vector) == [model])
    #expect(others == [.forwarded(.checkpoint, step: 3, model.scaled(by: -2), of: .server(0))])
  }
}
