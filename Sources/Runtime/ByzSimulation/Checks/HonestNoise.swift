import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzTopology

/// The exact variance-to-norm ratio of the honest workers' momentums and gradients. Servers can only estimate it.
struct HonestNoise {
  private struct Step {
    var momentums = VarianceToNorm()
    var gradients = VarianceToNorm()
    var haveSent: Set<NodeID> = []
    var haveComputed: Set<NodeID> = []
  }

  private let isHonest: (NodeID) -> Bool
  private let training: TrainingParameters
  private let trained: Range<Int>
  /// False if workers check models, since they may then reject the model of their first gradient.
  private let usesFirstGradient: Bool
  /// By the step that the momentums complete.
  private var steps: [Int: Step] = [:]

  init(in topology: Topology) {
    trained = 0..<topology.model.dimension - topology.model.statistics
    training = topology.training
    isHonest = { topology.isHonest($0) }
    usesFirstGradient = !topology.isSynchronous
  }

  mutating func note(_ event: TraceEvent) {
    switch event.what {
    case .event(.gradient(let step, draw: 0, let gradient, _, _))
    where usesFirstGradient && Report.includesNoise(of: step + 1, in: training) && isHonest(event.node):
      guard steps[step + 1, default: Step()].haveComputed.insert(event.node).inserted else { return }
      steps[step + 1]?.gradients.add(gradient.part(trained))
    case .sent(.vector(.momentum, let step, let momentum), _)
    where Report.includesNoise(of: step + 1, in: training) && isHonest(event.node):
      // Nodes send a momentum again on request, and compute it again after a restart.
      guard steps[step + 1, default: Step()].haveSent.insert(event.node).inserted else { return }
      steps[step + 1]?.momentums.add(momentum.part(trained))
    default: break
    }
  }

  /// The ratio of the momentums that complete `step`, and that of their gradients. Forgets older steps.
  mutating func values(of step: Int) -> [Double] {
    steps = steps.filter { $0.key >= step - Self.retainedSteps }
    guard let step = steps[step], let momentums = step.momentums.value else { return [] }
    return [momentums] + [step.gradients.value].compactMap(\.self)
  }

  /// Servers that lag by more steps adopt a newer model instead of completing them.
  private static let retainedSteps = 64
}
