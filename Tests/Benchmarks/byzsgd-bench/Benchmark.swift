import ArgumentParser
import ByzAggregation
import ByzCommands
import ByzPythonBridge
import ByzSites
import ByzSystem
import ByzTopology
import Foundation

struct BenchTopology: ParsableArguments {
  @Argument(
    help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String

  @OptionGroup var fields: FieldOverrides

  @OptionGroup var code: CodeOption

  /// Reads the topology without its faults.
  ///
  /// - Throws: `UsageFailure` if there are too few steps to measure their time.
  func readSteps() throws -> Topology {
    try fields.checkForRealRun()
    let topology = try code.choice().prepare(self.topology, overriding: ["faults={}"] + fields.assignments)
    try require(topology.training.steps > 1, "training.steps: must be at least 2 to measure a step")
    return topology
  }
}

struct BenchOutput: ParsableArguments {
  @Flag(help: "Show no progress.")
  var quiet = false

  @Flag(help: "Print the results as JSON. Times are in seconds, sizes in bytes.")
  var json = false
}

protocol Benchmark: Command {
  var output: BenchOutput { get }

  func measure(showing progress: ProgressBar) throws -> any BenchmarkReport
}

extension Benchmark {
  func perform() throws -> Int32 {
    let interruption = Interruption()
    defer { interruption.cancel() }
    do {
      let display = Display(isQuiet: output.quiet)
      let report = try measure(showing: ProgressBar(on: display, unless: { interruption.isRaised }))
      // The measurements of a function that has failed are invalid.
      if let failure = CustomFunctions.shared.failure { throw failure }
      try StandardOutput.write(output.json ? JSON.text(of: report) : Data("\(report.text)\n".utf8))
      return interruption.isRaised ? ExitStatus.interrupted : report.isBroken ? ExitStatus.failed : ExitStatus.completed
    } catch is Interrupted {
      return ExitStatus.interrupted
    }
  }
}

/// The rules of a benchmark, and their inputs.
struct BenchSubjects: ParsableArguments {
  @Option(name: .customLong("rule"), help: "A rule, as in training.aggregation. Repeatable.")
  var rules: [String] = []

  @Option(name: .customLong("inputs"), help: "n, the number of vectors. Repeatable.")
  var counts: [Int] = []

  @Option(name: .customLong("dimension"), help: "d, the number of elements of a vector. Repeatable.")
  var dimensions: [Int] = []

  func chosenRules() throws -> [any AggregationRule] {
    try rules.isEmpty
      ? AggregationBenchmark.defaultRules
      : rules.map { rule in try checkingUsage { try AggregationRules.rule(spelled: rule, by: "--rule") } }
  }

  func counts(defaultValue: [Int], atMost limit: Int) throws -> [Int] {
    try checked(counts.isEmpty ? defaultValue : counts, atMost: limit, option: "--inputs")
  }

  func dimensions(defaultValue: [Int], atMost limit: Int) throws -> [Int] {
    try checked(dimensions.isEmpty ? defaultValue : dimensions, atMost: limit, option: "--dimension")
  }

  private func checked(_ numbers: [Int], atMost limit: Int, option: String) throws -> [Int] {
    try require(numbers.allSatisfy { (1...limit).contains($0) }, "\(option) must be from 1 to \(limit)")
    return numbers
  }
}
