import ByzHistory
import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation

/// What the summary says of runs with each fault of the catalogue. They have four servers and four workers, and
/// tolerate one of each.
@Suite(.slow) struct CatalogueRunTests {
  private static let short = ["training={steps: 20, evaluate_every: 20}"]
  private static let faultlessAccuracy: Double = (try? run([], set: short))?.accuracy ?? 1

  /// The attacks that need a neural network. Without faults, it reaches an accuracy of 84 %.
  private static let networkAttacks = ["last-step", "backdoor", "relabel", "spare-public"]
  private static let network = [
    "model={architecture: mlp}", "data={dataset: mnist, path: \(Repository.root)/Datasets/mnist}",
  ]

  /// Each attack as an argument of `--fault`, for each of its roles. The attack `python` needs a user's file.
  private static let attacks: [String] = FaultCatalogue.all.flatMap { description -> [String] in
    guard InjectedFailure.Kind(rawValue: description.name) == nil, description.name != "python" else { return [] }
    let needsStep = description.parameters.contains { $0.isRequired }
    let fault = needsStep ? "\(description.name):step=5" : description.name
    return description.roles.map { "\($0.rawValue)-3=\(fault)" }
  }

  /// A failure of this kind that ends, unless it is a crash, and the state of its incident.
  private static func example(of kind: InjectedFailure.Kind) -> (text: String, state: NodeState) {
    switch kind {
    case .crash: ("crash:step=5", .down)
    case .restart: ("restart:after_ms=10,step=5", .restarting)
    case .pause: ("pause:ms=10,step=5", .paused)
    case .partition: ("partition:ms=10,step=5", .cutOff)
    case .slow, .drop, .duplicate, .reorder: ("\(kind.rawValue):for_ms=10,step=5", .degraded)
    }
  }

  private static func run(
    _ faults: [String], set fields: [String] = [], trace: ((TraceEvent) throws -> Void)? = nil
  ) throws -> RunSummary {
    let text = """
      model: {analytic: logistic}
      training: {steps: 40, evaluate_every: 40}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """
    let topology = try Topology(yaml: text, file: "/t.yaml", overriding: fields, faults: faults)
    let temporary = TemporaryDirectory()
    defer { withExtendedLifetime(temporary) {} }
    let directory = RunDirectory(path: temporary["run"])
    return try SimulatedRun(topology, directory: directory, display: Display(isQuiet: true)).run(trace: trace)
  }

  private func expectCompletion(
    of summary: RunSummary, steps: Int = 20, minAccuracy: Double = CatalogueRunTests.faultlessAccuracy - 0.05,
    attackers: [String] = []
  ) {
    #expect(summary.outcome == .completed, "\(summary.reasons)")
    #expect(summary.steps == steps)
    #expect(summary.accuracy ?? 0 >= minAccuracy)
    let dishonest = (summary.servers + summary.workers).filter { !$0.honest }.map(\.id)
    #expect(dishonest == attackers)
    #expect(!summary.warnings.contains { $0.contains("exceeds the bounds") || $0.contains("never happened") })
  }

  /// For example `worker-0 paused pause:ms=10`, in alphabetical order.
  private func incidents(of summary: RunSummary) -> [String] {
    let incidents: [Period] = summary.incidents ?? []
    return incidents.map { "\($0.node) \($0.state.rawValue) \($0.fault ?? "not injected")" }.sorted()
  }

  /// A node's name for each of its restarts.
  private func restarts(in summary: RunSummary) -> [String] {
    (summary.servers + summary.workers).flatMap { [String](repeating: $0.id, count: $0.restarts) }
  }

  private func expectOnly(_ failure: String, _ state: NodeState, on nodes: [String]) throws {
    let summary = try Self.run(nodes.map { "\($0)=\(failure)" }, set: Self.short)
    expectCompletion(of: summary)
    let expected = nodes.map { "\($0) \(state.rawValue) \(failure)" }
    #expect(incidents(of: summary) == expected)
    #expect(restarts(in: summary) == (state == .restarting ? nodes : []))
    #expect(summary.lost == (state == .down ? nodes : []))
  }

