import ByzNumerics
import ByzProtocol
import ByzTopology

/// A node's `metrics.jsonl`, downsampled. The file may be untrusted, so the size is bounded, and impossible numbers are skipped.
package struct NodeHistory: Sendable {
  /// What became of a worker's momentum in a step: not arrived, not used by the rule, or used.
  package enum Fate: UInt8, Sendable {
    case absent, unused, used
  }

  package struct Step: Sendable {
    /// In seconds since the run's start.
    package let time: Double
    /// By worker.
    package let fates: [Fate]
    package let projection: [Float]
    /// The variance to norm of honest momentums, then of gradients, if known.
    package let noise: [Double]
  }

  package struct Evaluation: Sendable {
    package let time: Double
    package let accuracy: Double?
    package let loss: Double?
    /// By name.
    package let metrics: [String: Double]
  }

  private(set) var metrics: MetricsFollower
  package var processes: ProcessHistory { metrics.processes }
  package var step: Int { metrics.step }
  private let role: Role
  private let quorums: Quorums

  // MARK: Of a server

  package private(set) var steps: Downsampled<Step>
  package private(set) var evaluations: Downsampled<Evaluation>
  /// By step and worker: the seconds from sending a model to the arrival of the worker's momentum; nil if unknown.
  package private(set) var needed: Downsampled<[Double?]>

  // MARK: Of a worker

  /// The step from which it is a member: above 0 if its first process belongs to a resumed run.
  private(set) var joinedAt: Int?
  /// Losses of mini-batches by step, with the seconds since the run's start.
  package private(set) var losses: Downsampled<(time: Double, value: Double)>
  /// By step and server: the distance of the server's model from the median, divided by the median's norm; NaN if unknown.
  package private(set) var distances: Downsampled<[Float]>
  /// By server: the number of steps in which this worker used its model; and the number of all steps.
  private var uses: [Double]
  private var usesKnown = 0.0
  private let evaluateEvery: Int

  /// By server: the share of the steps in which this worker used its model; nil before the first step.
  var arrived: [Double]? { usesKnown > 0 ? uses.map { min(1, $0 / usesKnown) } : nil }

  // MARK: -

  init(of node: NodeID, in topology: Topology, directory: RunDirectory) {
    metrics = directory.metricsFollower(of: node, in: topology)
    role = node.role
    quorums = topology.quorums
    evaluateEvery = topology.training.evaluateEvery
    let (most, gatherEvery) = (quorums.mostKeptSteps, topology.training.gatherEvery)
    steps = Downsampled(most: most)
    evaluations = Downsampled(unit: topology.training.evaluateEvery)
    needed = Downsampled(unit: gatherEvery, most: most)
    losses = Downsampled(most: most)
    distances = Downsampled(unit: gatherEvery, most: most)
    uses = Array(repeating: 0, count: quorums.servers.count)
  }

  mutating func update() {
    var metrics = metrics
    metrics.update({ keeps($0, for: $1) }) { note($0, at: $1) }
    self.metrics = metrics
  }

  private func keeps(_ step: Int, for topic: MetricsLine.Topic) -> Bool {
    switch (role, topic) {
    case (.server, .step): steps.keeps(step)
    case (.server, .counted): needed.keeps(step)
    // A run that ends early evaluates its last model at any step.
    case (.server, .evaluated): evaluations.keeps(step) || !step.isMultiple(of: evaluateEvery)
    // A line has the number of completed steps, one more than the step of the models that the worker used.
    case (.worker, .step): joinedAt == nil || losses.keeps(step) || distances.keeps(step - 1)
    default: false
    }
  }

  private mutating func note(_ event: MetricsLine.Event, at time: Double) {
    switch event {
    case .started: joinedAt = joinedAt ?? 0
    case .resumed(let step):
      steps.removeSteps(after: step)
      evaluations.removeSteps(after: step)
      needed.removeSteps(after: step)
    case .updated(let step, let workers, let selected, let projection, let noise) where metrics.steps ~= step:
      steps[step] = Step(
        time: time, fates: fates(arrived: workers, used: selected),
        // An untrusted projection may be long, and would be kept for many steps.
        projection: projection.count == Vector.projectionCount ? projection : [],
        noise: noise.count <= 2 && noise.allSatisfy { $0.isFinite && $0 >= 0 } ? noise : [])
    case .evaluated(let step, let accuracy, let loss, let figures) where metrics.steps ~= step:
      evaluations[step] = Evaluation(
        time: time, accuracy: accuracy.flatMap { 0...1 ~= $0 ? $0 : nil },
        loss: loss.flatMap { NodeSummary.isFigure($0) ? $0 : nil },
        metrics: NodeSummary.areNames(figures.keys) ? figures.filter { NodeSummary.isFigure($0.value) } : [:])
    case .counted(let step, let workers) where metrics.steps ~= step:
      needed[step] = quorums.workerIDs.map { worker in
        workers[worker].flatMap { counts in
          counts.isPossible(in: metrics.steps.upperBound) && counts.neededMicroseconds > 0
            ? Double(counts.neededMicroseconds) * 1e-6 : nil
        }
      }
    case .estimated(let step, let loss, let servers, _, let distances) where step > 0 && metrics.steps ~= step:
      joinedAt = joinedAt ?? step
      if losses.keeps(step) {
        // This line also represents those of skipped steps.
        usesKnown += Double(losses.stride)
        for server in servers where isServer(server) { uses[server.index] += Double(losses.stride) }
        if let loss, NodeSummary.isFigure(loss) { losses[step] = (time: time, value: loss) }
      }
      if self.distances.keeps(step - 1), !servers.isEmpty, servers.count == distances.count {
        var known = [Float](repeating: .nan, count: quorums.servers.count)
        for (server, distance) in zip(servers, distances) where isServer(server) {
          known[server.index] = Float(distance)
        }
        self.distances[step - 1] = known
      }
    default: break
    }
  }

  private func isServer(_ node: NodeID) -> Bool { node.role == .server && quorums.contains(node) }

  private func fates(arrived: [NodeID], used: [NodeID]) -> [Fate] {
    var fates = [Fate](repeating: .absent, count: quorums.workers.count)
    for (nodes, fate) in [(arrived, Fate.unused), (used, .used)] {
      for node in nodes where node.role == .worker && quorums.contains(node) { fates[node.index] = fate }
    }
    return fates
  }
}
