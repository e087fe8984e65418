import ByzHistory
import ByzAggregation
import ByzModels
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSimulation

/// A quadratic problem in which some workers have bad data.
private struct PatchyProblem: Workload {
  struct BadExample: Error, CustomStringConvertible {
    let description = "line 7 of ages.csv is empty"
  }

  var problem = AnalyticProblem.quadratic(dimension: 3, noise: 1)
  /// The steps with non-finite gradients, by worker.
  var lost: [Int: ClosedRange<Int>] = [:]
  /// The first step without a gradient, by worker.
  var failing: [Int: Int] = [:]

  var tensors: [ParameterShape] { problem.tensors }
  var digestInput: [String] { problem.digestInput }
  var yaml: (model: String, data: String?) { problem.yaml }

  /// If a server has its own data directory, the directory's name is the loss of every model.
  func evaluator(in run: WorkloadRun) -> any Evaluator {
    guard let loss = run.dataPath.flatMap({ Double($0) }) else { return problem.evaluator(in: run) }
    return Finding(loss: loss)
  }

  private struct Finding: Evaluator {
    let loss: Double

    func evaluate(_ parameters: Vector) -> Evaluation { Evaluation(loss: loss) }
  }

  func gradientSource(of worker: Int, in run: WorkloadRun) -> any GradientSource {
    Source(source: problem.gradientSource(of: worker, in: run), lost: lost[worker], failsAt: failing[worker])
  }

  private struct Source: GradientSource {
    let source: any GradientSource
    let lost: ClosedRange<Int>?
    let failsAt: Int?

    func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
      -> GradientSample
    {
      if let failsAt, step >= failsAt { throw BadExample() }
      if lost?.contains(step) == true { return GradientSample(gradient: Vector([1, .nan, .infinity]), loss: .nan) }
      return try source.gradient(at: parameters, step: step, draw: draw, poison: poison, work: work)
    }
  }
}

private func topology(_ problem: PatchyProblem, in mode: ProtocolKind = .paper, steps: Int = 40) -> Topology {
  Topology(
    name: "patchy", seed: 1, model: problem,
    training: TrainingParameters(
      steps: steps, gatherEvery: 5, learningRate: LearningRate(initial: 0.2),
      momentum: Momentum(coefficient: 0.5, form: .dampened), batch: 1, evaluateEvery: steps),
    quorums: Quorums(servers: (5, 1), workers: (7, 2), in: mode),
    settings: ProtocolSettings(
      kind: mode, graceMilliseconds: 0, startGraceMilliseconds: 0, deltaMilliseconds: 200,
      retryMilliseconds: 20, lingerMilliseconds: 10_000_000, retainedSteps: 3),
    rule: MinimumDiameterAveraging())
}

private let modes: [ProtocolKind] =
  [.paper, .synchronous]

/// Non-finite gradients.
@Suite struct LostGradientTests {
  private func run(_ topology: Topology) throws -> (result: Simulation.Result, lost: [NodeID: [Int]]) {
    var lost: [NodeID: [Int]] = [:]
    let simulation = try Simulation(
      of: topology,
      observer: { occurrence in
        if case .reported(.nonFinite(let step)) = occurrence.what { lost[occurrence.node, default: []].append(step) }
      }, gradients: { try GradientPlan.source(of: $0, in: topology) })
    return (try simulation.run(), lost)
  }

  @Test(arguments: modes, [0...0, 7...7, 20...28])
  func someLostGradientsDoNotMatter(mode: ProtocolKind, steps: ClosedRange<Int>) throws {
    let (result, lost) = try run(topology(PatchyProblem(lost: [0: steps, 3: steps]), in: mode))
    #expect(result.violations == [] && Set(result.steps.values) == [40])
    #expect(lost == [.worker(0): Array(steps), .worker(3): Array(steps)])
  }

  @Test(arguments: modes) func aWorkerWithMostlyLostGradientsEnds(mode: ProtocolKind) throws {
    let (result, _) = try run(topology(PatchyProblem(lost: [2: 5...39]), in: mode))
    #expect(result.violations.map(\.invariant) == [.survival] && result.violations.first?.node == .worker(2))
    #expect(result.steps[.worker(2)] == 15 && result.steps.count { $0.value == 40 } == 11)
  }
}

/// Simulated runs get the same results as real ones. Two of the seven workers may be lost.
@Suite struct LostWorkerTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private func run(_ problem: PatchyProblem, data: [NodeID: String] = [:]) throws -> RunSummary {
    let placed = topology(problem).placing(data.mapValues { NodePlacement(dataPath: $0) }, security: .none)
    return try SimulatedRun(placed, directory: directory, display: Display(isQuiet: true)).run()
  }

  @Test func everyServerMeasuresWithItsOwnData() throws {
    let summary = try run(PatchyProblem(), data: [.server(1): "7", .server(3): "9", .server(4): "9"])
    let losses = summary.servers.map(\.loss)
    #expect(losses[1] == 7 && losses[3] == 9 && losses[4] == 9, "\(losses)")
    #expect(try #require(losses[0]) < 5 && #require(losses[2]) < 5, "\(losses)")
  }

  @Test func theOtherNodesContinue() throws {
    let summary = try run(PatchyProblem(lost: [1: 3...39], failing: [4: 8]))
    #expect(summary.outcome == .completed && summary.reasons == [] && summary.steps == 40)
    #expect(summary.lost == ["worker-1", "worker-4"])
    #expect(summary.workers[1].step == 13 && summary.workers[4].step == 8)
    let reason = try String(
      contentsOfFile: "\(directory.nodeDirectory(of: .worker(4)))/private-summary.json", encoding: .utf8)
    #expect(reason.contains("the gradient of step 8 failed: line 7 of ages.csv is empty"))
  }

  @Test func oneMoreLostWorkerEndsTheRun() throws {
    let summary = try run(PatchyProblem(failing: [1: 3, 4: 8, 5: 20]))
    #expect(summary.outcome == .failed && summary.lost == ["worker-1", "worker-4", "worker-5"])
    #expect(
      summary.reasons.first?.hasPrefix("lost worker-1, worker-4, worker-5: a step needs 5 of 7 workers")
        == true)
    #expect(summary.reasons.dropFirst().first?.contains("worker-1: the gradient of step 3 failed") == true)
    #expect((19...21).contains(summary.steps))
  }

  @Test func aModelThatDivergesEndsTheRun() throws {
    let summary = try run(PatchyProblem(lost: [0: 5...39, 1: 5...39, 2: 5...39]))
    #expect(summary.outcome == .diverged && summary.lost == [] && (14...16).contains(summary.steps))
    #expect(summary.reasons.first?.contains("most of its recent gradients were non-finite at step 15") == true)
  }
}
