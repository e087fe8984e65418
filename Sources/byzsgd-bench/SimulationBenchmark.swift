import ByzBenchmark
import ByzNode
import ByzSimulation
import ByzTopology
import ByzWorkload
import Glibc

/// Compares the processor time of a simulated step with that of its gradients.
enum SimulationBenchmark {
  struct Results: BenchmarkReport {
    let topology: String
    /// The number of honest workers.
    let workers: Int
    /// d
    let dimension: Int
    /// A simulated step, without records and evaluations.
    let step: Timing
    /// A single gradient.
    let gradient: Timing

    /// `step` divided by the time of its gradients.
    var ratio: Double { step.median / (Double(workers) * gradient.median) }

    /// A table.
    var text: String {
      "\(topology), simulated: \(workers) honest workers, d = \(dimension); processor time, medians\n"
        + table([
          ["", "ms"], ["a step", milliseconds(step.median)],
          ["its gradients", milliseconds(Double(workers) * gradient.median)], ["step / gradients", fixed(ratio)],
        ])
    }
  }

  /// Measures simulated runs, without loading the data.
  ///
  /// - Parameters:
  ///   - topology: the run, with its faults.
  ///   - rounds: the number of measurements.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`, or errors of the data.
  static func run(_ topology: Topology, runs rounds: Int, showing progress: ProgressBar) throws -> Results {
    let common = CommonExamples()
    let gradient = PartBenchmark.gradient(of: topology)
    var steps: [Double] = []
    var gradients: [Double] = []
    try progress.repeating(rounds, [topology], name: \.name) { topology in
      let simulation = try Simulation(
        of: topology, observer: { _ in if progress.isInterrupted() { throw Interrupted() } },
        gradients: { try topology.gradientSource(of: $0, sharing: common) })
      let start = processorSeconds
      _ = try simulation.run()
      steps.append((processorSeconds - start) / Double(topology.training.steps))
      gradients.append(try gradient.run(0.5, progress.isInterrupted).seconds.median)
    }
    let honest = topology.quorums.workerIDs.count { topology.faults[$0] == nil }
    return Results(
      topology: topology.name, workers: honest, dimension: topology.model.dimension, step: Timing(steps),
      gradient: Timing(gradients))
  }

  /// Processor time of this process. `clock` counts microseconds on POSIX systems.
  private static var processorSeconds: Double { Double(clock()) / 1e6 }
}
