import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// The end of a run with 3 steps and 5 servers, of which one may be Byzantine. A certificate needs 4 signatures.
@Suite struct EndingTests {
  /// A server's machine that makes a step for each gradient, which is its next model.
  private struct Stepping: Machine {
    let id = NodeID.server(0)
    var checkpoints: [Checkpoint] { [] }
    var keptVectors: [Message] { [] }
    func checkInvariants() -> String? { nil }
    func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { false }

    mutating func handle(_ event: Event, at time: Duration) -> [Action] {
      guard case .gradient(let step, _, let model, _, _) = event else { return [] }
      return [
        .report(.updated(step: step, parameters: model, contributors: [], selected: [])),
        .send(.vector(.model, step: step, model), to: [.worker(0)]),
      ]
    }
  }

  /// A node that has started, and whose actions are text.
  private struct Node {
    var machine: any Machine
    var now = Duration.zero
    var started: [String] = []

    init(_ machine: any Machine) {
      self.machine = machine
      started = handle(.start)
    }

    @discardableResult mutating func handle(_ events: Event...) -> [String] {
      let actions = events.flatMap { machine.handle($0, at: now) }
      #expect(machine.checkInvariants() == nil)
      return actions.map(Transcript.describe).filter { !$0.hasPrefix("schedule") }
    }

    /// The seconds after which the node finishes, and what it does then.
    mutating func finish() -> (seconds: Int, actions: [String])? {
      for seconds in 1...20_000 {
        now += .seconds(1)
        let actions = handle(.timer(.ending))
        if actions.last == "finish" { return (seconds, actions) }
      }
      return nil
    }
  }

  private let signer = StubSigner()

