import ByzAdversary
import ByzNumerics
import ByzProtocol
import Testing

@Suite struct DriftTests {
  /// A multiple of (3, 4, 0), whose norm is 5.
  private static func gradient(_ multiple: Float) -> Vector { Vector([3 * multiple, 4 * multiple, 0]) }

  /// The true model of `step`. The difference to the previous model is (3, 0, 4), whose norm is 5.
  private static func model(_ step: Int) -> Vector { Vector([Float(-3 * step), 1, Float(-4 * step)]) }

  private static func updated(_ step: Int) -> Action {
    .report(.updated(step: step, parameters: model(step), contributors: [], selected: []))
  }

  private static let momentums: [Momentum?] = [
    nil, Momentum(coefficient: 0.5, form: .classical), Momentum(coefficient: 0.5, form: .dampened),
    Momentum(coefficient: 0.9, form: .dampened), Momentum(coefficient: 0.9, form: .dampened, at: .server),
  ]

  /// Server 2 with the fault, and workers that send it momentums.
  private struct Attacker {
    private let training: TrainingParameters
    private var machine: any Machine
    private var estimators: [NodeID: MomentumEstimator] = [:]

    init(
      _ parameters: [String: Double] = [:], momentum: Momentum? = nil, accomplices: [NodeID] = [],
      script: [[Action]]
    ) {
      let configuration = synchronous(momentum: momentum)
      let drift = FaultSpecification(name: "drift", parameters: parameters)
      var faultPlan: [NodeID: FaultSpecification] = [.server(2): drift]
      for accomplice in accomplices { faultPlan[accomplice] = FaultSpecification(name: "zero") }
      training = configuration.training
      machine = FaultCatalogue.machine(
        Clockwork(id: .server(2), script: script), playing: drift, in: configuration, seed: 1,
        faultPlan: FaultPlan(faultPlan))
    }

    /// The actions in the honest machine's next turn.
    mutating func turn() -> [Action] { machine.handle(.timer(.ending)) }

    mutating func receive(_ momentum: Vector, of worker: NodeID, step: Int) {
      let actions = machine.handle(.received(.vector(.momentum, step: step, momentum), from: worker))
      #expect(actions.isEmpty)
    }

    /// It receives the momentum for this gradient of `worker`.
    mutating func receive(gradient: Vector, of worker: NodeID, step: Int) {
      var estimator = estimators[worker] ?? MomentumEstimator(training)
      let momentum = estimator.update(gradient: gradient, at: Vector([0, 0, 0]))
      estimators[worker] = estimator
      receive(momentum, of: worker, step: step)
    }

    /// The model of `step` that it sends in its next turn.
    mutating func served(_ step: Int) throws -> Vector {
      let actions = turn()
      let message = try #require(sent(actions).first)
      #expect(sent(actions).count == 1 && message.kind == .model && message.step == step)
      #expect(message.receivers == [.worker(1), .server(0)])
      return message.vector
    }
  }

  private static func reaching(_ step: Int) -> [Action] {
    [updated(step), .send(.vector(.model, step: step, model(step)), to: [.worker(1), .server(0)])]
  }

  /// Expects `served` to be the true model, shifted by `length` towards the previous model.
  private func expect(
    _ served: Vector, _ length: Double, uphillAt step: Int, at location: SourceLocation = #_sourceLocation
  ) {
    let truth = Self.model(step)
    let expected = [
      Double(truth[0]) + length * 3 / 5, Double(truth[1]), Double(truth[2]) + length * 4 / 5,
    ]
    for (element, wanted) in zip(served.elements, expected) {
      #expect(abs(Double(element) - wanted) < 1e-3, "step \(step): \(served)", sourceLocation: location)
    }
  }

  /// With s the last step that a gather led to (0, 4 or 8), the bound is eta_s |g_s| (14 * 3 / 8 + 2 ((t - 1) mod
  /// 4)), where g_s is the shortest honest gradient at s.
  @Test(arguments: momentums) func theShiftIsAShareOfTheBound(momentum: Momentum?) throws {
    // eta_0 = 0.5 and |g_0| = 5; eta_4 = 0.25 and |g_4| = 20; eta_8 = 1 / 6 and |g_8| = 60.
    let multiples: [Int: Float] = [0: 1, 4: 4, 8: 12]
    let bounds: [(step: Int, bound: Double)] = [
      (2, 2.5 * (5.25 + 2)), (3, 2.5 * (5.25 + 4)),
      // The momentums of step 4 arrive later.
      (4, 2.5 * (5.25 + 6)),
      (5, 5 * 5.25), (6, 5 * (5.25 + 2)), (7, 5 * (5.25 + 4)), (8, 5 * (5.25 + 6)),
      (9, 10 * 5.25), (10, 10 * (5.25 + 2)),
    ]
    let shares: [(Double, [String: Double])] = [(0.9, [:]), (0.25, ["share": 0.25]), (1, ["share": 1])]
    for (share, parameters) in shares {
      var attacker = Attacker(parameters, momentum: momentum, script: [[Self.updated(1)]] + (2...10).map(Self.reaching))
      #expect(attacker.turn().count == 1)
      for (step, bound) in bounds {
        let heard = step == 2 ? [0, 1] : [step - 1]
        for previous in heard {
          // At steps 0, 4 and 8 the second gradient is the shortest. At other steps all are shorter, and must not
          // count.
          for (worker, longer) in [(0, 2), (1, 1), (2, 3)] as [(Int, Float)] {
            let multiple = multiples[previous].map { longer * $0 } ?? 0.5
            attacker.receive(gradient: Self.gradient(multiple), of: .worker(worker), step: previous)
          }
        }
        expect(try attacker.served(step), share * bound, uphillAt: step)
      }
    }
  }

