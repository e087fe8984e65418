import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// The parts for resuming and signing notice when their owner uses them wrongly. Transcripts and the simulator check
/// that they notice nothing otherwise.
@Suite struct InvariantTests {
  private let configuration = ProtocolConfiguration(
    quorums: Quorums(servers: (5, 1), workers: (4, 1)),
    training: TrainingParameters(steps: 30, gatherEvery: 5, learningRate: LearningRate(initial: 1), momentum: nil),
    settings: ProtocolSettings(kind: .agreed), rule: Average(), dimension: 1)

  @Test func aServerMustHaveWhatItClaims() {
    var resumption = Resumption(of: .server(0), from: [], in: configuration)
    resumption.add(Checkpoint(step: 10, model: Vector([1])))
    #expect(resumption.checkInvariants() == nil)
    resumption.add(Checkpoint(step: 20))
    #expect(resumption.checkInvariants() == "claims a checkpoint of step 20, and has none")
  }

  @Test(arguments: [Role.server, .worker]) func aNodeMustFollowAnHonestServer(role: Role) {
    var agreement = GenerationAgreement(of: role, from: GenerationRecord(), in: configuration)
    let vote = GenerationVote(GenerationRecord(entered: 3))
    agreement.note(vote, from: .server(1), at: .zero)
    #expect(agreement.checkInvariants() == nil)
    agreement.note(vote, from: .server(2), at: .zero)
    #expect(agreement.checkInvariants() == "stays at generation 0, although an honest server is further")
    agreement.update(isComplaining: false, at: .zero)
    #expect(agreement.checkInvariants() == nil)
  }

  @Test func onlyPartnersCanSayThatANodeIsNew() {
    let signing = Signing(by: StubSigner(), reserved: nil, incarnation: Statement.Hash(1))
    var signingGuard = SigningGuard(of: .worker(0), configuration, signing)
    _ = signingGuard.confirm(signingGuard.incarnation, by: .server(0), at: .zero)
    #expect(signingGuard.checkInvariants() == nil)
    _ = signingGuard.confirm(signingGuard.incarnation, by: .worker(1), at: .zero)
    #expect(signingGuard.checkInvariants() == "has a reply of worker-1, which is not a partner")
  }
}
