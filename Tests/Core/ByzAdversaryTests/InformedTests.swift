import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

/// Faulty workers that use honest momentums. The run has 7 workers, of which 5 and 6 collude.
@Suite struct InformedTests {
  private static let attackers: [NodeID: FaultSpecification] = [
    .server(0): FaultSpecification(name: "reversed"), .worker(5): FaultSpecification(name: "fall-of-empires"),
    .worker(6): FaultSpecification(name: "fall-of-empires"),
  ]

  /// In step t its honest machine computes a gradient and sends the momentum (t, t, t).
  private struct Attacker {
    var machine: any Machine

    init(
      _ name: String = "fall-of-empires", _ parameters: [String: Double] = ["epsilon": 1],
      channel: FaultPlan.Channel = .bus, node: NodeID = .worker(6), steps: Int = 20, statistics: Int = 0
    ) {
      let script = (0..<steps).flatMap { step -> [[Action]] in
        [
          [.computeGradient(step: step, draw: 0, at: Vector([0, 0, 0]))],
          [.send(.vector(.momentum, step: step, Vector(repeating: Float(step), count: 3)), to: [.server(0)])],
        ]
      }
      machine = FaultCatalogue.machine(
        Puppet(id: node, script: script), playing: FaultSpecification(name: name, parameters: parameters),
        in: configuration(
          servers: (5, 1), momentum: Momentum(coefficient: 0, form: .classical), statistics: statistics),
        seed: 1, faultPlan: FaultPlan(InformedTests.attackers, channel: channel))
    }

    /// The honest machine's next turn.
    mutating func turn() -> [Action] { machine.handle(.timer(.ending)) }

    mutating func receive(_ value: Float, of worker: Int, step: Int) -> [Action] {
      machine.handle(
        .overheard(.vector(.momentum, step: step, Vector(repeating: value, count: 3)), of: .worker(worker)))
    }
  }

  private let servers = (0..<5).map { NodeID.server($0) }

  private func values(_ actions: [Action]) -> [Float] { sent(actions).map { $0.vector[0] } }

  private func knowledge(_ actions: [Action]) -> [String] {
    actions.compactMap {
      guard case .report(.forged(let step, let samples, let areOverheard)) = $0 else { return nil }
      return "\(step): \(samples) \(areOverheard ? "overheard" : "estimated")"
    }
  }

  @Test func neededMomentumsCompleteAQuorum() {
    let quorums = Quorums(servers: (5, 1), workers: (7, 2))
    func enough(_ faults: [NodeID: FaultSpecification], _ channel: FaultPlan.Channel) -> Int? {
      FaultPlan(faults, channel: channel).neededMomentums(in: quorums)
    }
    #expect(enough(Self.attackers, .bus) == 3 && enough(Self.attackers, .omniscience) == 5)
    #expect(enough(Self.attackers, .none) == nil)
    // A slow node does not collude, and is not waited for.
    var slow = Self.attackers
    slow[.worker(5)] = FaultSpecification(name: "slow")
    #expect(enough(slow, .bus) == 4)
    let all = Dictionary(uniqueKeysWithValues: (0..<7).map { (NodeID.worker($0), FaultSpecification(name: "zero")) })
    #expect(enough(all, .bus) == nil)
    // Five accomplices have a quorum without honest nodes.
    let many = all.filter { $0.key.index > 1 }
    #expect(enough(many, .bus) == 1)
  }

