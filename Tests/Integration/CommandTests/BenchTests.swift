import ByzSystem
import Foundation
import TestSupport
import Testing

@testable import CommandSupport
@testable import byzsgd_bench

/// Checks that the results of the benchmarks are consistent. Their values depend on the host.
@Suite(.slow, .serialized) struct BenchTests {
  private let topology = "\(Repository.root)/topologies/quadratic.yaml"

  private func bench(_ arguments: [String]) throws -> Program.Result {
    try Running(arguments, program: Program.benchPath).wait()
  }

  private func bench(_ arguments: String...) throws -> Program.Result { try bench(arguments) }

  private func decode<Results: Decodable>(_ type: Results.Type, _ text: String) throws -> Results {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: Data(text.utf8))
  }

  /// Hostile peers connect to every server. The run completes, they are counted, and servers need no more memory.
  @Test func linksUnderAttack() throws {
    let result = try bench(
      "links", topology, "--runs", "1", "--set", "training.steps=200", "--hostile", "150", "--json", "--quiet"
    )
    #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
    let report = try decode(LinksBenchmark.Results.self, result.output)
    #expect(report.rows.map(\.way) == [.open, .protected, .attacked] && report.hostileConnectionsPerSecond == 150)
    #expect(report.rows.allSatisfy { $0.stepsPerSecond.median > 0 && $0.cpuSeconds.median > 0 })
    let calm = report.rows[1]
    let attacked = report.rows[2]
    #expect(attacked.refused > calm.refused + 100)
    #expect(try #require(attacked.serverBytes) < (#require(calm.serverBytes)) + (32 << 20))
    #expect(report.attackedRatio == attacked.stepsPerSecond.median / calm.stepsPerSecond.median)
    #expect(try bench("links", topology, "--hostile", "1").status == 64)
  }

  @Test func aggregation() throws {
    let result = try bench(
      "aggregation", "--rule", "mda", "--rule", "{rule: median, before: [nnm]}", "--inputs", "5", "--inputs",
      "7",
      "--dimension", "1000", "--seconds", "0.01", "--json", "--quiet")
    #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
    let report = try decode(AggregationBenchmark.Results.self, result.output)
    #expect(report.threads > 0)
    #expect(report.rows.map(\.rule) == ["mda", "median after nnm", "mda", "median after nnm"])
    #expect(report.rows.map(\.inputs) == [5, 5, 7, 7] && report.rows.map(\.byzantine) == [1, 1, 2, 2])
    for row in report.rows {
      #expect(row.dimension == 1000 && row.oneThread.median > 0 && row.allThreads.median > 0)
    }
  }

  /// The search comes close to the proven bound of a rule, and finds none for a rule without one.
  @Test func resilience() throws {
    let result = try bench(
      "resilience", "--rule", "mda", "--rule", "average", "--inputs", "5", "--dimension", "1", "--choices",
      "20000", "--json", "--quiet")
    #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
    let report = try decode(ResilienceBenchmark.Results.self, result.output)
    let mda = report.findings[0]
    let average = report.findings[1]
    let reached = try #require(mda.worstLambda)
    #expect(mda.byzantine == 2 && mda.lambda == 4.0 / 3 && reached > 1.2 && reached <= 4.0 / 3 + 1e-4)
    #expect(average.lambda == nil && average.kappa == nil && average.worstLambda ?? .infinity > 1000)
    #expect(!report.isBroken)
  }

  @Test func search() throws {
    let result = try bench(
      "search", "--inputs", "20", "--byzantine", "6", "--graphs", "5", "--json", "--quiet")
    #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
    let report = try decode(SearchBenchmark.Results.self, result.output)
    #expect(report.inputs == 20 && report.byzantine == 6 && report.rows.map(\.degree) == Array(3...12))
    for row in report.rows { #expect(row.seconds.count == 5 && row.seconds.highest > 0) }
  }

  @Test(arguments: [
    (["aggregation", "--inputs", "0"], "--inputs must be from 1 to 1000"),
    (["aggregation", "--seconds", "0"], "--seconds must be greater than 0"),
    (["aggregation", "--rule", "{rule: mda, before: nnm}"], "before: must be a list"),
    (["resilience", "--choices", "0"], "--choices must be at least 1"),
    (["resilience", "--dimension", "1001"], "--dimension must be from 1 to 1000"),
    (["search", "--byzantine", "50"], "--byzantine from 1 to less than half"),
  ])
  func wrongUsageOfRuleBenchmarks(arguments: [String], message: String) throws {
    let result = try bench(arguments)
    #expect(result.status == 64 && result.errors.contains(message), "\(result.errors)")
  }

  @Test func growth() throws {
    let sizes = [(2, 1, 10), (2, 4, 2_000)].map {
      ScalingBenchmark.Size(servers: $0.0, workers: $0.1, dimension: $0.2)
    }
    func run(unless isInterrupted: Bool) throws -> ScalingBenchmark.Results {
      let progress = ProgressBar(on: Display(isQuiet: true), unless: { isInterrupted })
      return try ScalingBenchmark.run(sizes, executable: Program.path, showing: progress)
    }
    let report = try run(unless: false)
    #expect(report.rows.map(\.size) == sizes)
    for row in report.rows {
      #expect(row.step > 0 && row.server > row.serverMachine && row.serverMachine > 0)
      #expect(row.serverPerElement == row.server / Double(row.size.workers * row.size.dimension))
      #expect(row.workerPerElement == row.worker / Double(row.size.servers * row.size.dimension))
    }
    #expect(report.text.contains("ns / (n_ps d)"))
    #expect(throws: Interrupted.self) { try run(unless: true) }
  }

  @Test func tables() throws {
    let result = try bench("aggregation", "--rule", "mda", "--inputs", "5", "--dimension", "10", "--seconds", "0.01")
    #expect(result.status == 0, "\(result.errors)")
    #expect(result.output.contains("ms, 1 thread"))
    #expect(result.errors.contains("[....................] 0/1  mda, n = 5"))
  }

  /// Benchmarks ignore the faults of the topology, which may name nodes that it no longer has.
  @Test func faultsAreIgnored() throws {
    let options = try BenchTopology.parse([topology, "--set", "workers={count: 4, byzantine: 1}"])
    #expect(try options.readSteps().faults.isEmpty)
  }

  @Test(arguments: [
    ("links TOPOLOGY --runs 0", "--runs must be from 1 to 1000"),
    ("links TOPOLOGY --set training.steps=1", "training.steps: must be at least 2 to measure a step"),
    ("links nowhere.yaml", "nowhere.yaml"),
    ("links TOPOLOGY --set simulation.gradient_ms=5", "simulation.gradient_ms=5: this is for simulated runs"),
    ("links TOPOLOGY --fault worker-0=reversed", "Unknown option '--fault'"),
  ])
  func wrongUsageIsExplained(arguments: String, message: String) throws {
    let words = arguments.split(separator: " ").map { $0 == "TOPOLOGY" ? topology : String($0) }
    let result = try bench(words)
    #expect(result.status == 64 && result.errors.contains(message), "\(result.errors)")
  }

  /// Before the first launch, and in the middle of it.
  @Test(.timeLimit(.minutes(10)), arguments: [false, true]) func canBeInterrupted(inALaunch: Bool) throws {
    // A signal that arrives while a launch is being prepared takes effect after that launch.
    let steps = inALaunch ? 1_000_000 : 100
    let run = try Running(["links", topology, "--set", "training.steps=\(steps)"], program: Program.benchPath)
    #expect(run.waits(for: "0/9"))
    let process = run.process.processIdentifier
    while inALaunch && run.process.isRunning && !hasLaunched(process) { sched_yield() }
    run.process.interrupt()
    // Another thread prepares the launch for signals. On a busy host, it can finish after the first node has started.
    if try !waitForEnd(of: process) { run.process.interrupt() }
    let result = try run.wait()
    #expect(result.status == 130 && result.output.isEmpty)
  }

  /// Whether the process `pid` has started a node.
  private func hasLaunched(_ pid: pid_t) -> Bool {
    ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).contains { process in
      let arguments = (try? readNamedFile("/proc/\(process)/cmdline", atMost: 1 << 16)) ?? Data()
      return String(decoding: arguments, as: UTF8.self).contains("--launched-by\0\(pid)\0")
    }
  }
}
