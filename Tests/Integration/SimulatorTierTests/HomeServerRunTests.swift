import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Four sites with a server and a worker each. The invariants check that no step lacks an honest worker.
@Suite(.slow) struct HomeServerRunTests {
  private static let steps = 30

  /// The steps of the models and increments that honest servers send to the workers of other sites, by worker.
  private func crossingModels(_ precision: Precision, faults: [String] = []) throws -> [Int: [Int]] {
    let servers = (0..<4).map { "{id: server-\($0), address: 'ipc:///tmp/\($0)', site: site-\($0)}" }
    let workers = (0..<4).map { "{id: worker-\($0), site: site-\($0)}" }
    let text = """
      model: {analytic: quadratic, dimension: 1280, noise: 1}
      training: {steps: \(Self.steps), precision: \(precision)}
      security: none
      servers: {nodes: [\(servers.joined(separator: ", "))]}
      workers: {nodes: [\(workers.joined(separator: ", "))]}
      simulation: {gradient_ms: 1000}
      """
    let topology = try Topology(yaml: text, file: "run.yaml", faults: faults)
    var steps: [Int: [Int]] = [:]
    let result = Swarm.run(topology) { event in
      guard case .sent(let message, let receivers) = event.what, message.vector != nil, let step = message.step,
        topology.faults[event.node] == nil
      else { return }
      for worker in receivers where worker.role == .worker && worker.index != event.node.index {
        // An increment leads to the model of the next step.
        steps[worker.index, default: []].append(message.vector?.quantization == nil ? step : step + 1)
      }
    }
    #expect(result.violations == [])
    return steps
  }

  @Test(arguments: [Precision.float32, .int8]) func onlyTheFinalModelCrossesALink(precision: Precision) throws {
    #expect(try crossingModels(precision) == Dictionary(uniqueKeysWithValues: (0..<4).map { ($0, [Self.steps]) }))
  }

  @Test(arguments: [Precision.float32, .int8], ["silent", "crash:step=10", "reversed", "withheld-models"])
  func aStandInReplacesAFaultyHomeServer(precision: Precision, fault: String) throws {
    let steps = try crossingModels(precision, faults: ["server-0=\(fault)"])
    let replaced = try #require(steps[0])
    #expect(Set(replaced).isSuperset(of: 12...Self.steps))
    #expect(replaced.count <= Self.steps + 3)
    #expect(steps[1, default: []].allSatisfy { $0 == Self.steps })
  }
}
