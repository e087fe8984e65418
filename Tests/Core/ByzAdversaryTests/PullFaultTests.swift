import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

@Suite struct BeforeGatherTests {
  private let allNodes = workers + [.server(0), .server(1)]

  /// With T = 4, steps 3 and 7 end with a gather.
  @Test(arguments: [(100, [:]), (0.5, ["scale": 0.5])] as [(Float, [String: Double])])
  func onlyModelsRightBeforeGathersAreWrong(scale: Float, parameters: [String: Double]) {
    for step in 0..<9 {
      let isWrong = step == 3 || step == 7
      let actions = [
        vector(step, [1, -2, 0.5], to: allNodes), vector(.gatherModel, step, [4, 0, 8], to: allNodes),
      ]
      let done = outcomes(of: actions, by: "before-gather", parameters).flatMap(\.self)
      let wrongActions = [
        vector(step, [-scale, 2 * scale, -0.5 * scale], to: allNodes),
        vector(.gatherModel, step, [-4 * scale, -0.0, -8 * scale], to: allNodes),
      ]
      #expect(deliveries(done) == deliveries(isWrong ? wrongActions : actions), "step \(step)")
      #expect(done.count == 2)
    }
  }

  /// A single server does not gather.
  @Test func withoutGathersItIsHonest() {
    let actions = (0..<9).map { vector($0, [1, 2, 3], to: workers) }
    let done = outcomes(of: actions, by: "before-gather", on: .server(0), in: synchronous(servers: (1, 0)))
    #expect(deliveries(done.flatMap(\.self)) == deliveries(actions))
  }

  @Test func actionsWithoutVectorsStayUnchanged() {
    // The fault is active at step 3.
    let actions = otherActions + [.send(.request(.model, step: 3), to: allNodes)]
    #expect(texts(outcomes(of: actions, by: "before-gather").flatMap(\.self)) == texts(actions))
  }
}

@Suite struct UnfairTests {
  @Test(arguments: [(100, [:]), (0.5, ["scale": 0.5])] as [(Float, [String: Double])])
  func workersOfOddIndexGetWrongModels(scale: Float, parameters: [String: Double]) {
    let receivers: [NodeID] = [.worker(0), .server(1), .worker(1), .worker(2), .server(0), .worker(3), .worker(4)]
    let fair: [NodeID] = [.worker(0), .server(1), .worker(2), .server(0), .worker(4)]
    let cheated: [NodeID] = [.worker(1), .worker(3)]
    let actions = [vector(6, [1, -2, 0.5], to: receivers)]
    let done = outcomes(of: actions, by: "unfair", parameters)
    #expect(
      texts(done[0])
        == texts([vector(6, [1, -2, 0.5], to: fair), vector(6, [-scale, 2 * scale, -0.5 * scale], to: cheated)]))
  }

  @Test func thereAreNoMessagesWithoutReceivers() {
    let actions = [[NodeID.worker(2), .server(1)], [.worker(3), .worker(1)]].map { vector(6, [1, 2, 3], to: $0) }
    let wrong = vector(6, [-2, -4, -6], to: [.worker(3), .worker(1)])
    let done = outcomes(of: actions, by: "unfair", ["scale": 2])
    #expect(texts(done.flatMap(\.self)) == texts([actions[0], wrong]))
  }

  /// Other servers, and other messages to workers.
  @Test func otherMessagesAreHonest() {
    let actions =
      otherActions + [
        vector(6, [1, 2, 3], to: [.server(1)]), vector(.gatherModel, 7, [1, 2, 3], to: [.server(0), .server(1)]),
        .send(.request(.momentum, step: 4), to: workers), .send(.done([]), to: workers),
      ]
    #expect(texts(outcomes(of: actions, by: "unfair").flatMap(\.self)) == texts(actions))
  }
}

@Suite struct DawdleTests {
  /// The delay of `action` in milliseconds.
  private func delay(
    of action: Action, share: Double?, on node: NodeID = .server(2), in configuration: ProtocolConfiguration
  ) -> Int? {
    let fault = FaultSpecification(name: "dawdle", parameters: share.map { ["share": $0] } ?? [:])
    var machine = FaultCatalogue.machine(
      Clockwork(id: node, script: [[action]]), playing: fault, in: configuration, seed: 1)
    let first = machine.handle(.timer(.ending))
    guard first.count == 1, case .schedule(let timer, let milliseconds) = first[0], case .fault = timer else {
      Issue.record("\(texts(first))")
      return nil
    }
    #expect(texts(machine.handle(.timer(timer))) == texts([action]))
    #expect(machine.handle(.timer(timer)).isEmpty)
    return milliseconds
  }

