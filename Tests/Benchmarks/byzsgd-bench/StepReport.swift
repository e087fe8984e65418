import ByzNumerics
import ByzRunStore
import ByzTopology
import Foundation

/// The cost of a step. Times are in seconds, medians over the runs.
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
  /// CPU time per step: all nodes together, and the costliest server and worker.
  let cpu: [String: CPUTime]
  /// The cost of the defence on one host.
  let onOneMachine: Defence
  /// The cost of the defence over TCP, as between hosts.
  let acrossMachines: Defence
  let secondsToFirstStep: Timing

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

  init(_ topology: Topology, local: Runs, tcp: Runs) {
    let runs = local.defended
    self.topology = topology.name
    self.runs = runs.count
    dimension = topology.model.dimension
    servers = topology.quorums.servers.count
    workers = topology.quorums.workers.count
    cores = ProcessInfo.processInfo.activeProcessorCount
    step = stepTiming(runs)
    bytes = Int(Timing(runs.map { Double($0.bytesSent.values.reduce(0, +)) / Double(max($0.steps, 1)) }).median)
    cpu = Dictionary(uniqueKeysWithValues: ["all", "server", "worker"].map { ($0, Self.time($0, in: runs)) })
    onOneMachine = Defence(local)
    acrossMachines = Defence(tcp)
    secondsToFirstStep = Timing(runs.compactMap(\.secondsToFirstStep))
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
