import ByzNumerics
import ByzProtocol
import Foundation

/// A node's `metrics.jsonl`, downsampled. The file may be untrusted, so the size is bounded, and impossible numbers are
/// skipped.
package struct NodeHistory: Sendable {
  package struct Step: Sendable {
    /// In seconds since the run's start.
    package let time: Double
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

    package init(time: Double, accuracy: Double?, loss: Double?, metrics: [String: Double]) {
      self.time = time
      self.accuracy = accuracy
      self.loss = loss
      self.metrics = metrics
    }
  }

  /// How a node entered a generation.
  package struct Entry: Sendable {
    package let step: Int
    package let claimants: Set<NodeID>
  }

  private static let maxGenerations = 100
  private static let maxCompletions = 1_024

  package private(set) var metrics: MetricsFollower
  package var processes: ProcessHistory { metrics.processes }
  package var step: Int { metrics.step }
  private let role: Role
  private let quorums: Quorums
  private let evaluateEvery: Int
  private let noSteps: Tally
  private var hasStarted = false
  /// The step from which the node is a member. If its first process belongs to a resumed run, that is its first step,
  /// and `Int.max` until then.
  package private(set) var joinedAt = 0
  /// Its first step after the run was last resumed, and `Int.max` until then; 0 in a run that was never resumed.
  package private(set) var continuedAt = 0
  /// The counts of all steps, in groups. A sample of the steps would give wrong shares for anything periodic.
  package private(set) var tallies: Downsampled<Tally>

  /// When it has completed every `timeStride`-th step and the last one, in seconds since the run's start. They are in
  /// the order of time, so a step that was repeated after a restart appears twice.
  private var completions: [(step: Int, time: Double)] = []
  private var timeStride = 1

  // MARK: Of a server

  package private(set) var steps: Downsampled<Step>
  package private(set) var evaluations: Downsampled<Evaluation>
  /// The last counts of each worker.
  package private(set) var counts: [NodeID: MomentumCounts] = [:]
  /// The highest accuracy, which `evaluations` may lack in a long run.
  package private(set) var bestAccuracy: Double?
  /// The last `MetricsEvent.proven`.
  package private(set) var provenBound: Double?
  /// The last generations since the run was started or resumed, by number.
  package private(set) var generations: [Int: Entry] = [:]

  // MARK: Of a worker

  /// Losses of mini-batches by step, with the seconds since the run's start.
  package private(set) var losses: Downsampled<(time: Double, value: Double)>
  /// The loss of the first step, which `losses` may lack.
  package private(set) var initialLoss: Double?
  /// What a private worker has spent on the run, in the order of time. Of many values, the last ones.
  package private(set) var spending: [(step: Int, epsilon: Double)] = []
  /// By step and server: the distance of the server's model from the median, divided by the median's norm; NaN if
  /// unknown.
  package private(set) var distances: Downsampled<[Float]>

  // MARK: -

  /// - Parameter metrics: the reader of the file, which has not read anything yet.
  package init(of role: Role, in quorums: Quorums, _ training: TrainingParameters, reading metrics: MetricsFollower) {
    self.role = role
    self.quorums = quorums
    self.metrics = metrics
    evaluateEvery = training.evaluateEvery
    let maxCount = quorums.maxKeptSteps
    steps = Downsampled(maxCount: maxCount)
    evaluations = Downsampled(unit: evaluateEvery)
    losses = Downsampled(maxCount: maxCount)
    distances = Downsampled(unit: training.gatherEvery, maxCount: maxCount)
    tallies = Downsampled(maxCount: maxCount)
    noSteps = Tally(of: role, in: quorums)
  }

  package mutating func update(portion: Int) {
    var metrics = metrics
    metrics.update(portion: portion, { keeps($0, for: $1) }) { note($0, at: $1) }
    self.metrics = metrics
  }

  /// Takes the totals for which the file had no room, from the node's summary.
  package mutating func add(lastLines: [String]) {
    for line in lastLines.compactMap({ MetricsLine(Data($0.utf8)) }) {
      metrics.add(line.event)
      note(line.event, at: 0)
    }
  }

  /// When the node has completed some of its steps, in seconds since 1970 and in the order of time.
  package var stepTimes: [(step: Int, time: Double)] {
    processes.began.map { began in completions.map { ($0.step, began + $0.time) } } ?? []
  }

  private mutating func noteCompletion(of step: Int, at time: Double) {
    if completions.last?.step.isMultiple(of: timeStride) == false { completions.removeLast() }
    if completions.count >= Self.maxCompletions {
      timeStride = min(2 * timeStride, 1 << 40)
      completions = completions.filter { $0.step.isMultiple(of: timeStride) }.suffix(Self.maxCompletions * 3 / 4)
    }
    completions.append((step, time))
  }

  private func keeps(_ step: Int, for topic: MetricsLine.Topic) -> Bool {
    switch (role, topic) {
    case (_, .step), (_, .omitted), (.server, .counted), (.server, .evaluated): true
    default: false
    }
  }

  private mutating func note(_ event: MetricsEvent, at time: Double) {
    switch event {
    case .started: hasStarted = true
    case .continued:
      if !hasStarted { joinedAt = .max }
      hasStarted = true
      continuedAt = .max
      generations = [:]
    case .entered(let generation, let step, let claimants) where Bounds.isCount(generation) && metrics.steps ~= step:
      generations[generation] = Entry(step: step, claimants: Set(claimants.filter(quorums.contains)))
      if generations.count > Self.maxGenerations, let oldest = generations.keys.min() { generations[oldest] = nil }
    case .resumed(let step):
      steps.removeSteps(after: step)
      tallies.removeSteps(after: step)
      evaluations.removeSteps(after: step)
    case .omitted(let step, let omitted, let accuracy) where metrics.steps ~= step && omitted.isPossible(at: step):
      var tally = noSteps
      tally.add(omitted)
      tallies.add(tally, at: step)
      if let accuracy, 0...1 ~= accuracy { bestAccuracy = max(bestAccuracy ?? 0, accuracy) }
    case .updated(let step, _, _, let projection, let noise, _) where role == .server && metrics.steps ~= step:
      count(event, at: step)
      noteCompletion(of: step, at: time)
      guard steps.keeps(step) || step == metrics.steps.upperBound else { return }
      steps[step] = Step(
        time: time,
        // An untrusted projection may be long, and would be kept for many steps.
        projection: projection.count == Vector.projectionCount ? projection : [],
        noise: noise.count <= 2 && noise.allSatisfy { $0.isFinite && $0 >= 0 } ? noise : [])
    case .evaluated(let step, let accuracy, let loss, let reportedMetrics, _) where metrics.steps ~= step:
      if let accuracy, 0...1 ~= accuracy { bestAccuracy = max(bestAccuracy ?? 0, accuracy) }
      // The last step need not be a multiple of the interval.
      guard evaluations.keeps(step) || !step.isMultiple(of: evaluateEvery) || step == metrics.steps.upperBound else {
        return
      }
      evaluations[step] = Evaluation(
        time: time, accuracy: accuracy.flatMap { 0...1 ~= $0 ? $0 : nil },
        loss: loss.flatMap { Bounds.isMetric($0) ? $0 : nil },
        metrics: Bounds.areNames(reportedMetrics.keys)
          ? reportedMetrics.filter { Bounds.isMetric($0.value) } : [:])
    case .proven(let bound) where bound > 0 && Bounds.isMetric(bound): provenBound = bound
    case .spent(_, nil): spending = []
    case .spent(let step, let epsilon?) where metrics.steps ~= step && epsilon >= 0 && Bounds.isMetric(epsilon):
      if spending.count >= 2048 { spending.removeFirst(1024) }
      spending.append((step, epsilon))
    case .counted(let step, let workers) where metrics.steps ~= step:
      counts = workers.filter { quorums.contains($0.key) && $0.value.isPossible(in: metrics.steps.upperBound) }
    case .estimated(let step, let loss, let servers, _, let distances) where step > 0 && metrics.steps ~= step:
      count(event, at: step)
      noteCompletion(of: step, at: time)
      if step == 1, let loss, Bounds.isMetric(loss) { initialLoss = loss }
      if losses.keeps(step), let loss, Bounds.isMetric(loss) { losses[step] = (time: time, value: loss) }
      // A line has the number of completed steps, one more than the step of the models that the worker used.
      if self.distances.keeps(step - 1), !servers.isEmpty, servers.count == distances.count {
        var known = [Float](repeating: .nan, count: quorums.servers.count)
        for (server, distance) in zip(servers, distances) where server.role == .server {
          if let position = quorums.position(of: server) { known[position] = Float(distance) }
        }
        self.distances[step - 1] = known
      }
    default: break
    }
  }

  private mutating func count(_ event: MetricsEvent, at step: Int) {
    if joinedAt == .max { joinedAt = step }
    if continuedAt == .max { continuedAt = step }
    var tally = noSteps
    tally.count(event)
    if tally.steps > 0 { tallies.add(tally, at: step) }
  }
}