  private let answers: [Action] = [
    vector(0, [1, 2, 3], to: workers), vector(4, [1, 2, 3], to: workers),
    vector(.gatherModel, 5, [1, 2, 3], to: [.server(0), .server(1)]), .send(.request(.momentum, step: 5), to: workers),
    .send(.done([]), to: workers),
  ]

  /// The longest wait is Delta: for the models of steps 0 and 4, which a gather led to, and for all vectors to
  /// servers.
  @Test(arguments: [(nil, 450), (0.5, 250), (1, 500), (0, 0), (0.333, 166)] as [(Double?, Int)])
  func itIsLateByAShareOfDelta(share: Double?, milliseconds: Int) {
    for action in answers {
      #expect(delay(of: action, share: share, in: synchronous()) == milliseconds, "\(action)")
    }
    let momentum = vector(.momentum, 5, [1, 2, 3], to: [.server(0), .server(1), .server(2)])
    #expect(delay(of: momentum, share: share, on: .worker(4), in: synchronous()) == milliseconds)
  }

  /// A worker that pulls may wait for f_ps servers in turn and then for a quorum, half of Delta in total: 500 ms /
  /// (2 (f_ps + 1)) for each.
  @Test(
    arguments: [
      // 125 ms with f_ps = 1. Fractions are rounded down.
      (3, 1, nil, 112), (3, 1, 0.5, 62), (3, 1, 1, 125),
      // 250 ms with f_ps = 0, and 83.3 ms with f_ps = 2.
      (3, 0, 0.5, 125), (5, 2, 1, 83), (5, 2, 0.5, 41),
    ] as [(Int, Int, Double?, Int)])
  func theDelayOfPulledModelsIsShorter(servers: Int, byzantine: Int, share: Double?, milliseconds: Int) {
    let filtered = synchronous(servers: (servers, byzantine))
    for step in [1, 2, 3, 5, 6, 7, 9] {
      let model = vector(step, [1, 2, 3], to: [.worker(1)])
      #expect(delay(of: model, share: share, in: filtered) == milliseconds, "step \(step)")
    }
  }

  @Test func theDelayFollowsDelta() {
    #expect(delay(of: answers[1], share: 0.5, in: synchronous(delta: 80)) == 40)
    #expect(delay(of: vector(5, [1, 2, 3], to: workers), share: 0.5, in: synchronous(delta: 80)) == 10)
    #expect(delay(of: answers[1], share: 0.5, in: synchronous(delta: 0)) == 0)
  }

  @Test func inAnAsynchronousRunTheDelayFollowsTheStepDuration() {
    let script = [4, 5].map { step in
      [VectorKind.model, .momentum].map { Action.send(.vector($0, step: step, Vector([1, 2, 3])), to: workers) }
    }
    var machine = FaultCatalogue.machine(
      Clockwork(id: .server(2), script: script), playing: FaultSpecification(name: "dawdle"), in: configuration(),
      seed: 1)
    var delays: [Int] = []
    for time in [1_000, 1_800] {
      let actions = machine.handle(.timer(.ending), at: .milliseconds(time))
      for case .schedule(_, let milliseconds) in actions { delays.append(milliseconds) }
    }
    // It does not know the duration of the first step. The second takes 800 ms: workers wait 100 ms for the last
    // models, servers 200 ms for the last momentums.
    #expect(delays == [0, 0, 90, 180])
  }

  @Test func otherActionsAreNotDelayed() {
    let actions = otherActions.filter { if case .send = $0 { false } else { true } }
    #expect(texts(outcomes(of: actions, by: "dawdle").flatMap(\.self)) == texts(actions))
  }

