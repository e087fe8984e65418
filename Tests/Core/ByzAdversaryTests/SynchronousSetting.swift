import ByzAdversary
import ByzAggregation
import ByzNumerics
import ByzProtocol

/// A synchronous run with T = 4 and 5 workers, of which two may be Byzantine. By default one of 3 servers may be, and
/// eta_t = 0.5 / (1 + t / 4).
func synchronous(
  servers: (Int, Int) = (3, 1), momentum: Momentum? = nil, delta: Int = 500
) -> ProtocolConfiguration {
  let mode = ProtocolKind.synchronous
  return ProtocolConfiguration(
    quorums: Quorums(servers: servers, workers: (5, 2), in: mode),
    training: TrainingParameters(
      steps: 100, gatherEvery: 4, learningRate: LearningRate(initial: 0.5, decaySteps: 4),
      momentum: momentum),
    settings: ProtocolSettings(kind: mode, deltaMilliseconds: delta), rule: MinimumDiameterAveraging(), dimension: 3)
}

/// A machine that returns the next actions of its script at every timer.
struct Clockwork: ScriptedMachine {
  let id: NodeID
  var script: [[Action]]

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    guard case .timer = event, !script.isEmpty else { return [] }
    return script.removeFirst()
  }
}

/// The actions in place of each of `actions`, on a node with the fault `name`.
func outcomes(
  of actions: [Action], by name: String, _ parameters: [String: Double] = [:], on node: NodeID = .server(2),
  in configuration: ProtocolConfiguration = synchronous()
) -> [[Action]] {
  var machine = FaultCatalogue.machine(
    Clockwork(id: node, script: actions.map { [$0] }), playing: FaultSpecification(name: name, parameters: parameters),
    in: configuration, seed: 1)
  return actions.map { _ in machine.handle(.timer(.ending)) }
}

let trueHash = Statement.Hash((0..<32).map { UInt8($0) })
/// The complement.
let falseHash = Statement.Hash((0..<32).map { UInt8(255 - $0) })

func hash(_ step: Int, _ hash: Statement.Hash = trueHash, to receivers: [NodeID]) -> Action {
  .send(.hash(.model, step: step, hash), to: receivers)
}

func vector(_ kind: VectorKind, _ step: Int, _ elements: [Float], to receivers: [NodeID]) -> Action {
  .send(.vector(kind, step: step, Vector(elements)), to: receivers)
}

func vector(_ step: Int, _ elements: [Float], to receivers: [NodeID]) -> Action {
  vector(.model, step, elements, to: receivers)
}

let workers = (0..<5).map { NodeID.worker($0) }
