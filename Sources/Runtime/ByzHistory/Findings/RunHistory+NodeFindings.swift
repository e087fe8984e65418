import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzTopology

extension RunHistory {
  /// In fewer steps of a longer run, the start of a process decides how often an attacker is in time.
  private static let minAttackSteps = 20

  /// The nodes that differ from the others, according to the median of other nodes' observations.
  ///
  /// - Parameter workers: the summaries of the workers; empty while the run is unfinished.
  package func nodeFindings(workers: [RunSummary.Node]) -> [Finding] {
    let seen = isLedByWorkers ? countedObservations : observations(of: workers)
    let ofData = topology.dataFindings(in: directory.dataReports(in: topology))
    let ofWorkers = seen.compactMap { lateAttack(in: $0) ?? $0.finding(in: topology) }.filter { finding in
      switch finding {
      // A finding about its data explains why a worker counts little.
      case .underusedWorker, .lostStanding: !ofData.contains { $0.node == finding.node }
      default: true
      }
    }
    return ofData + distantServers + ofWorkers
  }

  /// What the servers have told the workers of a site that `isLedByWorkers`. Only that compares them with others.
  private var countedObservations: [WorkerObservation] {
    topology.quorums.workerIDs.filter { nodes[$0] != nil }.compactMap { worker -> WorkerObservation? in
      guard let counts = directory.readSummary(of: worker, in: topology)?.momentums, counts.steps > 0 else {
        return nil
      }
      return counts.observation(of: worker)
    }
  }

  private func lateAttack(in seen: WorkerObservation) -> Finding? {
    guard let fault = topology.faults[seen.worker], fault.needsArrival,
      seen.steps >= min(Self.minAttackSteps, topology.training.steps), seen.arrived < fault.addressedShare / 2
    else { return nil }
    return .lateAttacker(node: seen.worker, arrived: seen.arrived)
  }

  /// The medians of the honest servers' reports in the whole run, for each worker that has some.
  private func observations(of summaries: [RunSummary.Node]) -> [WorkerObservation] {
    let shares = momentumShares
    let known = shares.compactMap(\.self)
    let usualArrived = median(of: known.map(\.arrived)) ?? 0
    var usual = Finding.Influence(used: median(of: known.compactMap(\.weight)) ?? 0)
    // One site's summary lacks the other workers, and so their medians. A site never knows the others' sizes.
    if summaries.count == shares.count {
      usual.deviation = Deviation(medianOf: summaries.compactMap(\.deviation))
      usual.trainingExamples = site == nil ? summaries.compactMap(\.trainingExamples).upperMedian : nil
    }
    return topology.quorums.workerIDs.enumerated().compactMap { position, worker -> WorkerObservation? in
      guard let share = shares[position] else { return nil }
      let counts = honestServers.compactMap { $0.history.counts[worker] }.filter { $0.steps >= MomentumCounts.minSteps }
      func seconds(_ microseconds: (MomentumCounts) -> Int) -> Double {
        Double(counts.map(microseconds).upperMedian ?? 0) / 1e6
      }
      let name = worker.description
      let summary = summaries.first { $0.id == name }
      let own = Finding.Influence(
        used: share.weight ?? 0, deviation: summary?.deviation, trainingExamples: summary?.trainingExamples)
      return WorkerObservation(
        worker: worker, steps: share.steps, arrived: share.arrived, usualArrived: usualArrived,
        neededSeconds: seconds(\.neededMicroseconds), usualSeconds: seconds(\.medianNeededMicroseconds), own: own,
        usual: usual, demoted: share.demoted)
    }
  }

  private var distantServers: [Finding] {
    let servers = topology.quorums.serverIDs.enumerated().compactMap {
      position, server -> (id: NodeID, distance: Double)? in
      let joinedAt = joiningStep(of: server)
      let distances = honestWorkers.compactMap { worker -> Double? in
        let own = worker.history.distances.values.filter { $0.key >= joinedAt }
        // Untrusted numbers may be infinite or NaN.
        return median(of: own.values.map { Double($0[position]) }.filter(\.isFinite))
      }
      return median(of: withHonestMajority(distances)).map { (id: server, distance: $0) }
    }
    // Ten times the median server's distance, and at least a hundredth of the model's norm.
    let maxDistance = max(10 * (median(of: servers.map { $0.distance }) ?? 0), 0.01)
    return servers.filter { $0.distance > maxDistance }.map { .distantServer(node: $0.id, distance: $0.distance) }
  }
}
