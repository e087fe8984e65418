// byzsgd-bench is the developers' program. Its commands time whole steps, links and aggregation rules, search for
// inputs that violate a rule's proven guarantee, and run the scenarios of ByzSwarm. Each `Benchmark` returns a
// `BenchmarkReport`, which is printed as text or as JSON.
//
// Benchmarks with real nodes start the program `byzsgd` beside this one, so both must be built. A search that finds a
// violation exits with a failure, so tests can run it.

import ArgumentParser
import ByzCommands
import ByzSystem
import Foundation

/// The developers' program, with benchmarks and searches for bugs. It is not shipped.
@main
struct Benchmarks: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "byzsgd-bench", abstract: "Measure ByzSGD, and search for bugs in it.",
    subcommands: [
      BenchAggregation.self, BenchLinks.self, BenchScaling.self, BenchResilience.self, BenchSearch.self,
      SwarmCommand.self,
    ])

  static func main() { runProgram() }
}

/// The program that runs nodes.
private func nodeProgram() throws -> String {
  let path = try URL(filePath: runningProgram()).deletingLastPathComponent().appending(path: "byzsgd").path
  try require(access(path, X_OK) == 0, "\(path) is missing; build both programs with scripts/build")
  return path
}

struct BenchAggregation: Benchmark {
  static let configuration = CommandConfiguration(
    commandName: "aggregation", abstract: "Measure the speed of aggregation rules.",
    discussion: """
      By default, measures every rule, and the trimmed mean after every pre-aggregation, on 5, 7, 11 and 15 vectors of \
      79,510 and of 1,000,000 random numbers. f is the largest value that the rule permits, at most a third of n. \
      Each rule runs with one thread, and with a thread for each core.
      """)

  @OptionGroup var subjects: BenchSubjects
  @OptionGroup var output: BenchOutput

  @Option(help: "How long to measure each row, in seconds.")
  var seconds = 0.3

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport {
    try require(seconds > 0 && seconds <= 3600, "--seconds must be greater than 0 and at most 3600")
    let settings = AggregationBenchmark.drawn(
      try subjects.chosenRules(), inputs: try subjects.counts(defaultValue: [5, 7, 11, 15], atMost: 1000),
      dimensions: try subjects.dimensions(defaultValue: [79_510, 1_000_000], atMost: 100_000_000))
    return try AggregationBenchmark.run(settings, seconds: seconds, showing: progress)
  }
}

struct BenchLinks: Benchmark {
  static let configuration = CommandConfiguration(
    commandName: "links",
    abstract: "Measure the cost of protected links, and the speed of a run under attack.",
    discussion: """
      The topology runs without its faults in real processes over TCP on this host: with open links, with links \
      protected by CURVE, and with protected links under attack. The agreed protocol has no open links, so \
      paper takes its place.

      The attackers have no valid key, and connect to every server again and again. Some stay connected and send \
      nothing, random bytes, or a byte now and then. Some announce a frame of 2 GB, and some speak ZeroMQ without a \
      key or with an unknown one. They use CPU time of the same host.
      """)

  @OptionGroup var options: BenchTopology
  @OptionGroup var output: BenchOutput

  @Option(help: "The number of repetitions.")
  var runs = 3

  @Option(help: "The number of hostile connections to each server in a second.")
  var hostile = 300

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport {
    try require((1...1000).contains(runs), "--runs must be from 1 to 1000")
    try require((15...10_000).contains(hostile), "--hostile must be from 15 to 10000")
    return try LinksBenchmark.run(
      options.readSteps(), runs: runs, hostileConnections: hostile, executable: nodeProgram(), showing: progress)
  }
}

struct BenchScaling: Benchmark {
  static let configuration = CommandConfiguration(
    commandName: "scaling", abstract: "Measure how the cost of a step grows with workers, servers and parameters.",
    discussion: """
      Runs real processes with a trivial gradient, and up to 200 workers and 10 million parameters. Needs about 12 GB \
      of memory.
      """)

  @OptionGroup var output: BenchOutput

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport {
    try ScalingBenchmark.run(executable: nodeProgram(), showing: progress)
  }
}

struct BenchResilience: Benchmark {
  static let configuration = CommandConfiguration(
    commandName: "resilience", abstract: "Search for violations of the proven guarantees of aggregation rules.",
    discussion: """
      Draws honest and Byzantine vectors, with the largest f that a rule permits, and improves the worst cases that it \
      finds. Prints the coefficients lambda and kappa of the worst cases beside the proven ones. By default, tests \
      every rule, and the trimmed mean after every pre-aggregation, with 7 and 11 vectors of 1 and of 3 elements. Exit \
      status: 1 if a guarantee is violated.
      """)

  @OptionGroup var subjects: BenchSubjects
  @OptionGroup var output: BenchOutput

  @Option(help: "The number of cases that each search tries.")
  var choices = 100_000

  @Option(help: "The seed for drawing vectors.")
  var seed: UInt64 = 1

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport {
    try require(choices > 0, "--choices must be at least 1")
    return try ResilienceBenchmark.run(
      subjects.chosenRules(), inputs: subjects.counts(defaultValue: [7, 11], atMost: 100),
      dimensions: subjects.dimensions(defaultValue: [1, 3], atMost: 1000), choices: choices, seed: seed,
      showing: progress)
  }
}

struct BenchSearch: Benchmark {
  static let configuration = CommandConfiguration(
    commandName: "search", abstract: "Measure the exact search of mda on difficult inputs.",
    discussion: """
      Byzantine workers can choose vectors for which it takes long to find the n - f that are closest together. This \
      command draws the slowest known kind, random graphs of several degrees, and measures the search.
      """)

  @OptionGroup var output: BenchOutput

  @Option(help: "n, the number of points.")
  var inputs = 100

  @Option(help: "f, the number of points that may be Byzantine.")
  var byzantine = 33

  @Option(help: "The number of graphs of each degree.")
  var graphs = 300

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport {
    try require(
      (3...1000).contains(inputs) && byzantine >= 1 && 2 * byzantine < inputs && (1...1_000_000).contains(graphs),
      "--inputs must be from 3 to 1000, --byzantine from 1 to less than half of that, --graphs at least 1")
    return try SearchBenchmark.run(inputs: inputs, tolerating: byzantine, graphs: graphs, showing: progress)
  }
}
