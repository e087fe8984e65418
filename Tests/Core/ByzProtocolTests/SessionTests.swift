import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

/// Which messages a node's links accept, and for whom they count.
@Suite struct SessionTests {
  private let model = Message.vector(.model, step: 0, Vector([1]))
  private let forwarded = Message.forwarded(.model, step: 0, Vector([1]), of: .server(2))

  private func session(of node: NodeID, isSigned: Bool) -> Session {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)),
      training: TrainingParameters(steps: 10, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(kind: isSigned ? .agreed : .paper, retainedSteps: 3), rule: CoordinatewiseMedian(),
      dimension: 1)
    return Session(of: node, in: configuration, signingBy: isSigned ? StubSigner() : nil, isHonest: true)
  }

  private func error(of envelope: Envelope, at node: NodeID, isSigned: Bool) -> Session.ReceiveError? {
    var session = session(of: node, isSigned: isSigned)
    return if case .failure(let error) = session.receive(envelope, from: .server(1)) { error } else { nil }
  }

  @Test func aMessageCountsOnlyForTheOwnerOfItsLink() {
    #expect(Session.sender(of: model, claiming: .server(1), over: .server(1)) == .server(1))
    #expect(Session.sender(of: model, claiming: .server(2), over: .server(1)) == nil)
    #expect(Session.sender(of: nil, claiming: .server(2), over: .server(1)) == nil)
    #expect(Session.sender(of: forwarded, claiming: .server(2), over: .server(1)) == .server(1))
  }

  @Test func aVectorHasAGenuineSignatureExactlyIfTheRunIsSigned() {
    let genuine = SignedStatement(by: .server(1), of: .vector(.model, step: 0), 1)
    let forged = SignedStatement(by: .server(1), of: .vector(.model, step: 0), 1, isGenuine: false)
    func errors(isSigned: Bool) -> [Session.ReceiveError?] {
      [genuine, forged, nil].map { error(of: Envelope(model, $0), at: .worker(0), isSigned: isSigned) }
    }
    #expect(errors(isSigned: true) == [nil, .signature, .signature])
    #expect(errors(isSigned: false) == [.signature, .signature, nil])
  }

  @Test func onlyServersAcceptForwardedModels() {
    let envelope = Envelope(forwarded, SignedStatement(by: .server(2), of: .vector(.model, step: 0), 1))
    #expect(error(of: envelope, at: .server(0), isSigned: true) == nil)
    #expect(error(of: envelope, at: .worker(0), isSigned: true) == .unexpected)
  }

  /// A forwarded vector of an earlier generation counts as a checkpoint, which a model for a gather is not.
  @Test(arguments: [(VectorKind.model, true), (.checkpoint, true), (.gatherModel, false)])
  func onlyModelsOfAStepOutliveTheirGeneration(kind: VectorKind, isAccepted: Bool) {
    var session = session(of: .server(0), isSigned: true)
    session.enter(generation: 1)
    let message = Message.forwarded(kind, step: 0, Vector([1]), of: .server(2))
    let envelope = Envelope(message, SignedStatement(by: .server(2), of: .vector(kind, step: 0), 1))
    #expect(((try? session.receive(envelope, from: .server(1)).get()) != nil) == isAccepted)
  }

  @Test func aServerDoesNotReuseTheOldSignatureOfAModelThatItForwards() {
    var session = session(of: .server(2), isSigned: true)
    session.enter(generation: 1)
    let old = SignedStatement(by: .server(2), of: .vector(.model, step: 0), 7)
    #expect(session.send(forwarded, old, to: [.server(0)]).map(\.envelope.signed) == [old])
    #expect(session.send(model, to: [.worker(0)]).map(\.envelope.signed?.statement.generation) == [1])
  }

  @Test func aForwardedModelKeepsItsAuthorsSignature() {
    var session = session(of: .worker(0), isSigned: true)
    let signed = SignedStatement(by: .server(2), of: .vector(.model, step: 0), 7)
    #expect(session.send(forwarded, signed, to: [.server(0)]).map(\.envelope.signed) == [signed])
  }
}
