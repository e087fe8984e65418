import ByzNumerics
import Testing

@testable import ByzProtocol

/// One instance among servers of which the last f lie. All honest messages meet their deadlines, in a drawn order.
private struct DrawnInstance {
  private static let instance = InputInstance(.momentum, step: 0)
  private static let entries: [InputEntry] =
    [.empty, .convicted] + [1, 2].map { .hash(Statement.Hash(SIMD4(repeating: $0))) }

  private let shape: InputShape
  private var generator: SeededGenerator
  private(set) var honest: [InputAgreement] = []
  private var inFlight: [(ballot: InputBallot, sender: Int, receiver: Int)] = []
  /// The two views between which the servers are divided. Slot 0 is that of an honest worker.
  private let views: [InputView]

  init(_ shape: InputShape, seed: UInt64) {
    var generator = SeededGenerator(seed: seed, path: [])
    self.shape = shape
    views = generator.permutation(of: Self.entries.count).prefix(2).map { [Self.entries[2], Self.entries[$0]] }
    self.generator = generator
    for server in 0..<shape.responsive {
      var agreement = InputAgreement(Self.instance, shape, at: server)
      for (slot, entry) in drawView().enumerated() { agreement.hold(entry, in: slot) }
      honest.append(agreement)
    }
  }

  private mutating func drawView() -> InputView { views[generator.index(below: 2)] }

  mutating func run() {
    for server in honest.indices { change(server) { $0.endGrace() } }
    for round in 0..<shape.rounds {
      for liar in shape.responsive..<shape.servers {
        for receiver in honest.indices where generator.uniform() < 0.8 { lie(as: liar, to: receiver, upTo: round) }
      }
      deliverAll()
      for server in honest.indices { change(server) { $0.passDeadline(ofRound: round) } }
    }
    deliverAll()
  }

  private mutating func lie(as liar: Int, to receiver: Int, upTo round: Int) {
    var ballot = InputBallot(Self.instance)
    ballot.rounds = (0...round).map { earlier in (0..<shape.relays(inRound: earlier)).map { _ in drawView() } }
    ballot.decision = drawView()
    inFlight.append((ballot, liar, receiver))
  }

  private mutating func deliverAll() {
    while !inFlight.isEmpty {
      let (ballot, sender, receiver) = inFlight.remove(at: generator.index(below: inFlight.count))
      change(receiver) { $0.receive(ballot, from: sender) }
    }
  }

  private mutating func change(_ server: Int, _ event: (inout InputAgreement) -> Void) {
    event(&honest[server])
    honest[server].advance(skipping: [])
    guard let ballot = honest[server].takeNews() else { return }
    inFlight += honest.indices.filter { $0 != server }.map { (ballot, server, $0) }
  }

  var flaw: String? {
    guard let decision = honest[0].decision, honest.allSatisfy({ $0.decision == decision }) else {
      return "the decisions are \(honest.map(\.decision))"
    }
    if decision[0] != views[0][0] { return "the honest worker is left out" }
    return decision[1] == .empty || honest.contains { $0.view[1] == decision[1] }
      ? nil : "nobody has the decided vector"
  }
}

@Suite struct InputAgreementTests {
  private static func shape(servers: Int, byzantine: Int) -> InputShape {
    InputShape(servers: servers, byzantine: byzantine, senders: 2, quorum: 1)
  }

  private static func firstFlaw(with shape: InputShape, draws: UInt64) -> String? {
    (0..<draws).lazy.compactMap { seed -> String? in
      var instance = DrawnInstance(shape, seed: seed)
      instance.run()
      return instance.flaw.map { "seed \(seed): \($0)" }
    }.first
  }

  @Test(arguments: [(5, 1, 3000), (6, 1, 1000), (8, 2, 150), (9, 2, 100)] as [(Int, Int, UInt64)])
  func honestServersDecideAlike(servers: Int, byzantine: Int, draws: UInt64) {
    #expect(Self.firstFlaw(with: Self.shape(servers: servers, byzantine: byzantine), draws: draws) == nil)
  }