  /// The model of step 6 that it sends after the steps `reached` and the momentums `events`.
  private func served(
    after reached: [Int] = [5], accomplices: [NodeID] = [], receiving events: [(worker: Int, step: Int, Vector)]
  ) throws -> Vector {
    var attacker = Attacker(
      momentum: Momentum(coefficient: 0.5, form: .dampened), accomplices: accomplices,
      script: reached.map { [Self.updated($0)] } + [Self.reaching(6)])
    for _ in reached { _ = attacker.turn() }
    for (worker, step, momentum) in events { attacker.receive(momentum, of: .worker(worker), step: step) }
    return try attacker.served(6)
  }

  /// Without the norm of a gradient or the previous model, it cannot compute a shift.
  @Test func withoutEnoughKnowledgeItSendsTheTrueModel() throws {
    // The dampened momentums of the constant gradient (6, 8, 0).
    let momentums = (0...5).map { step in (worker: 1, step: step, Self.gradient(2 - 2 / Float(2 << step))) }
    // With all momentums the shift is 0.9 * 0.25 * 10 * (5.25 + 2).
    expect(try served(receiving: momentums), 16.3125, uphillAt: 6)
    let truth = Self.model(6)
    let unknowing = try served(receiving: [])
    #expect(unknowing == truth)
    // The previous model is missing.
    let withoutDirection = try served(after: [], receiving: momentums)
    #expect(withoutDirection == truth)
    // No gather led to the steps 1 to 3. The gradient of step 4 also needs the momentum of step 3.
    let ofOtherSteps = try served(receiving: momentums.filter { (1...3).contains($0.step) })
    #expect(ofOtherSteps == truth)
    let withoutTheOneBefore = try served(receiving: momentums.filter { $0.step > 3 })
    #expect(withoutTheOneBefore == truth)
    // Invalid momentums.
    for nonsense in [Vector([3, .nan, 0]), Vector([.infinity, 4, 0]), Vector([3, 4])] {
      let confused = try served(receiving: momentums.map { ($0.worker, $0.step, nonsense) })
      #expect(confused == truth)
    }
    // Momentums of accomplices.
    let ofAccomplices = try served(accomplices: [.worker(1)], receiving: momentums)
    #expect(ofAccomplices == truth)
  }

  @Test func aConstantModelGivesNoShift() throws {
    let still = Vector([1, 2, 3])
    let reached = [5, 6].map { step in
      Action.report(.updated(step: step, parameters: still, contributors: [], selected: []))
    }
    var attacker = Attacker(script: [reached + [.send(.vector(.model, step: 6, still), to: [.worker(1), .server(0)])]])
    for step in 0...5 { attacker.receive(gradient: Self.gradient(2), of: .worker(1), step: step) }
    let served = try attacker.served(6)
    #expect(served == still)
  }

  @Test func momentumsOfAccomplicesDoNotCount() throws {
    for accomplices in [[], [.worker(3), .worker(4)]] as [[NodeID]] {
      var attacker = Attacker(accomplices: accomplices, script: [[Self.updated(5)], Self.reaching(6)])
      for step in 0...5 {
        for worker in 0..<3 { attacker.receive(gradient: Self.gradient(2), of: .worker(worker), step: step) }
        for worker in 3..<5 { attacker.receive(gradient: Self.gradient(0.5), of: .worker(worker), step: step) }
      }
      _ = attacker.turn()
      // |g_4| is 10. With the accomplices' gradients it would be 2.5.
      let length = accomplices.isEmpty ? 2.5 : 10
      expect(try attacker.served(6), 0.9 * 0.25 * length * 7.25, uphillAt: 6)
    }
  }

  /// A server that caught up uses its model from before.
  @Test func adoptedModelsCount() throws {
    let adopted = Action.report(.adopted(step: 6, parameters: Self.model(6), contributors: []))
    var attacker = Attacker(script: [[Self.updated(3)], [adopted] + Self.reaching(6).dropFirst()])
    for step in 0...4 { attacker.receive(gradient: Self.gradient(2), of: .worker(1), step: step) }
    _ = attacker.turn()
    expect(try attacker.served(6), 0.9 * 0.25 * 10 * 7.25, uphillAt: 6)
  }

  @Test func otherActionsStayUnchanged() {
    let actions = [vector(.gatherModel, 7, [1, 2, 3], to: [.server(0)])] + otherActions
    let done = outcomes(of: actions, by: "drift").flatMap(\.self)
    #expect(texts(done) == texts(actions))
  }
}