  private func configuration(_ kind: ProtocolKind = .agreed) -> ProtocolConfiguration {
    let training = TrainingParameters(steps: 3, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil)
    return ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)), training: training,
      settings: ProtocolSettings(kind: kind, lingerMilliseconds: 30_000, checkpointEvery: 2),
      rule: CoordinatewiseMedian(), dimension: 1)
  }

  private func signing(reserved: Int? = 0, persisted: [SignedStatement] = []) -> Signing {
    Signing(
      by: signer, reserved: reserved.map { SigningPosition(step: $0) }, incarnation: Statement.Hash(1),
      persistedStatements: persisted)
  }

  /// A restarted node with real machines, whose disk has the final model `saved`.
  private func restarted(_ id: NodeID, saved: Float? = nil, _ signing: Signing) -> Node {
    let checkpoints = saved.map { [Checkpoint(step: 3, model: Vector([$0]), momentum: Vector([5]))] } ?? []
    return Node(
      configuration().honestMachine(of: id, resuming: checkpoints, after: .init(), signing: signing) { Vector([0]) })
  }

  /// A server that has made steps of this duration, and has signed the model [7].
  private func signedServer(stepSeconds: Int = 1) -> (node: Node, actions: [String]) {
    var node = Node(Ending(Stepping(), configuration(), signing(), after: nil, newest: nil))
    var actions: [String] = []
    for step in 1...3 {
      node.now += .seconds(stepSeconds)
      actions = node.handle(.gradient(step: step, draw: 0, Vector([7]), loss: 0))
    }
    return (node, actions)
  }

  private func signatures(of value: Float, by servers: [Int], in generation: Int = 0) -> [SignedStatement] {
    servers.map { signer.sign(Statement(by: .server($0), of: .finalModel, in: generation, Vector([value]).hash)) }
  }

  private func signature(of value: Float, by server: Int, in generation: Int = 0) -> Event {
    .received(.statements(.finalModel, signatures(of: value, by: [server], in: generation)), from: .server(server))
  }

  private func offer(of value: Float, from peer: NodeID, in generation: Int = 0) -> Event {
    .received(.done(signatures(of: value, by: [1, 2, 3, 4], in: generation)), from: peer)
  }

  private func model(_ value: Float, from peer: NodeID) -> Event {
    .received(.vector(.finalModel, step: 3, Vector([value])), from: peer)
  }

  private func firstWords(of actions: [String]) -> [String] {
    actions.map { $0.split(separator: " ").prefix(2).joined(separator: " ") }
  }

  @Test func aServerSavesItsModelAndSignsOnceInAGeneration() {
    var (server, actions) = signedServer()
    #expect(actions[1] == "save 3 model [7.0]")
    #expect(actions[2].hasPrefix("persist server-0"))
    #expect(actions.last == "send model 3 [7.0] to worker-0")
    let again = server.handle(.gradient(step: 3, draw: 0, Vector([8]), loss: 0))
    #expect(firstWords(of: again) == ["reached 3", "send model"])
    let request = Event.received(.request(.finalModel, step: 3), from: .server(1))
    #expect(server.handle(request) == ["send finalModel 3 [7.0] to server-1"])
    #expect(server.handle(request).isEmpty, "repeated requests are throttled")
  }

  @Test func onlyMatchingSignaturesMakeANodeDone() {
    var server = signedServer().node
    let others = [signature(of: 7, by: 1), signature(of: 7, by: 1), signature(of: 7, by: 2), signature(of: 8, by: 3)]
    for event in others + [signature(of: 7, by: 3), signature(of: 7, by: 3, in: 1)] {
      #expect(server.handle(event).isEmpty)
    }
    #expect(firstWords(of: server.handle(signature(of: 7, by: 4))) == ["persist result", "send done"])
  }

  @Test func aFalseCertificateIsCheckedOnceAndRejected() {
    let forged = SignedStatement(signatures(of: 7, by: [4])[0].statement, signature: [0])
    let ofAStep = signer.sign(Statement(by: .server(4), of: .vector(.model, step: 3), Vector([7]).hash))
    let endings = [[], [forged], [ofAStep], signatures(of: 7, by: [3]), signatures(of: 8, by: [4])]
    for ending in endings + [signatures(of: 7, by: [4], in: 1)] {
      var server = signedServer().node
      let offer = Event.received(.done(signatures(of: 7, by: [1, 2, 3]) + ending), from: .server(4))
      #expect(server.handle(offer) == ["reject server-4: falseAccusation"])
      let checks = signer.checks.count.load(ordering: .relaxed)
      #expect(server.handle(offer).isEmpty)
      #expect(signer.checks.count.load(ordering: .relaxed) == checks)
    }
  }

  @Test func aFinalModelOfAnEarlierStepIsRejected() {
    var server = restarted(.server(0), signing())
    let early = Event.received(.vector(.finalModel, step: 2, Vector([7])), from: .server(4))
    #expect(server.handle(early) == ["reject server-4: outOfRange"])
  }

  @Test func aLateNodeAsksOfferingPeersOfAnyGenerationInTurn() {
    var server = restarted(.server(0), signing())
    server.handle(offer(of: 7, from: .server(4), in: 5), offer(of: 7, from: .worker(2), in: 5))
    server.now += .seconds(1)
    #expect(server.handle(.timer(.ending)) == ["send request finalModel 3 to server-4"])
    #expect(server.handle(model(8, from: .server(4))).isEmpty)
    #expect(server.handle(model(9, from: .server(4))) == ["reject server-4: duplicate"])
    server.now += .seconds(1)
    #expect(server.handle(.timer(.ending)) == ["send request finalModel 3 to worker-2"])
    let actions = server.handle(model(7, from: .worker(2)))
    #expect(firstWords(of: actions) == ["adopted 3", "save 3", "persist result", "send done"])
    #expect(server.machine.checkpoints.map(\.model) == [Vector([7])])
  }

  @Test func theResultKeepsTheNewestOptimizerState() {
    var worker = restarted(.worker(0), saved: 9, signing())
    let actions = worker.handle(offer(of: 7, from: .server(1)), model(7, from: .server(1)))
    #expect(actions.first == "save 3 model [7.0] momentum [5.0]")
    #expect(firstWords(of: actions).dropFirst() == ["persist result", "final model", "send done"])
  }

  @Test(arguments: [NodeID.server(0), .worker(0)]) func aRestartedNodeWithItsResultOnlyServes(id: NodeID) {
    var node = restarted(id, saved: 7, signing(persisted: signatures(of: 7, by: [1, 2, 3, 4])))
    let sent = firstWords(of: node.started).filter { $0.hasPrefix("send") }
    #expect(sent == ["send done"])
    let reply = node.handle(.received(.request(.finalModel, step: 3), from: .server(1)))
    #expect(reply == ["send finalModel 3 [7.0] to server-1"])
  }

  /// The model [8] is from a run with other settings.
  @Test(arguments: [NodeID.server(0), .worker(0)]) func aRestartedNodeWithAnotherModelHasNoResult(id: NodeID) {
    var node = restarted(id, saved: 8, signing(persisted: signatures(of: 7, by: [1, 2, 3, 4])))
    let sent = firstWords(of: node.started)
    #expect(sent.contains("send request"))
    #expect(!sent.contains("send done"))
    let reply = node.handle(.received(.request(.finalModel, step: 3), from: .server(1)))
    #expect(reply.isEmpty)
  }

  /// - Parameter reserved: the step from which the signing record permits signatures; nil if it is lost.
  @Test(arguments: [(3, 0, true), (4, 0, false), (nil, 0, false), (3, 1, false)] as [(Int?, Int, Bool)])
  func aResumingServerSignsWhatTwoHaveSignedInItsGeneration(reserved: Int?, generation: Int, signs: Bool) {
    var server = restarted(.server(0), signing(reserved: reserved))
    func signatures(in actions: [String]) -> Int { actions.count { $0.hasPrefix("persist server-0") } }
    let one = server.handle(signature(of: 7, by: 1, in: generation), model(7, from: .server(1)))
    #expect(signatures(in: one) == 0)
    #expect(signatures(in: server.handle(signature(of: 7, by: 2, in: generation))) == (signs ? 1 : 0))
  }

  @Test func aServerThatHasSignedInVainClaimsARestartAndComplains() {
    var server = Node(configuration().honestMachine(of: .server(0), signing: signing()) { Vector([0]) })
    server.handle(signature(of: 7, by: 1), signature(of: 7, by: 2), model(7, from: .server(1)))
    server.now += .seconds(1)
    #expect(server.handle(.timer(.generation)).isEmpty)
    server.now += .seconds(60)
    #expect(server.handle(.timer(.generation)).contains { $0.hasPrefix("send generation 0 0 restarted,complaining") })
  }

  /// A worker's `done` does not start the shorter timer.
  @Test(arguments: [(3, 30), (2, 600)]) func aNodeWithAResultLingersOnceFourServersAreDone(others: Int, seconds: Int) {
    var server = signedServer().node
    for peer in (1...others).map({ NodeID.server($0) }) + [.worker(0)] { server.handle(offer(of: 7, from: peer)) }
    let end = server.finish()
    #expect(end?.seconds == seconds)
    #expect(end?.actions.contains { $0.hasPrefix("notify") } == false)
  }

  @Test func aNodeExitsAtOnceWhenAllPeersAreDone() {
    var server = signedServer().node
    let peers = configuration().quorums.peers(of: .server(0))
    let exits = peers.map { server.handle(offer(of: 7, from: $0)).last == "finish" }
    #expect(exits == peers.map { $0 == peers.last })
  }

  /// T is four steps and 6 s, and three times that with its grace periods. Two steps lie between checkpoints. An outage
  /// of 600 s and two waits for the start count six times.
  @Test(arguments: [(1, 4 * 30 + 2 + 6 * 620), (100, 4 * 1218 + 200 + 6 * 620)])
  func aNodeGivesUpAtTheDeadline(stepSeconds: Int, seconds: Int) {
    var server = signedServer(stepSeconds: stepSeconds).node
    let end = server.finish()
    #expect(end?.seconds == seconds)
    #expect(end?.actions.contains { $0.hasPrefix("notify gave up") } == true)
  }

  @Test func repeatedStepsDoNotMoveTheDeadline() {
    var server = signedServer().node
    for _ in 0..<9 {
      server.now += .seconds(100)
      server.handle(.gradient(step: 3, draw: 0, Vector([7]), loss: 0))
    }
    #expect(server.finish()?.seconds == 4 * 30 + 2 + 6 * 620 - 900)
  }

  @Test func oneServerCannotStartTheDeadline() {
    var server = Node(Ending(Stepping(), configuration(), signing(), after: nil, newest: nil))
    server.handle(.gradient(step: 1, draw: 0, Vector([1]), loss: 0))
    server.handle(signature(of: 7, by: 4), model(7, from: .server(4)), .received(.done([]), from: .server(4)))
    #expect(server.finish() == nil)
  }

  @Test func aCertificateOfAnotherModelGivesAWarning() {
    var server = signedServer().node
    server.handle(offer(of: 7, from: .server(1)))
    #expect(!server.handle(offer(of: 7, from: .server(2), in: 1)).contains { $0.hasPrefix("warn") })
    let actions = server.handle(offer(of: 8, from: .server(3), in: 1))
    #expect(actions.last == "warn has another certified model than server-3")
    #expect(server.machine.checkpoints.map(\.model) == [Vector([7])])
  }

  /// With three models, two honest servers may still need this worker's momentum.
  @Test func withoutCertificatesALateWorkerTakesTheMedianOfAQuorum() {
    var worker = Node(configuration(.paper).honestMachine(of: .worker(0)) { Vector([0]) })
    worker.handle(.received(.done([]), from: .server(4)))
    #expect(worker.handle(.timer(.ending)).isEmpty, "one server may be Byzantine")
    worker.handle(.received(.done([]), from: .server(3)), model(900, from: .server(4)))
    worker.handle(model(7, from: .server(0)), model(7, from: .server(1)))
    #expect(worker.handle(.timer(.ending)) == ["send request finalModel 3 to server-3"])
    let actions = worker.handle(model(7, from: .server(3)))
    #expect(actions.contains("final model [7.0] from server-0 server-1 server-3 server-4"))
  }

  @Test(arguments: [false, true]) func withoutCertificatesAFinalCheckpointAloneCompletesNoRun(hasCompleted: Bool) {
    var state = CrossGenerationState.Durable()
    state.hasCompleted = hasCompleted
    let saved = [Checkpoint(step: 3, model: Vector([7]))]
    let server = Node(
      configuration(.paper).honestMachine(of: .server(0), resuming: saved, after: state) { Vector([0]) })
    #expect(firstWords(of: server.started).contains("send done") == hasCompleted)
  }
}