  @Test(arguments: attacks) func aRunSurvivesEachAttack(option: String) throws {
    let attacker = String(option.prefix { $0 != "=" })
    guard Self.networkAttacks.contains(where: { option.hasSuffix("=\($0)") }) else {
      return expectCompletion(of: try Self.run([option], set: Self.short), attackers: [attacker])
    }
    let examples = option.hasSuffix("spare-public") ? ["training.public_examples=100"] : []
    let summary = try Self.run([option], set: Self.short + Self.network + examples)
    expectCompletion(of: summary, minAccuracy: 0.7, attackers: [attacker])
  }

  @Test(arguments: InjectedFailure.Kind.allCases, ["server-3", "worker-3"])
  func eachFailureIsAnIncidentOfAnHonestNode(kind: InjectedFailure.Kind, node: String) throws {
    let (failure, state) = Self.example(of: kind)
    try expectOnly(failure, state, on: [node])
  }

  @Test(arguments: InjectedFailure.Kind.allCases.filter { $0 != .crash })
  func allNodesMayHaveAFailureThatEnds(kind: InjectedFailure.Kind) throws {
    let (failure, state) = Self.example(of: kind)
    try expectOnly(failure, state, on: Quorums(servers: (4, 1), workers: (4, 1)).nodeIDs.map(\.description))
  }

  @Test(arguments: ["server-3", "worker-3"]) func aNodeMayLoseItsCheckpoints(node: String) throws {
    try expectOnly("restart:after_ms=10,lose_checkpoints=1,step=15", .restarting, on: [node])
  }

  @Test(arguments: [
    ["server-0-3=slow:ms=2", "worker-0-3=slow:ms=2"], ["server-0-3=slow:ms=2"],
    [
      "server-0=restart:step=5,after_ms=5", "server-1=restart:step=13,after_ms=5",
      "server-2=restart:step=21,after_ms=5", "server-3=restart:step=29,after_ms=5",
    ],
  ])
  func latencyAndRollingRestartsLeaveAllNodesHonest(faults: [String]) throws {
    expectCompletion(of: try Self.run(faults), steps: 40)
  }

  @Test func aRestartAndAPartitionAreRecorded() throws {
    let summary = try Self.run(["worker-0=restart:step=10", "server-1=partition:step=20,ms=2000"])
    expectCompletion(of: summary, steps: 40)
    let expected = ["server-1 cut_off partition:ms=2000,step=20", "worker-0 restarting restart:step=10"]
    #expect(incidents(of: summary) == expected)
    #expect(restarts(in: summary) == ["worker-0"])
  }

  @Test func aStepBeyondTheRunIsAnError() {
    #expect(throws: TopologyError.self) { try Self.run(["worker-0=crash:step=9000"]) }
  }

  @Test func anAttackerCanAlsoFail() throws {
    let summary = try Self.run(["worker-0=reversed", "worker-0=slow"])
    expectCompletion(of: summary, steps: 40, attackers: ["worker-0"])
    #expect(summary.workers[0].fault == "reversed + slow")
    #expect(incidents(of: summary) == ["worker-0 degraded slow"])
  }

  /// All nodes return to a checkpoint before the step of their failure.
  @Test func aFailureDoesNotFireAgainInARepeatedStep() throws {
    var updates: [Int] = []
    let faults = ["server-0-3=restart:step=15", "worker-0-3=restart:step=15"]
    let summary = try Self.run(faults, set: Self.short + ["checkpoint.every=10"]) { event in
      guard event.node == .server(0), case .reported(.updated(let step, _, _, _, _)) = event.what else { return }
      updates.append(step)
    }
    expectCompletion(of: summary)
    #expect(updates.count { $0 == 14 } > 1)
    #expect(restarts(in: summary) == (summary.servers + summary.workers).map(\.id))
  }
}
