import ByzAdversary
import ByzProtocol
import ByzTopology

/// Attackers delay the first honest workers, so that servers continue without their momentums.
struct WorkerDelay {
  /// f_w, or fewer if a server's quorum could not do without so many.
  let workers: Int
  private let candidates: [NodeID]
  private let milliseconds: Int
  private let lingerAssignments: [String]
  /// Arguments of `--set` for `wedge`, which delays single links instead where n_ps <= 4 f_ps; nil elsewhere.
  let linkAssignments: [String]?

  /// The delay, as a multiple of the time for a gradient and a message. A step takes a few of these times, and its
  /// grace period a fraction of the step.
  private static let factor = 100.0
  /// A link is slower by so many times Delta, which outlasts all waits of an agreement.
  private static let deltas = 40
  /// The limit of `simulation.slow_links`.
  private static let maxLinkMilliseconds = 10_000_000
  /// The limit of `quorum.linger_ms`.
  private static let maxMilliseconds = 86_400_000.0

  /// Why attackers cannot exclude a worker of `topology` by delays; nil if they can.
  static func obstacle(in topology: Topology) -> String? {
    let workers = topology.quorums.workers
    if workers.byzantine == 0 { return "workers.byzantine is 0" }
    if topology.isSynchronous { return "a synchronous run assumes that honest messages arrive in time" }
    return workers.quorum == workers.count ? "a server waits for all workers" : nil
  }

  /// - Parameter topology: described, and without an `obstacle(in:)`.
  init(in topology: Topology) {
    let schedule = topology.schedule
    let population = topology.quorums.workers
    workers = min(population.byzantine, population.count - population.quorum)
    let gradient = schedule.workerGradients.values.reduce(schedule.gradient, max) * Double(topology.training.localSteps)
    let transfer = schedule.bandwidth.map { 32 * Double(topology.model.dimension) / ($0 * 1000) } ?? 0
    let message = schedule.delay.upperBound + (schedule.slow.values.max() ?? 0) + transfer
    let delay = Int(min(Self.factor * max(1, gradient + message), Self.maxMilliseconds / 4).rounded(.up))
    // A delayed worker learns of the end only if servers still answer its request.
    func linger(for delay: Int) -> [String] {
      4 * delay > topology.settings.lingerMilliseconds ? ["quorum.linger_ms=\(4 * delay)"] : []
    }
    candidates = topology.quorums.workerIDs
    milliseconds = delay
    lingerAssignments = linger(for: delay)
    let configuration = topology.protocolConfiguration
    let linkDelay = min(delay + Self.deltas * configuration.agreementDeltaMilliseconds, Self.maxLinkMilliseconds)
    let links = Schedule.SlowLinks.forWedge(in: topology.quorums, delay: Double(linkDelay))
    linkAssignments =
      configuration.hasFewServers ? ["simulation.slow_links=[\(links.yaml)]"] + linger(for: linkDelay) : nil
  }

  /// Arguments of `--set`.
  func assignments(sparing attackers: [NodeID]) -> [String] {
    candidates.filter { !attackers.contains($0) }.prefix(workers).map { "simulation.slow_ms.\($0)=\(milliseconds)" }
      + lingerAssignments
  }
}
