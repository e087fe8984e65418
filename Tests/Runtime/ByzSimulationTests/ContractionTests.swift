import ByzNumerics
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation

/// Gathers must bring honest servers closer, even while workers and servers collude to keep them apart.
@Suite struct ContractionTests {
  /// With plain medians, gathers leave the whole distance.
  @Test(arguments: [(5, 1, "server-4"), (9, 2, "server-7-8")])
  func everyGatherContracts(servers: (count: Int, byzantine: Int, attackers: String)) throws {
    let text = """
      model: {analytic: quadratic, dimension: 5}
      training: {steps: 40, gather_every: 5}
      servers: {count: \(servers.count), byzantine: \(servers.byzantine)}
      workers: {count: 7, byzantine: 2}
      protocol: paper
      simulation: {gradient_ms: 100}
      faults: {worker-5-6: wedge, \(servers.attackers): wedge}
      """
    let topology = try Topology(yaml: text, file: "/t.yaml")
    var before: [Int: [Vector]] = [:]
    var after: [Int: [Vector]] = [:]
    for occurrence in watch(topology).occurrences where topology.faults[occurrence.node] == nil {
      switch occurrence.what {
      case .sent(.vector(.gatherModel, let step, let model), _): before[step + 1, default: []].append(model)
      case .reported(.updated(let step, let model, _, _, _)): after[step, default: []].append(model)
      default: break
      }
    }
    #expect(before.count == 8)
    for (step, models) in before {
      #expect(diameter(of: try #require(after[step])) < 0.51 * diameter(of: models), "step \(step)")
    }
  }

  private func diameter(of models: [Vector]) -> Double { models.flatMap { models.map($0.distance) }.max() ?? 0 }
}
