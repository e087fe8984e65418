import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzTransport

/// Signed vectors, and those that others forward.
@Suite(.timeLimit(.minutes(10))) struct SignedModelTests {
  private let model = Message.vector(.model, step: 7, vector(1))

  @Test(arguments: Medium.allCases) func aModelIsForwardedWithItsSignature(over medium: Medium) throws {
    let network = try TestNetwork(medium, hasKeys: true, isSigned: true)
    let behind = try network.node(.server(0))
    let author = try network.node(.server(1))
    let worker = try network.node(.worker(0))
    try worker.send(.request(.model, step: 7), to: behind.id, author.id)
    #expect(
      try run(behind, author, worker) {
        [behind, author].allSatisfy { $0.has(.request(.model, step: 7), from: worker.id) }
      })
    try author.send(model, to: worker.id)
    #expect(try run(behind, author, worker) { worker.has(model, from: author.id) })
    let signed = try #require(worker.witnessed.first)
    let forwarded = Message.forwarded(.model, step: 7, vector(1), of: author.id)
    try worker.links.send(forwarded, signed, to: [behind.id])
    #expect(try run(behind, worker) { behind.has(forwarded, from: worker.id) })
    // The author may have lost it in a restart.
    try worker.links.send(forwarded, signed, to: [author.id])
    #expect(try run(author, worker) { author.has(forwarded, from: worker.id) })
    let statement = Statement(by: author.id, of: .vector(.model, step: 7), vector(1).hash)
    #expect([signed] == worker.witnessed && [signed] == behind.witnessed && signed.statement == statement)
  }

  /// With old models, others could make a worker repeat a step for which it has signed a momentum.
  @Test func workersTakeNoModelsFromOthers() throws {
    let network = try TestNetwork(.ipc, hasKeys: true, isSigned: true)
    let attacker = try network.node(.server(0))
    let author = try network.node(.server(1))
    let worker = try network.node(.worker(0))
    try worker.send(.request(.model, step: 7), to: attacker.id)
    #expect(try run(attacker, worker) { attacker.received.count == 1 })
    #expect(
      try run(attacker, author) {
        if !attacker.has(model, from: author.id) { try author.send(model, to: attacker.id) }
        return attacker.has(model, from: author.id)
      })
    try attacker.links.send(
      .forwarded(.model, step: 7, vector(1), of: author.id), attacker.witnessed.first, to: [worker.id])
    #expect(try run(attacker, worker) { worker.dropped("server-0", "unexpected") == 1 })
    #expect(worker.received.isEmpty && worker.witnessed.isEmpty)
  }

  @Test func statementsAreForwarded() throws {
    let network = try TestNetwork(.tcp, hasKeys: true, isSigned: true)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let signer = KeySigner(try #require(network.keys(of: .worker(0))), run: TestNetwork.digest)
    let subjects: [Statement.Subject] = [.vector(.momentum, step: 999), .incarnation]
    let signed = subjects.map {
      signer.sign(Statement(by: .worker(0), of: $0, Statement.Hash(SIMD4(1, 2, 3, .max))))
    }
    try worker.send(.statements(.firstStatement, signed), to: server.id)
    #expect(try run(server, worker) { server.has(.statements(.firstStatement, signed), from: worker.id) })
    #expect(signed.allSatisfy(signer.isGenuine) && signed[0].signature != signed[1].signature)
  }

  /// A node cannot change a forwarded model or its step.
  @Test func falselySignedModelsAreDropped() throws {
    let network = try TestNetwork(.ipc, hasKeys: true, isSigned: true)
    let behind = try network.node(.server(0))
    let author = try network.node(.server(1))
    let attacker = try network.node(.worker(0), isHonest: false)
    try attacker.send(.request(.model, step: 7), to: behind.id, author.id)
    #expect(try run(behind, author, attacker) { behind.received.count == 1 && author.received.count == 1 })
    try author.send(model, to: attacker.id)
    #expect(try run(author, attacker) { attacker.has(model, from: author.id) })
    for forged in [
      Message.forwarded(.model, step: 7, vector(2), of: author.id),
      .forwarded(.model, step: 8, vector(1), of: author.id),
      .forwarded(.model, step: 7, vector(1), of: .server(2)),
    ] {
      try attacker.links.send(forged, attacker.witnessed.first, to: [behind.id])
    }
    #expect(try run(behind, attacker) { behind.dropped("worker-0", "signature") == 3 })
    #expect(behind.received.count == 1)
  }

  /// Honest servers may sign two checkpoints of one step. So checkpoints do not prove equivocation, and must not count
  /// as models.
  @Test func aCheckpointIsNotForwardedAsAModel() throws {
    let network = try TestNetwork(.ipc, hasKeys: true, isSigned: true)
    let behind = try network.node(.server(0))
    let attacker = try network.node(.server(1), isHonest: false)
    try attacker.send(.vector(.checkpoint, step: 7, vector(1)), to: behind.id)
    #expect(try run(behind, attacker) { behind.received.count == 1 })
    let keys = try #require(network.keys(of: attacker.id))
    let signer = KeySigner(keys, run: TestNetwork.digest)
    var own = Session(of: attacker.id, in: network.configuration, signingBy: signer, isHonest: false)
    let checkpoint = Message.forwarded(.checkpoint, step: 7, vector(1), of: attacker.id)
    let envelope = try #require(own.send(checkpoint, to: [behind.id]).first?.envelope)
    #expect(envelope.signed == behind.witnessed.first && envelope.signed != nil)
    let signature = try #require(envelope.signed?.signature)
    #expect(takes(checkpoint, signature, from: attacker.id, signer, in: network))
    #expect(
      !takes(.forwarded(.model, step: 7, vector(1), of: attacker.id), signature, from: attacker.id, signer, in: network)
    )
  }

  /// Whether server-0 accepts `message` with this `signature`.
  private func takes(
    _ message: Message, _ signature: [UInt8], from peer: NodeID, _ signer: KeySigner, in network: TestNetwork
  ) -> Bool {
    var session = Session(of: .server(0), in: network.configuration, signingBy: signer, isHonest: true)
    let envelope = Envelope(message, signature: signature, sentBy: peer, number: 1, generation: 0)
    if case .success = session.receive(envelope, from: peer) { return true }
    return false
  }

  /// Signatures are not valid in other runs of a topology.
  @Test func aSignatureIsOfOneRunAlone() throws {
    let network = try TestNetwork(.ipc, hasKeys: true, isSigned: true)
    let keys = try #require(network.keys(of: .server(1)))
    let here = KeySigner(keys, run: TestNetwork.digest)
    let elsewhere = KeySigner(keys, run: TestNetwork.otherDigest)
    let statement = Statement(by: .server(1), of: .vector(.model, step: 7), vector(1).hash)
    let signature = here.sign(statement).signature
    #expect(takes(model, signature, from: .server(1), here, in: network))
    #expect(!takes(model, signature, from: .server(1), elsewhere, in: network))
  }
}
