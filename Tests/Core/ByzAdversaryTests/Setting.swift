import ByzAdversary
import ByzAggregation
import ByzNumerics
import ByzProtocol
import Testing

/// The default run of these tests: one trusted server, whose model is the workers' median, and 7 workers of which 2
/// may be Byzantine.
func configuration(
  servers: (Int, Int) = (1, 0), workers: (Int, Int) = (7, 2),
  momentum: Momentum = Momentum(coefficient: 0.9, form: .dampened),
  weightDecay: Double = 0, statistics: Int = 0
) -> ProtocolConfiguration {
  ProtocolConfiguration(
    quorums: Quorums(servers: servers, workers: workers),
    training: TrainingParameters(
      steps: 100, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: momentum,
      weightDecay: weightDecay),
    settings: ProtocolSettings(retainedSteps: 3), rule: MinimumDiameterAveraging(), dimension: 3, statistics: statistics
  )
}

/// A machine that keeps nothing but its script.
protocol ScriptedMachine: Machine {}

extension ScriptedMachine {
  var checkpoints: [Checkpoint] { [] }
  var keptVectors: [Message] { [] }
  func checkInvariants() -> String? { nil }
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { false }
}

/// A machine that returns the next actions of its script at every event.
struct Puppet: ScriptedMachine {
  let id: NodeID
  var script: [[Action]]

  mutating func handle(_ event: Event, at time: Duration) -> [Action] { script.isEmpty ? [] : script.removeFirst() }
}

extension Machine {
  mutating func handle(_ event: Event) -> [Action] { handle(event, at: .zero) }
}

/// The actions of a node with this fault, if its honest machine returns `actions`.
func play(
  _ specification: FaultSpecification, on node: NodeID, seed: UInt64 = 1, instead actions: [Action]
) -> [Action] {
  var machine = FaultCatalogue.machine(
    Puppet(id: node, script: [actions]), playing: specification, in: configuration(), seed: seed)
  return machine.handle(.start)
}

/// The vector that a node with this fault sends in place of `vector`.
func forged(
  _ vector: Vector, by specification: FaultSpecification, on node: NodeID, kind: VectorKind, step: Int = 3,
  seed: UInt64 = 1
) throws -> Vector {
  let actions = play(
    specification, on: node, seed: seed, instead: [.send(.vector(kind, step: step, vector), to: [.server(0)])])
  return try #require(sent(actions).first?.vector)
}

func sent(_ actions: [Action]) -> [(kind: VectorKind, step: Int, vector: Vector, receivers: [NodeID])] {
  actions.compactMap { action in
    guard case .send(.vector(let kind, let step, let vector), let receivers) = action else { return nil }
    return (kind, step, vector, receivers)
  }
}

/// An action of each kind that sends no vector. Actions with equal texts are equal, since texts contain all elements of
/// short vectors.
let otherActions: [Action] = [
  .send(.request(.model, step: 4), to: [.server(0), .server(1)]), .send(.done([]), to: [.worker(2)]),
  .computeGradient(step: 4, draw: 0, at: Vector([1, -2, 3])), .computeGradient(step: 4, draw: 1, at: Vector([1, 2])),
  .schedule(.grace(.model, step: 4), afterMilliseconds: 50), .schedule(.ending, afterMilliseconds: 5),
  .report(.updated(step: 4, parameters: Vector([1, 2]), contributors: [.worker(0)], selected: [.worker(0)])),
  .report(.adopted(step: 4, parameters: Vector([1, 2]), contributors: [.server(1)])),
  .report(.estimated(step: 4, loss: 0.5, contributors: [.server(0)])),
  .report(.rejected(step: 4, server: .server(1), .outliers(value: 3, bound: 2))), .reject(from: .worker(1), .late),
  .diverge(step: 4), .finish,
]

func texts(_ actions: [Action]) -> [String] { actions.map { "\($0)" } }
