import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// What a server keeps across generations and processes, and how long it waits in them.
@Suite struct GenerationTests {
  private static let model = Vector([0])

  private func configuration(servers: (Int, Int) = (1, 0), steps: Int = 10) -> ProtocolConfiguration {
    ProtocolConfiguration(
      quorums: Quorums(servers: servers, workers: (4, 1)),
      training: TrainingParameters(
        steps: steps, gatherEvery: 100, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(graceMilliseconds: 0, startGraceMilliseconds: 0),
      rule: GuardedMinimumDiameterAveraging(), dimension: 1, loop: .script)
  }

  /// A server that has started with checkpoints of the steps `saved`.
  private func server(
    _ start: GenerationMachine.Start = .first, saved: [Int] = [0], among servers: (Int, Int) = (1, 0), steps: Int = 10
  ) -> GenerationMachine {
    let configuration = configuration(servers: servers, steps: steps)
    let make: GenerationMachine.Factory = { checkpoints, state in
      ServerMachine(0, configuration, model: Self.model, resuming: checkpoints, inheriting: state)
    }
    let checkpoints = saved.map { Checkpoint(step: $0, model: Self.model) }
    var machine = GenerationMachine(
      make(checkpoints, start.state), configuration, start: start, newest: checkpoints.last, makeMachine: make)
    _ = machine.handle(.start, at: .zero)
    return machine
  }

  private func beginGeneration(in machine: inout GenerationMachine) throws {
    let claim = Message.generation(GenerationVote(GenerationRecord(), isRestarted: true))
    let actions = machine.handle(.received(claim, from: .worker(1)), at: .seconds(60))
    try #require(actions.map(Transcript.describe).last == "enter 1, claimed by worker-1")
    _ = machine.handle(.restored(machine.checkpoints), at: .seconds(60))
  }

  /// Sends momentums of the first workers, which have requested a model. Returns the new model, if there is one.
  private func step(_ step: Int, of machine: inout GenerationMachine, _ momentums: [Float], at time: Duration = .zero)
    -> Vector?
  {
    for index in momentums.indices {
      _ = machine.handle(.received(.request(.model, step: step), from: .worker(index)), at: time)
    }
    for (index, value) in momentums.enumerated() {
      _ = machine.handle(.received(.vector(.momentum, step: step, Vector([value])), from: .worker(index)), at: time)
    }
    return machine.checkpoints.first { $0.step == step + 1 }?.model
  }

  private func promises(in actions: [Action]) -> [CrossGenerationState.Durable] {
    actions.compactMap { if case .persistGenerations(let state) = $0 { state } else { nil } }
  }

  @Test func aGenerationDoesNotEraseTheMemoryOfTheRule() throws {
    let momentums: [Float] = [1, 2, 4, 6]
    var undisturbed = server(steps: 50)
    let first = try #require(step(0, of: &undisturbed, momentums))
    var interrupted = undisturbed
    try beginGeneration(in: &interrupted)
    let second = try #require(step(1, of: &undisturbed, momentums))
    // Without a memory, equal momentums would give equal updates.
    #expect(second[0] != 2 * first[0])
    #expect(step(1, of: &interrupted, momentums, at: .seconds(60)) == second)
  }

  @Test func theNextProcessKnowsWhoLeft() throws {
    var first = server()
    let promised = promises(in: first.handle(.received(.left(step: 0), from: .worker(3)), at: .zero))
    var informed = server(.restart(try #require(promised.last)))
    #expect(step(0, of: &informed, [1, 2, 3]) != nil)
    var uninformed = server(.restart(CrossGenerationState.Durable()))
    #expect(step(0, of: &uninformed, [1, 2, 3]) == nil)
  }

  /// Its script may have ended while the server was down.
  @Test func aNewGenerationDoesNotNeedAWorkerThatIsGone() throws {
    var machine = server()
    try beginGeneration(in: &machine)
    #expect(step(0, of: &machine, [1, 2], at: .seconds(60)) == nil)
    #expect(step(0, of: &machine, [1, 2, 3], at: .seconds(60)) != nil)
  }

  @Test func aPeerCannotKeepAServerWriting() {
    var machine = server()
    let actions = (0..<100).flatMap { machine.handle(.received(.left(step: $0 % 2), from: .worker(3)), at: .zero) }
    #expect(promises(in: actions).count == 8)
  }

  /// Stopped servers would keep each other's complaints alive, and a new generation needs three of the four workers.
  @Test(arguments: [(false, 3, true), (true, 3, false), (false, 2, false)])
  func aStoppedServerJoinsOnlyComplaintsThatCanHelp(areStopped: Bool, answeringWorkers: Int, joins: Bool) throws {
    var machine = server(among: (5, 1))
    for index in 1...3 {
      _ = machine.handle(.received(.vector(.model, step: 5, Self.model), from: .server(index)), at: .zero)
    }
    let stopping = [0, 1].flatMap { machine.handle(.received(.left(step: 5), from: .worker($0)), at: .zero) }
    try #require(stopping.map(Transcript.describe).contains { $0.hasPrefix("send left 5") })
    var vote = GenerationVote(GenerationRecord())
    for index in 0..<answeringWorkers {
      _ = machine.handle(.received(.generation(vote), from: .worker(index)), at: .seconds(600))
    }
    vote.isComplaining = true
    vote.isLingering = areStopped
    let actions = [1, 2].flatMap { machine.handle(.received(.generation(vote), from: .server($0)), at: .seconds(600)) }
    #expect(actions.map(Transcript.describe).contains { $0.contains("complaining") } == joins)
  }

  @Test func aServerThatCannotResumeAsksForAnotherGeneration() {
    var machine = server(.unknown, saved: [5], among: (5, 1))
    for index in 1...3 {
      _ = machine.handle(.received(.resumption(ResumeVote(saved: [index])), from: .server(index)), at: .zero)
    }
    for _ in 0..<50 { _ = machine.handle(.timer(.resume), at: .seconds(60)) }
    let actions = machine.handle(.timer(.generation), at: .seconds(60)).map(Transcript.describe)
    #expect(actions.contains { $0.hasPrefix("send generation 0 0 restarted,complaining") })
  }

  @Test func theWaitDoesNotGrowWhileANodeCrashesInEveryStep() {
    var stallTimeout = StallTimeout(configuration(), highestStep: 0)
    var now = Duration.zero
    for step in 1...20 {
      while !stallTimeout.isOver(at: now) { now += .seconds(1) }
      #expect(now - stallTimeout.since <= .seconds(20), "step \(step)")
      stallTimeout.enterGeneration(at: now)
      now += .milliseconds(100)
      stallTimeout.reach(step, at: now)
    }
  }

  @Test func oneServerCannotMakeANewNodeClaimARestart() {
    var machine = server(.unknown, among: (5, 1))
    let claims = [4, 4, 3].map { index in
      machine.handle(.received(.vector(.model, step: 7, Self.model), from: .server(index)), at: .zero)
        .contains { Transcript.describe($0).contains("restarted") }
    }
    #expect(claims == [false, false, true])
  }
}
