import ByzNumerics
import Testing

@testable import ByzProtocol

/// One instance among servers of which the last f lie. All honest messages meet their deadlines, in a drawn order.
private struct DrawnInstance {
  private static let instance = InstanceID(.momentum, step: 0)
  private static let entries: [SlotEntry] =
    [.empty, .convicted] + [1, 2].map { .hash(Statement.Hash(SIMD4(repeating: $0))) }

  private let parameters: AgreementParameters
  private var generator: SeededGenerator
  private(set) var honest: [InputAgreement] = []
  private var inFlight: [(message: AgreementMessage, sender: Int, receiver: Int)] = []
  /// The two hash vectors between which the servers are divided. Slot 0 is that of an honest worker.
  private let hashVectors: [HashVector]

  init(_ parameters: AgreementParameters, seed: UInt64) {
    var generator = SeededGenerator(seed: seed, path: [])
    self.parameters = parameters
    hashVectors = generator.permutation(of: Self.entries.count).prefix(2).map { [Self.entries[2], Self.entries[$0]] }
    self.generator = generator
    for server in 0..<parameters.responsive {
      var agreement = InputAgreement(Self.instance, parameters, at: server)
      for (slot, entry) in drawHashes().enumerated() { agreement.hold(entry, in: slot) }
      honest.append(agreement)
    }
  }

  private mutating func drawHashes() -> HashVector { hashVectors[generator.index(below: 2)] }

  mutating func run() {
    for server in honest.indices { change(server) { $0.endGrace() } }
    for round in 0..<parameters.rounds {
      for liar in parameters.responsive..<parameters.servers {
        for receiver in honest.indices where generator.uniform() < 0.8 { lie(as: liar, to: receiver, upTo: round) }
      }
      deliverAll()
      for server in honest.indices { change(server) { $0.passDeadline(ofRound: round) } }
    }
    deliverAll()
  }

  private mutating func lie(as liar: Int, to receiver: Int, upTo round: Int) {
    var message = AgreementMessage(Self.instance)
    message.rounds = (0...round).map { earlier in (0..<parameters.relays(inRound: earlier)).map { _ in drawHashes() } }
    message.decision = drawHashes()
    inFlight.append((message, liar, receiver))
  }

  private mutating func deliverAll() {
    while !inFlight.isEmpty {
      let (message, sender, receiver) = inFlight.remove(at: generator.index(below: inFlight.count))
      change(receiver) { $0.receive(message, from: sender) }
    }
  }

  private mutating func change(_ server: Int, _ event: (inout InputAgreement) -> Void) {
    event(&honest[server])
    honest[server].advance(skipping: [])
    guard let message = honest[server].takePendingMessage() else { return }
    inFlight += honest.indices.filter { $0 != server }.map { (message, server, $0) }
  }

  var flaw: String? {
    guard let decision = honest[0].decision, honest.allSatisfy({ $0.decision == decision }) else {
      return "the decisions are \(honest.map(\.decision))"
    }
    if decision[0] != hashVectors[0][0] { return "the honest worker is left out" }
    return decision[1] == .empty || honest.contains { $0.hashes[1] == decision[1] }
      ? nil : "nobody has the decided vector"
  }
}

@Suite struct InputAgreementTests {
  private static func parameters(servers: Int, byzantine: Int) -> AgreementParameters {
    AgreementParameters(
      servers: servers, byzantine: byzantine, senders: 2, quorum: 1, maxFetched: 1, comparesMemory: false)
  }

  private static func firstFlaw(with parameters: AgreementParameters, draws: UInt64) -> String? {
    (0..<draws).lazy.compactMap { seed -> String? in
      var instance = DrawnInstance(parameters, seed: seed)
      instance.run()
      return instance.flaw.map { "seed \(seed): \($0)" }
    }.first
  }

  @Test(
    arguments: [(4, 1, 3000), (5, 1, 3000), (6, 1, 1000), (7, 2, 200), (8, 2, 150), (9, 2, 100)]
      as [(Int, Int, UInt64)])
  func honestServersDecideAlike(servers: Int, byzantine: Int, draws: UInt64) {
    #expect(Self.firstFlaw(with: Self.parameters(servers: servers, byzantine: byzantine), draws: draws) == nil)
  }