  @Test func waitsForEnoughMomentumsAndKeepsUp() {
    var attacker = Attacker()
    // Only its own gradient.
    #expect(attacker.turn().count == 1)
    let waiting = attacker.turn()
    #expect(
      texts(waiting)
        == texts([
          .schedule(.fault(0), afterMilliseconds: 25), .send(.request(.model, step: 1), to: servers),
        ]))
    #expect(attacker.receive(1, of: 0, step: 0).isEmpty)
    // A repetition does not count, nor does a momentum of another step.
    #expect(attacker.receive(9, of: 0, step: 0).isEmpty && attacker.receive(9, of: 1, step: 1).isEmpty)
    #expect(attacker.receive(2, of: 3, step: 0).isEmpty)
    let forged = attacker.receive(6, of: 1, step: 0)
    #expect(values(forged) == [-3] && sent(forged)[0].step == 0 && sent(forged)[0].receivers == servers)
    #expect(knowledge(forged) == ["0: 3 overheard"])
    // Later momentums change nothing, and neither does the timeout.
    #expect(attacker.receive(100, of: 2, step: 0).isEmpty && attacker.machine.handle(.timer(.fault(0))).isEmpty)
  }

  @Test func itDoesNotNeedItsOwnGradient() {
    var attacker = Attacker()
    let reported = [(4, 1), (2, 2), (0, 6), (1, 100), (3, 100)].map { attacker.receive(Float($0.1), of: $0.0, step: 0) }
    // It uses the first momentums.
    #expect(reported.map(values) == [[], [], [-3], [], []] && knowledge(reported[2]) == ["0: 3 overheard"])
    _ = attacker.turn()
    // When its machine gets there, it has already sent, and continues.
    #expect(texts(attacker.turn()) == texts([.send(.request(.model, step: 1), to: servers)]))
    #expect(attacker.machine.handle(.timer(.fault(0))).isEmpty)
    // It sends for the newest step, and then for no earlier one.
    for worker in 0..<3 { _ = attacker.receive(2, of: worker, step: 9) }
    for worker in 0..<3 { #expect(attacker.receive(3, of: worker, step: 8).isEmpty) }
    _ = attacker.turn()
    #expect(texts(attacker.turn()) == texts([.send(.request(.model, step: 2), to: servers)]))
  }

  @Test func itNeverSendsItsTrueMomentumOfASkippedStep() {
    // Its machine sends step 1. Then a server requests step 0, and step 1 again.
    var machine = FaultCatalogue.machine(
      Puppet(
        id: .worker(6),
        script: [1, 0, 1].map { [.send(.vector(.momentum, step: $0, Vector([7, 7, 7])), to: [.server(0)])] }),
      playing: FaultSpecification(name: "fall-of-empires"), in: configuration(servers: (5, 1)), seed: 1,
      faultPlan: FaultPlan(Self.attackers, channel: .bus))
    _ = machine.handle(.overheard(.vector(.momentum, step: 0, Vector([1, 1, 1])), of: .worker(1)))
    let turns = (0..<3).map { _ in machine.handle(.timer(.ending)) }
    #expect(turns.map(\.count) == [2, 0, 0] && sent(turns[0]).isEmpty)
  }

  @Test func afterTheTimeoutItSendsWhatItCan() {
    var attacker = Attacker()
    for _ in 0..<2 { _ = attacker.turn() }
    _ = attacker.receive(4, of: 2, step: 0)
    let forged = attacker.machine.handle(.timer(.fault(0)))
    #expect(values(forged) == [-4] && knowledge(forged) == ["0: 1 overheard"])
    for _ in 0..<2 { _ = attacker.turn() }
    let alone = attacker.machine.handle(.timer(.fault(1)))
    // Its own momentum of step 1 is 1.
    #expect(values(alone) == [-1] && knowledge(alone) == ["1: 1 estimated"])
  }

  @Test func estimatesIfNoMomentumsArriveForSomeSteps() {
    var attacker = Attacker("fall-of-empires", ["epsilon": 1, "batches": 3])
    _ = attacker.turn()
    for worker in 0..<2 { _ = attacker.receive(1, of: worker, step: 0) }
    #expect(values(attacker.receive(1, of: 2, step: 0)) == [-1])
    _ = attacker.turn()
    // R = 3.
    for step in 1...3 {
      #expect(attacker.turn().count == 1, "step \(step)")
      #expect(sent(attacker.turn()).isEmpty)
    }
    let asked = attacker.turn().compactMap { action -> Int? in
      guard case .computeGradient(4, let draw, nil, _, _) = action else { return nil }
      return draw
    }
    #expect(asked == [1, 2, 0])
    for (draw, value) in [(1, 2), (2, 3)] as [(Int, Float)] {
      _ = attacker.machine.handle(.gradient(step: 4, draw: draw, Vector([value, value, value]), loss: 0))
    }
    let forged = attacker.turn()
    // Its own momentum is 4.
    #expect(values(forged) == [-3] && knowledge(forged) == ["4: 3 estimated"])
    // When momentums arrive again, it uses them.
    for worker in 0..<2 { _ = attacker.receive(8, of: worker, step: 5) }
    #expect(attacker.turn().count == 1 && sent(attacker.turn()).isEmpty)
    #expect(values(attacker.receive(8, of: 2, step: 5)) == [-8])
  }

  /// In the simulator momentums always arrive.
  @Test func inTheSimulatorAttackersNeedNoGradients() {
    var attacker = Attacker(channel: .omniscience)
    #expect(texts(attacker.turn()) == texts([.schedule(.fault(0), afterMilliseconds: 1)]))
    // The honest machine receives zeros as its gradient.
    let waiting = attacker.machine.handle(.timer(.fault(0)))
    #expect(
      sent(waiting).isEmpty
        && texts(waiting)
          == texts([
            .schedule(.fault(0), afterMilliseconds: 25), .send(.request(.model, step: 1), to: servers),
          ])
    )
    #expect(texts(attacker.machine.handle(.timer(.fault(0)))) == texts([.schedule(.fault(0), afterMilliseconds: 25)]))
    _ = attacker.receive(4, of: 2, step: 0)
    #expect(values(attacker.machine.handle(.timer(.fault(0)))) == [-4])
    // A worker that becomes honest later needs its gradients.
    var reformed = Attacker("fall-of-empires", ["until": 5], channel: .omniscience)
    #expect(texts(reformed.turn()) == texts([.computeGradient(step: 0, draw: 0, at: Vector([0, 0, 0]))]))
  }

  @Test func accomplicesShareForgeries() {
    let faultPlan = FaultPlan(Self.attackers, channel: .bus)
    func attacker(_ index: Int, _ epsilon: Double) -> any Machine {
      FaultCatalogue.machine(
        Puppet(id: .worker(index), script: []),
        playing: FaultSpecification(name: "fall-of-empires", parameters: ["epsilon": epsilon]),
        in: configuration(servers: (5, 1)), seed: 1, faultPlan: faultPlan)
    }
    let momentums = (1...3).map { Vector(repeating: Float($0), count: 3) }
    func forgery(by attacker: any Machine, of momentums: [Vector]) -> Vector? {
      var attacker = attacker
      return momentums.enumerated().flatMap { index, momentum in
        attacker.handle(.overheard(.vector(.momentum, step: 0, momentum), of: .worker(index)))
      }.compactMap { action in
        if case .send(.vector(_, _, let vector), _) = action { vector } else { nil }
      }.first
    }
    let first = forgery(by: attacker(5, 1), of: momentums)
    #expect(first == Vector([-2, -2, -2]) && forgery(by: attacker(6, 1), of: momentums) === first)
    // Other faults and momentums give other forgeries.
    #expect(forgery(by: attacker(6, 2), of: momentums) == Vector([-4, -4, -4]))
    #expect(forgery(by: attacker(6, 1), of: momentums.map { $0.scaled(by: 2) }) == Vector([-4, -4, -4]))
  }

  @Test func withoutAChannelItEstimates() {
    var attacker = Attacker(channel: .none)
    #expect(attacker.turn().count == 5)
    #expect(knowledge(attacker.turn()) == ["0: 1 estimated"])
  }

  @Test func knownLimitsTheMomentumsToWaitFor() {
    for (known, needed) in [(1, 1), (4, 4), (9, 5)] {
      var attacker = Attacker("fall-of-empires", ["known": Double(known)])
      for _ in 0..<2 { _ = attacker.turn() }
      let forged = (0..<5).map { !sent(attacker.receive(1, of: $0, step: 0)).isEmpty }
      #expect(forged.firstIndex(of: true) == needed - 1)
    }
  }

  @Test func itSendsNothingForEarlierSteps() {
    var attacker = Attacker()
    for _ in 0..<2 { _ = attacker.turn() }
    // It waits for more momentums of step 0, while the others are at step 1.
    #expect(attacker.receive(4, of: 2, step: 0).isEmpty)
    let forged = (0..<5).map { attacker.receive(2, of: $0, step: 1) }
    #expect(forged.map(values) == [[], [], [-2], [], []])
    #expect(attacker.machine.handle(.timer(.fault(0))).isEmpty)
    #expect(attacker.receive(2, of: 4, step: 1).isEmpty && attacker.receive(4, of: 3, step: 0).isEmpty)
  }

  @Test(
    arguments: [
      // epsilon is 0.1. (1, 1, 1) is the shortest of (3, 3, 3), (1, 1, 1) and (2, 2, 2).
      ("fall-of-empires", -0.2), ("anti-cge", -1), ("little-is-enough", 2 - 0.253_347),
    ] as [(String, Float)])
  func catalogueAttacksSendTheirFormula(name: String, value: Float) {
    var attacker = Attacker(name, [:])
    for _ in 0..<2 { _ = attacker.turn() }
    let forged = [3, 1, 2].enumerated().map { attacker.receive($1, of: $0, step: 0) }
    #expect(forged[0].isEmpty && forged[1].isEmpty)
    let vector = sent(forged[2]).first?.vector ?? Vector([])
    #expect(vector.count == 3 && vector.elements.allSatisfy { abs($0 - value) < 1e-5 }, "\(vector)")
  }

  /// Running means are the last elements. The aggregation rule ignores them.
  @Test func runningMeansAreCopied() {
    var attacker = Attacker("fall-of-empires", ["epsilon": 1], statistics: 1)
    for _ in 0..<2 { _ = attacker.turn() }
    let forged = [3, 1, 2].enumerated().map { attacker.receive($1, of: $0, step: 0) }
    #expect(sent(forged[2]).first?.vector == Vector([-2, -2, 3]))
  }

  @Test func mimicSendsWhatOneHonestWorkerSends() {
    var attacker = Attacker("mimic", [:])
    #expect(attacker.turn().count == 1)
    _ = attacker.turn()
    #expect(attacker.receive(9, of: 1, step: 0).isEmpty && attacker.receive(9, of: 2, step: 0).isEmpty)
    let forged = attacker.receive(5, of: 0, step: 0)
    #expect(values(forged) == [5] && knowledge(forged) == ["0: 1 overheard"])
    for _ in 0..<2 { _ = attacker.turn() }
    _ = attacker.receive(9, of: 1, step: 1)
    #expect(values(attacker.machine.handle(.timer(.fault(1)))) == [1])
    var alone = Attacker("mimic", [:], channel: .none)
    #expect(alone.turn().count == 1)
    #expect(values(alone.turn()) == [0])
  }

  @Test func invalidMomentumsAreIgnored() {
    var attacker = Attacker()
    for _ in 0..<2 { _ = attacker.turn() }
    let nonsense = [Vector([1]), Vector([1, .nan, 1]), Vector([1, .infinity, 1])]
    for (index, vector) in nonsense.enumerated() {
      #expect(attacker.machine.handle(.overheard(.vector(.momentum, step: 0, vector), of: .worker(index))).isEmpty)
    }
    #expect(attacker.machine.handle(.overheard(.done([]), of: .worker(4))).isEmpty)
    #expect(knowledge(attacker.machine.handle(.timer(.fault(0)))) == ["0: 1 estimated"])
  }

  @Test func faultyServersForwardHonestMomentums() {
    func forwarded(
      _ name: String = "reversed", on node: NodeID = .server(0), by sender: NodeID,
      attackers: [NodeID: FaultSpecification],
      channel: FaultPlan.Channel = .bus
    ) -> [Action] {
      var machine = FaultCatalogue.machine(
        Puppet(id: node, script: []), playing: FaultSpecification(name: name), in: configuration(), seed: 1,
        faultPlan: FaultPlan(attackers, channel: channel))
      return machine.handle(.received(.vector(.momentum, step: 3, Vector([1, 2, 3])), from: sender))
    }
    let expected = texts([.leak(.vector(.momentum, step: 3, Vector([1, 2, 3])), of: .worker(2))])
    #expect(texts(forwarded(by: .worker(2), attackers: Self.attackers)) == expected)
    #expect(
      texts(forwarded("silent", by: .worker(2), attackers: [.server(0): FaultSpecification(name: "silent")])) == [])
    // Faulty workers' momentums are not forwarded. Nothing is forwarded if no worker uses it, or without a bus.
    #expect(forwarded(by: .worker(5), attackers: Self.attackers).isEmpty)
    let uninformed = Self.attackers.mapValues { _ in FaultSpecification(name: "reversed") }
    #expect(forwarded(by: .worker(2), attackers: uninformed).isEmpty)
    for channel in [FaultPlan.Channel.none, .omniscience] {
      #expect(forwarded(by: .worker(2), attackers: Self.attackers, channel: channel).isEmpty)
    }
    // A slow server does not collude.
    var slow = Self.attackers
    slow[.server(0)] = FaultSpecification(name: "slow")
    #expect(forwarded("slow", by: .worker(2), attackers: slow).isEmpty)
    // Only momentums are forwarded.
    var machine = FaultCatalogue.machine(
      Puppet(id: .server(0), script: []), playing: FaultSpecification(name: "reversed"), in: configuration(), seed: 1,
      faultPlan: FaultPlan(Self.attackers, channel: .bus))
    #expect(machine.handle(.received(.vector(.gatherModel, step: 9, Vector([1])), from: .server(1))).isEmpty)
  }
}
