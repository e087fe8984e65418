import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import TestSupport
import Testing

@testable import ByzReport
@testable import ByzSimulation

@Suite(.slow) struct TrafficEstimateTests {
  @Test(arguments: [
    [], ["training.steps=200"], ["model.dimension=1000000", "training.steps=10"], ["servers.count=5"],
    ["servers.count=8"], ["servers={count: 7, byzantine: 2}"], ["servers={count: 8, byzantine: 2}"],
    ["servers={count: 11, byzantine: 2}"], ["workers.count=20"], ["servers={count: 3, byzantine: 0}"],
    ["servers={count: 1, byzantine: 0}"],
    ["protocol=paper", "servers.count=5"], ["protocol=synchronous", "training.steps=200"],
  ])
  func isWithinAFifthOfARun(fields: [String]) throws {
    let text = """
      model: {analytic: quadratic, dimension: 14}
      training: {steps: 40}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """
    let topology = try Topology(yaml: text, file: "/traffic.yaml", overriding: fields)
    let temporary = TemporaryDirectory()
    let run = try SimulatedRun(topology, directory: RunDirectory(path: temporary.path), display: Display(isQuiet: true))
    let measured = Double(try run.run().bytesSent.values.reduce(0, +))
    let ratio = TrafficEstimate(topology).bytes() * Double(topology.training.steps) / measured
    #expect(abs(ratio - 1) < 0.2)
    withExtendedLifetime(temporary) {}
  }
}
