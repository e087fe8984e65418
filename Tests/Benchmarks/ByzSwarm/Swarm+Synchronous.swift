import ByzAdversary
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSimulation
import ByzTopology

extension Swarm {
  /// The random synchronous scenario of `seed`. In half of the scenarios Delta holds and faulty nodes treat all
  /// others alike, so that no step may miss an honest node. The other half is as hostile as asynchronous scenarios.
  ///
  /// - Parameters:
  ///   - seed: determines the scenario, and is the seed of the run.
  ///   - steps: the number of steps; by default 100, or fewer in one of ten scenarios.
  package static func synchronousScenario(seed: UInt64, steps: Int? = nil) -> Topology {
    var draw = Draw(seed: seed, isSynchronous: true)
    let isCalm = draw.happens(0.5)
    let quorums = draw.synchronousQuorums()
    let steps = steps ?? draw.steps()
    var training = draw.training(steps: steps)
    var slowness = draw.stream(.slowness)
    training.localSteps = slowness.localSteps()
    var faults = isCalm ? draw.uniformFaults(quorums, steps: steps) : draw.faults(quorums, steps: steps)
    var schedule = isCalm ? draw.calmSchedule(quorums) : draw.schedule(quorums, faults: faults, steps: steps)
    let delay =
      isCalm
      ? Int(2 * Simulation.maxStepTime(schedule.scaled(forLocalSteps: training.localSteps), quorums)) + 1
      : draw.pick([0, 2, 10, 50])
    var settings = ProtocolSettings(
      kind: .synchronous, graceMilliseconds: delay, startGraceMilliseconds: draw.pick([0, 20]),
      deltaMilliseconds: delay,
      retryMilliseconds: draw.pick([5, 20, 60]),
      retainedSteps: draw.pick([2, 2, 2, 3, 3, 5]))
    let rules: [any AggregationRule] = [MinimumDiameterAveraging(), CoordinatewiseMedian()]
    let dimension = draw.integer(1...3)
    if !isCalm {
      schedule.bandwidth = slowness.bandwidth(dimension: dimension)
      draw.addOutages(to: &schedule, &settings, quorums, steps: steps)
      draw.addReboots(to: &schedule, &settings, &faults, quorums, steps: steps)
    }
    draw.addLeaves(to: &schedule, quorums, faults: faults, steps: steps)
    return Topology(
      name: "synchronous-\(seed)", seed: seed, model: AnalyticProblem.quadratic(dimension: dimension, noise: 1),
      training: training, quorums: quorums, settings: settings, faults: faults,
      schedule: schedule, rule: draw.pick(rules))
  }
}

extension Draw {
  /// n_ps up to 12 and n_w up to 16, most often the minimum of 2 f + 1.
  fileprivate mutating func synchronousQuorums() -> Quorums {
    let byzantineServers = pick([0, 1, 1, 1, 1, 2, 2, integer(0...4)])
    let byzantineWorkers = pick([0, 1, 1, 1, 1, 2, 2, integer(0...6)])
    return Quorums(
      servers: (count(from: 2 * byzantineServers + 1, to: 12), byzantineServers),
      workers: (count(from: 2 * byzantineWorkers + 1, to: 16), byzantineWorkers),
      in: .synchronous)
  }

  fileprivate mutating func uniformFaults(_ quorums: Quorums, steps: Int) -> [NodeID: FaultSpecification] {
    var faults = faults(quorums, steps: steps)
    // A dictionary has no fixed order.
    for node in faults.keys.sorted() {
      faults[node] =
        switch integer(0...3) {
        case 0: FaultSpecification(name: "reversed")
        case 1: FaultSpecification(name: "random", parameters: ["scale": pick([0.01, 1, 1000])])
        default: FaultSpecification(name: "crash", parameters: ["step": Double(integer(0...steps))])
        }
    }
    return faults
  }

  fileprivate mutating func calmSchedule(_ quorums: Quorums) -> Schedule {
    var schedule = Schedule(delay: 0.1...milliseconds(upTo: 8), gradient: pick([0.1, 1, 5]))
    if happens(0.3) { for node in some(of: quorums.nodeIDs) { schedule.slow[node] = milliseconds(upTo: 10) } }
    return schedule
  }
}
