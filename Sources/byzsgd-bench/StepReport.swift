import ByzNumerics
import ByzRecord
import ByzTopology
import Foundation

/// The cost of a step and its lower bound. Times are in seconds, medians over the runs.
struct StepReport: BenchmarkReport {
  let topology: String
  let runs: Int
  /// d
  let dimension: Int
  let servers: Int
  let workers: Int
  let cores: Int
  /// A step of the slowest honest server, the mean over the run.
  let step: Timing
  /// Bytes that all nodes send per step.
  let bytes: Int
  /// The speed of a bare libzmq loop.
  let bytesPerSecond: Double
  /// A single gradient, without other load.
  let gradient: Timing
  /// An evaluation on the whole test set, without other load. Servers evaluate in the background.
  let evaluation: Timing
  /// The time for `bytes` at `bytesPerSecond`.
  let bytesSeconds: Double
  /// The gradients of a step on all cores.
  let gradientsSeconds: Double
  /// `step` divided by the sum of `bytesSeconds` and `gradientsSeconds`.
  let ratio: Double
  /// CPU time per step: all nodes together, and the costliest server and worker.
  let cpu: [String: CPUTime]
  /// The cost of the defence on one host.
  let onOneMachine: Defence
  /// The cost of the defence over TCP, as between hosts.
  let acrossMachines: Defence
  let secondsToFirstStep: Timing
  /// Proportional memory of all nodes together.
  let memory: [RunSummary.MemoryAtStep]

  /// Compares the run with the same workers under one trusted server that averages.
  struct Defence: Codable, Sendable {
    let step: Timing
    let undefendedStep: Timing
    /// The highest CPU time per step of any node.
    let largest: Double
    let undefendedLargest: Double
    /// `largest` divided by `undefendedLargest`.
    let ratio: Double

    init(_ runs: Runs) {
      step = stepTiming(runs.defended)
      undefendedStep = stepTiming(runs.undefended)
      largest = maxTime(runs.defended)
      undefendedLargest = maxTime(runs.undefended)
      ratio = largest / undefendedLargest
    }
  }

  struct Runs {
    var defended: [RunSummary] = []
    var undefended: [RunSummary] = []
  }

  init(
    _ topology: Topology, secondsPerByte: Timing, gradient: Timing, evaluation: Timing, local: Runs, tcp: Runs
  ) {
    let runs = local.defended
    self.topology = topology.name
    self.runs = runs.count
    dimension = topology.model.dimension
    servers = topology.quorums.servers.count
    workers = topology.quorums.workers.count
    cores = ProcessInfo.processInfo.activeProcessorCount
    step = stepTiming(runs)
    bytes = Int(Timing(runs.map { Double($0.bytesSent.values.reduce(0, +)) / Double(max($0.steps, 1)) }).median)
    bytesPerSecond = 1 / secondsPerByte.median
    self.gradient = gradient
    self.evaluation = evaluation
    bytesSeconds = Double(bytes) * secondsPerByte.median
    gradientsSeconds = gradient.median * Double(workers) / Double(min(cores, workers))
    ratio = step.median / (bytesSeconds + gradientsSeconds)
    cpu = Dictionary(uniqueKeysWithValues: ["all", "server", "worker"].map { ($0, Self.time($0, in: runs)) })
    onOneMachine = Defence(local)
    acrossMachines = Defence(tcp)
    secondsToFirstStep = Timing(runs.compactMap(\.secondsToFirstStep))
    let samples = Dictionary(grouping: runs.flatMap(\.memoryOverTime), by: \.step)
    memory = samples.sorted { $0.key < $1.key }.map { step, samples in
      let bytes = Timing(samples.map { Double($0.proportionalBytes) }).median
      return RunSummary.MemoryAtStep(step: step, proportionalBytes: Int(bytes))
    }
  }

  private static func time(_ key: String, in runs: [RunSummary]) -> CPUTime {
    let times = runs.compactMap { $0.cpuSecondsPerStep[key] }
    return CPUTime.parts.reduce(into: CPUTime()) { time, part in
      time[keyPath: part.0] = median(of: times.map { $0[keyPath: part.0] }) ?? 0
    }
  }
}

private func maxTime(_ runs: [RunSummary]) -> Double {
  let times = runs.map { run in ["server", "worker"].compactMap { run.cpuSecondsPerStep[$0]?.total }.max() }
  return median(of: times.compactMap(\.self)) ?? 0
}

private func stepTiming(_ runs: [RunSummary]) -> Timing {
  Timing(runs.map { ($0.seconds ?? 0) / Double(max($0.steps - 1, 1)) })
}
