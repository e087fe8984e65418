import Testing

@testable import ByzProtocol

/// Runs `InputAgreement` with four servers and one slot against every choice of a Byzantine server, and checks the
/// three properties of `Tests/Integration/specification/agreement.pml`. All honest messages meet their deadlines.
///
/// Once an honest server has relayed, the attacker can change only its decision. So the search tries the attacker's
/// remaining messages at each server separately, and requires one decision from all these trials.
private struct AttackSearch {
  /// What determines the vote and the relay of one honest server.
  private struct Situation {
    let input: SlotEntry
    /// The attacker's vote, if it arrives before the server relays.
    let timelyVote: SlotEntry?
  }

  private static let instance = InstanceID(.momentum, step: 0)
  private static let honest = [0, 1, 2]
  private static let attacker = 3
  private static let hashes: [SlotEntry] = [
    .hash(Statement.Hash(SIMD4(repeating: 1))), .hash(Statement.Hash(SIMD4(repeating: 2))),
  ]
  private static let entries: [SlotEntry] = [SlotEntry.empty] + hashes

  private let parameters: AgreementParameters
  /// By the attacker's vote: all that it can send with this vote.
  private let attacks: [SlotEntry: [AgreementMessage]]

  init(hooks: AgreementParameters.Hooks = AgreementParameters.Hooks()) {
    var parameters = AgreementParameters(
      servers: 4, byzantine: 1, senders: 1, quorum: 1, maxFetched: 1, comparesMemory: false)
    parameters.hooks = hooks
    self.parameters = parameters
    attacks = Dictionary(uniqueKeysWithValues: Self.entries.map { ($0, Self.messages(voting: $0)) })
  }

  private static func message(voting vote: SlotEntry) -> AgreementMessage {
    let hashVector: HashVector = [vote]
    var message = AgreementMessage(instance)
    message.rounds = [[hashVector]]
    return message
  }

  /// The vote alone, with each decision, and with each table of relays. Nobody reads what a server relays of itself.
  private static func messages(voting vote: SlotEntry) -> [AgreementMessage] {
    let plain = message(voting: vote)
    var all = [plain]
    var claims: [HashVector?] = [nil]
    for entry in entries {
      var deciding = plain
      deciding.decision = [entry]
      all.append(deciding)
      claims.append([entry])
    }
    for first in claims {
      for second in claims {
        for third in claims {
          var relaying = plain
          relaying.rounds.append([first, second, third, nil])
          all.append(relaying)
        }
      }
    }
    return all
  }

  /// Describes the first violation of a property; nil if there is none.
  func firstFlaw() -> String? {
    var situations: [Situation] = []
    for input in Self.entries {
      situations.append(Situation(input: input, timelyVote: nil))
      for vote in Self.entries { situations.append(Situation(input: input, timelyVote: vote)) }
    }
    // The honest servers are interchangeable, so one order of their situations is enough.
    for first in situations.indices {
      for second in first..<situations.count {
        for third in second..<situations.count {
          let chosen = [situations[first], situations[second], situations[third]]
          if let found = flaw(in: chosen) { return "\(found), in \(chosen)" }
        }
      }
    }
    return nil
  }

  private func flaw(in situations: [Situation]) -> String? {
    let servers = serversAfterRelaying(in: situations)
    var decisions: [HashVector?] = []
    for server in Self.honest {
      for decision in possibleDecisions(of: server, among: servers, timelyVote: situations[server].timelyVote) {
        if !decisions.contains(decision) { decisions.append(decision) }
      }
    }
    guard decisions.count == 1, let decision = decisions[0] else { return "the decisions are \(decisions)" }
    let inputs = situations.map(\.input)
    if decision[0] != SlotEntry.empty { return inputs.contains(decision[0]) ? nil : "nobody has the decided vector" }
    let supportingVotes = parameters.servers - 2 * parameters.byzantine
    let isSupported = Self.hashes.contains { hash in inputs.count(where: { $0 == hash }) >= supportingVotes }
    return isSupported ? "a slot with support stays empty" : nil
  }

  private func serversAfterRelaying(in situations: [Situation]) -> [InputAgreement] {
    var servers: [InputAgreement] = []
    for server in Self.honest {
      var agreement = InputAgreement(Self.instance, parameters, at: server)
      agreement.hold(situations[server].input, in: 0)
      agreement.endGrace()
      // With more slots, the others could give the support.
      agreement.waiveSupport()
      agreement.advance(skipping: [])
      servers.append(agreement)
    }
    let votes = servers.map(\.message)
    for server in Self.honest {
      for sender in Self.honest where sender != server { servers[server].handle(votes[sender], from: sender) }
      if let vote = situations[server].timelyVote {
        servers[server].handle(Self.message(voting: vote), from: Self.attacker)
      }
      servers[server].passDeadline(ofRound: 0)
      servers[server].advance(skipping: [])
    }
    return servers
  }

  /// What `server` decides if the attacker is silent, or sends anything between the two honest relays. After both,
  /// the server has decided.
  private func possibleDecisions(of server: Int, among servers: [InputAgreement], timelyVote: SlotEntry?)
    -> [HashVector?]
  {
    let others = Self.honest.filter { $0 != server }
    // A server keeps the first vote that it gets.
    let votes: [SlotEntry] = timelyVote.map { [$0] } ?? Self.entries
    var decisions: [HashVector?] = []
    for (early, late) in [(others[0], others[1]), (others[1], others[0])] {
      let lateRelay = servers[late].message
      var waiting = servers[server]
      waiting.handle(servers[early].message, from: early)
      var undisturbed = waiting
      undisturbed.handle(lateRelay, from: late)
      let usual = undisturbed.decision
      decisions.append(usual)
      for vote in votes {
        for attack in attacks[vote, default: []] {
          var attacked = waiting
          attacked.handle(attack, from: Self.attacker)
          if attacked.decision == nil { attacked.handle(lateRelay, from: late) }
          if attacked.decision != usual { decisions.append(attacked.decision) }
        }
      }
    }
    return decisions
  }
}

extension InputAgreement {
  fileprivate mutating func handle(_ received: AgreementMessage, from sender: Int) {
    receive(received, from: sender)
    advance(skipping: [])
  }
}

@Suite struct ExhaustiveAgreementTests {
  @Test func noChoiceOfOneAttackerViolatesAProperty() {
    let flaw = AttackSearch().firstFlaw()
    #expect(flaw == nil)
  }

  @Test func theSearchFindsALowerFastQuorum() {
    var hooks = AgreementParameters.Hooks()
    hooks.fastQuorum = 1
    let flaw = AttackSearch(hooks: hooks).firstFlaw()
    #expect(flaw != nil)
  }

  @Test func theSearchFindsALowerInclusion() {
    var hooks = AgreementParameters.Hooks()
    hooks.inclusion = 1
    let flaw = AttackSearch(hooks: hooks).firstFlaw()
    #expect(flaw != nil)
  }
}
