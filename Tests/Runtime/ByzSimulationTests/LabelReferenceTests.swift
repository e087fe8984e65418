import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzSimulation

/// The exchange of class shares in whole runs. Worker i has 100 (i + 1) of its 1,000 examples in the second class.
@Suite struct LabelReferenceTests {
  private struct Source: GradientSource {
    let labels = LabelAdjuster(.adjusted, hasPublicExamples: false)

    init(worker: Int) { labels?.count(ClassCounts(own: [900 - 100 * worker, 100 + 100 * worker])) }

    func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) -> GradientSample {
      var sample = GradientSample(gradient: parameters, loss: 0)
      labels?.complete(&sample)
      return sample
    }
  }

  /// The share of the second class in the reference to which worker-0 adjusts its labels in the end.
  private func referenceShare(_ assignments: [String] = [], faults: [String] = []) throws -> Double {
    let text = """
      model: {analytic: quadratic, dimension: 3}
      training: {steps: 20}
      servers: {count: 5}
      workers: {count: 7}
      """
    let topology = try Topology(yaml: text, file: "job.yaml", overriding: assignments, faults: faults)
      .with { $0.training.balance = .adjusted }
    let sources = (0..<7).map(Source.init)
    let result = try Simulation(of: topology, gradients: { sources[$0.index] }).run()
    #expect(result.violations.isEmpty)
    // The weights are in proportion to (reference / own share)^(3/4).
    let weights = try #require(sources[0].labels?.adjustment?.weights)
    let ratio = (weights[1] / weights[0]) * (weights[1] / weights[0])
    let odds = cbrt(ratio * ratio) / 9
    return odds / (1 + odds)
  }

  @Test(arguments: ProtocolKind.allCases) func workersGetTheMean(kind: ProtocolKind) throws {
    #expect(try abs(referenceShare(["protocol=\(kind)"]) - 0.4) < 1e-4)
  }

  /// The honest workers have from 10 to 50 %, and the liars claim 100 %.
  @Test(arguments: ["false-shares:label=1", "little-is-enough + false-shares:label=1", "arbitrary", "silent"])
  func attackersLeaveItBetweenHonestShares(fault: String) throws {
    let share = try referenceShare(faults: ["worker-5-6=\(fault)", "server-4=false-shares:label=1"])
    #expect((fault.contains("false-shares") ? 0.35 : 0.2)...0.5 ~= share)
  }
}
