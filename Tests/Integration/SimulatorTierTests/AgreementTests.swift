import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// What agreed inputs change for attackers. Each test also shows its attack without them.
@Suite(.slow) struct AgreementTests {
  private struct Outcome {
    /// The steps in which honest servers had different models.
    var unequalSteps: [Int] = []
    /// The steps after the first in which server-1 lacked the momentum of an honest worker.
    var incompleteSteps = 0
    /// The vectors that honest nodes have sent between the first and the last model, by step.
    var vectors: [Int: Int] = [:]
    var violations: [Violation] = []
  }

  private static let steps = 60

  private static func run(workers: String, server: String, agreeing: Bool, _ fields: String...) throws -> Outcome {
    let text = """
      model: {analytic: quadratic, dimension: 3, noise: 1}
      training: {steps: \(steps), gather_every: 5}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      protocol: \(agreeing ? "agreed" : "paper")
      simulation: {gradient_ms: 48}
      """
    let topology = try Topology(
      yaml: text, file: "run.yaml", overriding: fields, faults: ["worker-5-6=\(workers)", "server-4=\(server)"])
    var outcome = Outcome()
    var models: [Int: Set<[Float]>] = [:]
    let result = Swarm.run(topology) { event in
      if case .sent(let message, let receivers) = event.what, message.vector != nil, let step = message.step,
        topology.faults[event.node] == nil, 1..<steps ~= step
      {
        outcome.vectors[step, default: 0] += receivers.count
      }
      guard case .reported(.updated(let step, let model, let contributors, _, _)) = event.what, event.node != .server(4)
      else { return }
      models[step, default: []].insert(model.elements)
      if step > 1, event.node == .server(1), contributors.count(where: { $0.index < 5 }) < 5 {
        outcome.incompleteSteps += 1
      }
    }
    outcome.unequalSteps = models.filter { $0.value.count > 1 }.map(\.key)
    outcome.violations = result.violations
    return outcome
  }

  @Test func attackersCannotSplitTheServers() throws {
    let without = try Self.run(workers: "false-votes", server: "false-votes", agreeing: false)
    #expect(without.unequalSteps.count > Self.steps / 2)
    let with = try Self.run(workers: "false-votes", server: "false-votes", agreeing: true)
    #expect(with.unequalSteps.isEmpty)
    #expect(with.violations.isEmpty)
  }

  @Test(arguments: ["shut-out", "shut-out:servers=2"]) func noHonestWorkerIsShutOut(fault: String) throws {
    #expect(try Self.run(workers: "shut-out", server: "shut-out", agreeing: false).incompleteSteps > Self.steps / 5)
    let with = try Self.run(workers: fault, server: fault, agreeing: true)
    #expect(with.incompleteSteps == 0)
    #expect(with.violations.isEmpty)
  }

  @Test func aStepNeeds49Vectors() throws {
    let outcome = try Self.run(workers: "none", server: "none", agreeing: true)
    // A worker that waits for the last of the first models also requests those of step 1.
    #expect(outcome.vectors.filter { $0.key > 1 }.values.allSatisfy { $0 == 49 }, "\(outcome.vectors)")
    #expect(outcome.vectors.count == Self.steps - 1)
  }

  /// On these links, a model takes as long as a gradient.
  @Test(arguments: ["0", "1"]) func withheldModelsKeepNoWorkerOut(falseShare: String) throws {
    let outcome = try Self.run(
      workers: "none", server: "withheld-models:share=\(falseShare)", agreeing: true, "model.dimension=3000",
      "simulation.mbit_per_s=2", "training.precision=float32")
    #expect(outcome.incompleteSteps == 0)
    #expect(outcome.violations.isEmpty)
  }

  /// These links are too slow for a fetch, so one server gives up and differs. The last gather fails at it, too.
  @Test func theFinalModelsAreEqualAlthoughOneServerDiffered() throws {
    let outcome = try Self.run(
      workers: "shut-out", server: "random + partial", agreeing: true, "training.steps=20", "model.dimension=5000",
      "simulation.mbit_per_s=0.2", "training.precision=float32")
    #expect(outcome.unequalSteps.count > 5)
    #expect(!outcome.unequalSteps.contains(20))
  }

  /// Server-0 must fetch in every step, and its round trip takes as long as eight steps of the others.
  @Test func aDistantServerKeepsUp() throws {
    let outcome = try Self.run(
      workers: "shut-out", server: "reversed", agreeing: true, "simulation={gradient_ms: 5, slow_ms: {server-0: 30}}")
    #expect(outcome.unequalSteps.isEmpty)
    #expect(outcome.violations.isEmpty)
  }

  /// The server withholds its models from worker-4, which starts two seconds late.
  @Test func aLateStarterMissesOnlyTheFirstStep() throws {
    let outcome = try Self.run(
      workers: "reversed", server: "shut-out", agreeing: true,
      "simulation.cuts=[{nodes: [worker-4], from_ms: 0, to_ms: 2000}]")
    #expect(outcome.incompleteSteps == 0)
  }

  /// The server claims a restart, and disputes a step and its gather, for which honest servers then wait long.
  @Test func aDisputeForcesNoGeneration() throws {
    let outcome = try Self.run(
      workers: "silent:from=19,until=20", server: "complain + slow:step=18,ms=200000,for_ms=100000", agreeing: true,
      "simulation.gradient_ms=10000", "training.steps=25")
    #expect(outcome.violations.isEmpty)
  }

  /// That is one fault too many, but a run without agreement survives it, too.
  @Test func aCrashBesideALyingServerStallsNoGather() throws {
    let outcome = try Self.run(workers: "reversed", server: "reversed", agreeing: true, "faults.server-0=crash:step=3")
    #expect(outcome.violations.isEmpty)
  }

  /// Without such scenarios, the swarm could not find a violation of `agreement` or `certificate`.
  @Test func aThirdOfTheSwarmIsTimely() {
    let scenarios = (0..<600).map { Swarm.scenario(of: .mixed, seed: $0, steps: 3) }
    #expect(3 * scenarios.count { !$0.promptWorkers.isEmpty } >= scenarios.count)
    #expect(2 * scenarios.count(where: \.agreesOnInputs) > scenarios.count)
  }
}