  @Test(
    arguments: [\AgreementParameters.Hooks.fastQuorum, \.inclusion, \.rounds]
      as [WritableKeyPath<AgreementParameters.Hooks, Int> & Sendable])
  func noThresholdCanBeLower(threshold: WritableKeyPath<AgreementParameters.Hooks, Int> & Sendable) {
    var parameters = Self.parameters(servers: 5, byzantine: 1)
    parameters.hooks[keyPath: threshold] = 1
    #expect(Self.firstFlaw(with: parameters, draws: 3000) != nil)
  }

  @Test(arguments: [(4, 1, 2, 4), (5, 1, 3, 4), (7, 2, 3, 7), (8, 2, 4, 7), (9, 2, 5, 7)])
  func thresholds(servers: Int, byzantine: Int, inclusion: Int, fastQuorum: Int) {
    let parameters = Self.parameters(servers: servers, byzantine: byzantine)
    #expect(parameters.inclusion == inclusion)
    #expect(parameters.fastQuorum == fastQuorum)
  }

  /// libzmq disconnects a peer whose frame is longer than the limit.
  @Test(arguments: ["4/1", "5/1", "8/2"]) func theLongestMessageFitsAndIsReadAgain(servers: String) throws {
    let settings = ["servers": servers, "workers": "4/1", "protocol": "agreed", "gather": "1", "steps": "200"]
    let configuration = try Transcript.configuration(settings, line: "")
    let instance = InstanceID(.gatherModel, step: 99)
    let parameters = try #require(configuration.agreementParameters(of: instance))
    let hash = Statement.Hash(SIMD4(1, 2, 3, 4))
    let hashes = HashVector(repeating: .hash(hash), count: parameters.slots)
    var message = AgreementMessage(instance)
    message.announced = hashes
    message.decision = hashes
    message.report = parameters.needsWitnesses ? hashes : nil
    message.memory = hash
    message.rounds = (0..<parameters.rounds).map { Array(repeating: hashes, count: parameters.relays(inRound: $0)) }
    message.requests = Array(repeating: AgreementMessage.Request(slot: 1, holder: 2), count: parameters.maxRequests)
    let bytes = message.bytes
    #expect(bytes.count == configuration.maxAgreementMessageBytes)
    #expect(bytes.count == message.byteCount)
    #expect(bytes.withUnsafeBytes { AgreementMessage($0, of: instance, in: configuration) } == message)
    #expect((bytes + [0]).withUnsafeBytes { AgreementMessage($0, of: instance, in: configuration) } == nil)
    #expect(bytes.dropLast().withUnsafeBytes { AgreementMessage($0, of: instance, in: configuration) } == nil)
  }

  private static func miss(_ steps: Range<Int>, in deadlines: inout VoteDeadlines) {
    for step in steps { deadlines.begin(InstanceID(.momentum, step: step), missing: [4], at: .zero) }
    for step in steps { _ = deadlines.passDeadline(of: InstanceID(.momentum, step: step)) }
  }

  @Test func aServerIsSkippedFromItsThirdMissUntilAVoteIsInTime() {
    var deadlines = VoteDeadlines(servers: 5, deltaMilliseconds: 100)
    Self.miss(0..<2, in: &deadlines)
    #expect(deadlines.skipped.isEmpty)
    Self.miss(2..<3, in: &deadlines)
    #expect(deadlines.skipped == [4])
    #expect(deadlines.noteVote(of: 4, in: InstanceID(.momentum, step: 2), at: .seconds(1)) == .seconds(1))
    #expect(deadlines.skipped == [4])
    deadlines.begin(InstanceID(.momentum, step: 3), missing: [4], at: .seconds(1))
    #expect(deadlines.noteVote(of: 4, in: InstanceID(.momentum, step: 3), at: .milliseconds(1100)) == nil)
    #expect(deadlines.skipped.isEmpty)
  }

  /// With quick steps, the deadlines of an outage pass when the server is long back.
  @Test func missesBeforeAVoteInTimeDoNotCount() {
    var deadlines = VoteDeadlines(servers: 5, deltaMilliseconds: 100)
    deadlines.begin(InstanceID(.momentum, step: 5), missing: [], at: .zero)
    Self.miss(0..<5, in: &deadlines)
    #expect(deadlines.skipped.isEmpty)
  }
}