  @Test(arguments: [\InputShape.fastQuorum, \.inclusion, \.rounds] as [WritableKeyPath<InputShape, Int> & Sendable])
  func noThresholdCanBeLower(threshold: WritableKeyPath<InputShape, Int> & Sendable) {
    var shape = Self.shape(servers: 5, byzantine: 1)
    shape[keyPath: threshold] -= 1
    #expect(Self.firstFlaw(with: shape, draws: 3000) != nil)
  }

  @Test(arguments: [(5, 1, 3, 4), (8, 2, 4, 7), (9, 2, 5, 7)])
  func thresholds(servers: Int, byzantine: Int, inclusion: Int, fastQuorum: Int) {
    let shape = Self.shape(servers: servers, byzantine: byzantine)
    #expect(shape.inclusion == inclusion)
    #expect(shape.fastQuorum == fastQuorum)
  }

  /// libzmq disconnects a peer whose frame is longer than the limit.
  @Test(arguments: ["5/1", "8/2"]) func theLongestBallotFitsAndIsReadAgain(servers: String) throws {
    let settings = ["servers": servers, "workers": "4/1", "agreement": "yes", "gather": "1", "steps": "200"]
    let configuration = try Transcript.configuration(settings, line: "")
    let instance = InputInstance(.gatherModel, step: 99)
    let shape = try #require(configuration.shape(of: instance))
    let hash = Statement.Hash(SIMD4(1, 2, 3, 4))
    let view = InputView(repeating: .hash(hash), count: shape.slots)
    var ballot = InputBallot(instance)
    ballot.announced = view
    ballot.decision = view
    ballot.memory = hash
    ballot.rounds = (0..<shape.rounds).map { Array(repeating: view, count: shape.relays(inRound: $0)) }
    ballot.requests = Array(repeating: InputBallot.Request(slot: 1, holder: 2), count: shape.maxRequests)
    let bytes = ballot.bytes
    #expect(bytes.count == configuration.maxBallotBytes)
    #expect(bytes.count == ballot.byteCount)
    #expect(bytes.withUnsafeBytes { InputBallot($0, of: instance, in: configuration) } == ballot)
    #expect((bytes + [0]).withUnsafeBytes { InputBallot($0, of: instance, in: configuration) } == nil)
    #expect(bytes.dropLast().withUnsafeBytes { InputBallot($0, of: instance, in: configuration) } == nil)
  }

  private static func miss(_ steps: Range<Int>, in deadlines: inout VoteDeadlines) {
    for step in steps { deadlines.begin(InputInstance(.momentum, step: step), missing: [4], at: .zero) }
    for step in steps { _ = deadlines.passDeadline(of: InputInstance(.momentum, step: step)) }
  }

  @Test func aServerIsSkippedFromItsThirdMissUntilAVoteIsInTime() {
    var deadlines = VoteDeadlines(servers: 5, deltaMilliseconds: 100)
    Self.miss(0..<2, in: &deadlines)
    #expect(deadlines.skipped.isEmpty)
    Self.miss(2..<3, in: &deadlines)
    #expect(deadlines.skipped == [4])
    #expect(deadlines.noteVote(of: 4, in: InputInstance(.momentum, step: 2), at: .seconds(1)) == .seconds(1))
    #expect(deadlines.skipped == [4])
    deadlines.begin(InputInstance(.momentum, step: 3), missing: [4], at: .seconds(1))
    #expect(deadlines.noteVote(of: 4, in: InputInstance(.momentum, step: 3), at: .milliseconds(1100)) == nil)
    #expect(deadlines.skipped.isEmpty)
  }

  /// With quick steps, the deadlines of an outage pass when the server is long back.
  @Test func missesBeforeAVoteInTimeDoNotCount() {
    var deadlines = VoteDeadlines(servers: 5, deltaMilliseconds: 100)
    deadlines.begin(InputInstance(.momentum, step: 5), missing: [], at: .zero)
    Self.miss(0..<5, in: &deadlines)
    #expect(deadlines.skipped.isEmpty)
  }
}
