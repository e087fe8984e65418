import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Four sites with a server and a worker each. The invariants check that no step lacks an honest worker.
@Suite(.slow) struct HomeServerRunTests {
  private static let steps = 30

  private func topology(_ precision: Precision, faults: [String]) throws -> Topology {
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
    return try Topology(yaml: text, file: "run.yaml", faults: faults)
  }

  /// The steps of the models and increments that honest servers send to the workers of other sites, by worker.
  private func crossingModels(_ precision: Precision, faults: [String] = []) throws -> [Int: [Int]] {
    let topology = try topology(precision, faults: faults)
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
    // Any worker asks all servers if a step is late, and this one may ask two if its home server lies.
    #expect(replaced.count < 2 * Self.steps)
    // A false hash that arrives before a true one makes other workers ask their stand-ins, too.
    #expect(Set(steps[1, default: []]).count < Self.steps / (fault == "withheld-models" ? 2 : 4))
  }

  @Test(arguments: ["silent", "crash:step=10", "dawdle", "equivocation", "withheld-models:share=0"])
  func aFaultyHomeServerCostsAtMostATenthMoreThanAnother(fault: String) throws {
    func lastUpdate(in topology: Topology) throws -> Double {
      var time: VirtualTime?
      _ = Swarm.run(topology) { event in
        if case .reported(.updated) = event.what, event.node == .server(1) { time = event.time }
      }
      return try #require(time).seconds
    }
    let withHomes = try topology(.int8, faults: ["server-0=\(fault)"])
    var withoutHomes = withHomes
    for worker in withHomes.quorums.workerIDs { withoutHomes.nodes[worker]?.site = "elsewhere" }
    #expect(try lastUpdate(in: withHomes) <= 1.1 * lastUpdate(in: withoutHomes))
  }

  @Test(arguments: [Precision.float32, .int8]) func aWithheldFirstModelCostsNoWait(precision: Precision) throws {
    var requestedAt: VirtualTime?
    _ = Swarm.run(try topology(precision, faults: ["server-0=withheld-models:share=0"])) { event in
      guard case .sent(.request(.model, step: 0), let receivers) = event.what, event.node == .worker(0),
        receivers != [.server(0)]
      else { return }
      requestedAt = requestedAt ?? event.time
    }
    #expect(try #require(requestedAt) < VirtualTime(milliseconds: 100))
  }
}