  @Test func severalMessagesKeepTheirTimers() {
    let actions = [vector(5, [1, 2, 3], to: [.worker(0)]), vector(6, [4, 5, 6], to: [.worker(1)])]
    var machine = FaultCatalogue.machine(
      Clockwork(id: .server(2), script: actions.map { [$0] }), playing: FaultSpecification(name: "dawdle"),
      in: synchronous(), seed: 1)
    let timers = actions.flatMap { _ in machine.handle(.timer(.ending)) }.compactMap { action -> Timer? in
      if case .schedule(let timer, _) = action { timer } else { nil }
    }
    #expect(timers.count == 2)
    let late = timers.reversed().flatMap { machine.handle(.timer($0)) }
    #expect(texts(late) == texts(actions.reversed()))
  }
}

/// What other faults do with hashes and pulled models.
@Suite struct HashFaultTests {
  /// A tampered hash belongs to no model, or has another step.
  @Test func arbitraryHashes() {
    let done = outcomes(of: Array(repeating: hash(50, to: [.worker(1)]), count: 500), by: "arbitrary", ["share": 1])
    let hashes = done.map { deliveries($0).map(\.message) }.flatMap(\.self).compactMap {
      message -> (Int, Statement.Hash)? in
      if case .hash(_, let step, let hash) = message { (step, hash) } else { nil }
    }
    #expect(hashes.allSatisfy { $0.1 == trueHash || ($0.1 == falseHash && $0.0 == 50) })
    #expect(hashes.contains { $0.1 == falseHash } && hashes.contains { $0.0 != 50 && $0.1 == trueHash })
    #expect(done.contains { $0.isEmpty })
  }

  @Test func silentServersSendNoHash() {
    let actions = [hash(5, to: workers), vector(5, [1, 2, 3], to: workers), .send(.done([]), to: workers)]
    #expect(outcomes(of: actions, by: "silent").map(texts) == [[], [], texts([.send(.done([]), to: workers)])])
  }

  /// Worker j pulls the model of step t from server (j + t) mod 3. At steps 4, 8, ... it needs all models.
  @Test(arguments: [1, 2]) func aSilentWorkerRequestsTheNextModel(worker: Int) {
    func asked(after step: Int, sending receivers: [Int] = [0, 1, 2]) -> [String] {
      let momentum = vector(.momentum, step, [1, 2, 3], to: receivers.map(NodeID.server))
      return texts(outcomes(of: [momentum], by: "silent", on: .worker(worker)).flatMap(\.self))
    }
    func request(_ step: Int, _ indices: [Int]) -> [String] {
      texts([.send(.request(.model, step: step), to: indices.map(NodeID.server))])
    }
    for step in [0, 1, 4, 5, 6, 98] {
      #expect(asked(after: step) == request(step + 1, [(worker + step + 1) % 3]), "step \(step)")
    }
    #expect(asked(after: 3) == request(4, [0, 1, 2]))
    // All servers send the model after the last of 100 steps.
    #expect(asked(after: 99) == request(100, [0, 1, 2]))
    // A server that requests the momentum again sends a model only if it is its turn.
    let giver = (worker + 2) % 3
    #expect(asked(after: 1, sending: [giver]) == request(2, [giver]))
    #expect(asked(after: 1, sending: [(giver + 1) % 3]).isEmpty)
  }

  /// A worker that waits for honest momentums requests the next model in the same way.
  @Test func aWaitingAttackerRequestsTheNextModel() {
    let attackers: [NodeID: FaultSpecification] = [
      .server(2): FaultSpecification(name: "reversed"), .worker(4): FaultSpecification(name: "fall-of-empires"),
    ]
    let servers = (0..<3).map { NodeID.server($0) }
    for (step, indices) in [(1, [0]), (3, [0, 1, 2]), (4, [0]), (5, [1])] {
      var machine = FaultCatalogue.machine(
        Clockwork(id: .worker(4), script: [[vector(.momentum, step, [1, 2, 3], to: servers)]]),
        playing: FaultSpecification(name: "fall-of-empires"), in: synchronous(), seed: 1,
        faultPlan: FaultPlan(attackers, channel: .bus))
      // With this momentum, it knows the step, and waits for more.
      _ = machine.handle(.overheard(.vector(.momentum, step: step, Vector([1, 1, 1])), of: .worker(0)))
      let sendings = machine.handle(.timer(.ending)).filter { $0.transmission != nil }
      #expect(texts(sendings) == texts([.send(.request(.model, step: step + 1), to: indices.map(NodeID.server))]))
    }
  }
}
