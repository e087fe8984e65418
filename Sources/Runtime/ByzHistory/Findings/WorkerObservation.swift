import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation

/// What servers have observed of a worker in some steps. Summaries, reports and the worker's own log all decide here
/// whether that is a finding.
struct WorkerObservation {
  let worker: NodeID
  let steps: Int
  /// The share of `steps` in which its momentum arrived in time, and that of the median worker.
  let arrived: Double
  let usualArrived: Double
  /// The seconds from a model to its momentum, and those of the median worker; 0 if unknown.
  let neededSeconds: Double
  let usualSeconds: Double
  let own: Finding.Influence
  let usual: Finding.Influence
  /// The share of `steps` in which it had lost its standing.
  var demoted = 0.0

  /// After fewer steps, chance or a short pause of a worker would look like a fault.
  private static let minSteps = 50
  /// A busy host causes shorter delays than this, in seconds.
  private static let minDelay = 0.25
  /// Below this mean weight, a worker counts little.
  private static let minWeight = 0.25
  /// An honest worker can lose its standing for a few steps, as after a batch with a rare class.
  private static let maxDemoted = 0.1
  /// Up to this number of steps, that is so in a short run, too.
  private static let maxDemotedSteps = 2

  /// Nil if the worker counts about as much as the others, and is about as fast.
  func finding(in topology: Topology) -> Finding? {
    guard steps >= MomentumCounts.minSteps else { return nil }
    let pace = neededSeconds >= 1.25 * usualSeconds && usualSeconds > 0 ? pace(in: topology) : nil
    if isLate(in: topology) { return .lateWorker(node: worker, arrived: arrived, pace: pace) }
    if demoted > Self.maxDemoted, Int((demoted * Double(steps)).rounded()) > Self.maxDemotedSteps {
      return .lostStanding(node: worker, share: demoted, weight: own.used)
    }
    if countsLittle { return .underusedWorker(node: worker, own: own, usual: usual) }
    return neededSeconds - usualSeconds < Self.minDelay ? nil : pace.map { .slowWorker(node: worker, pace: $0) }
  }

  /// A few steps are enough if they are long, or if they are the whole run.
  private func isLate(in topology: Topology) -> Bool {
    if steps >= Self.minSteps { return Self.isFar(arrived, below: usualArrived, in: Double(steps)) }
    let isTelling = steps == topology.training.steps || max(neededSeconds, usualSeconds) >= Self.minDelay
    return isTelling && arrived < usualArrived / 2
  }

  private func pace(in topology: Topology) -> Finding.Pace {
    var pace = Finding.Pace(neededSeconds: neededSeconds, usualSeconds: usualSeconds)
    let slowdown = neededSeconds / usualSeconds
    let full = GradientPlan(topology.training, on: topology.model).full
    let work = ((topology.nodes[worker]?.workShare ?? 1) / slowdown * 100).rounded() / 100
    if work > 0, topology.training.privacy == nil, full.reduced(to: work).share(of: full) <= work + 0.01 {
      pace.work = work
    }
    // With a margin of a tenth.
    let share = (1.1 * slowdown - 1).rounded(.up)
    let isAwaited = topology.isSynchronous || slowdown < 1 + topology.settings.graceShare
    if !isAwaited, topology.keepsServersInStep, share <= ProtocolSettings.maxGraceShare { pace.graceShare = share }
    return pace
  }

  /// Whether its mean weight is low, and far below that of others, whatever the cause is.
  private var countsLittle: Bool {
    let momentums = Double(steps) * arrived
    // A rule that leaves out most workers does so by chance, too, so it needs more steps.
    let isUnusual = usual.used > 0.5 && momentums >= 3 || Self.isFar(own.used, below: usual.used, in: momentums)
    return own.used < Self.minWeight && isUnusual
  }

  /// Whether `share` is less than half of `usual`, and less than chance explains: rules exclude some momentums in every
  /// step.
  private static func isFar(_ share: Double, below usual: Double, in steps: Double) -> Bool {
    let expected = usual * steps
    return share * steps < min(expected / 2, expected - 3 * expected.squareRoot())
  }
}

extension MomentumCounts {
  /// The finding for the steps between two counts that servers have sent to `worker`; `start` must have fewer steps.
  package func finding(about worker: NodeID, since start: MomentumCounts = MomentumCounts(), in topology: Topology)
    -> Finding?
  {
    observation(of: worker, since: start).finding(in: topology)
  }

  func observation(of worker: NodeID, since start: MomentumCounts = MomentumCounts()) -> WorkerObservation {
    func added(_ count: KeyPath<MomentumCounts, Int>) -> Double {
      Double(max(0, self[keyPath: count] - start[keyPath: count]))
    }
    // A worker does not learn how often others arrive. But most of them do in each step, since they form the quorum.
    return WorkerObservation(
      worker: worker, steps: steps - start.steps, arrived: added(\.inTime) / added(\.steps), usualArrived: 1,
      neededSeconds: Double(neededMicroseconds) / 1e6, usualSeconds: Double(medianNeededMicroseconds) / 1e6,
      own: Finding.Influence(used: max(0, used - start.used) / max(1, added(\.inTime))),
      usual: Finding.Influence(used: max(0, medianUsed - start.medianUsed) / added(\.steps)))
  }
}
