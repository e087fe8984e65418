import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Runs of 20 steps whose workers behave like scripts.
@Suite struct LeavingTests {
  private func run(leaves: String, _ settings: [String] = []) throws -> (Simulation.Result, [NodeID: Notice]) {
    let text = """
      model: {analytic: quadratic, dimension: 3}
      training: {steps: 20}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      simulation: {leaves: \(leaves)}
      """
    var notices: [NodeID: Notice] = [:]
    let result = Swarm.run(try Topology(yaml: text, file: "/t.yaml", overriding: settings)) {
      if case .notified(let notice) = $0.what { notices[$0.node] = notice }
    }
    #expect(result.violations.isEmpty, "\(result.violations)")
    return (result, notices)
  }

  @Test(arguments: [
    [], ["protocol=paper"], ["protocol=synchronous"], ["protocol=synchronous", "servers.count=3"],
    ["servers.count=1", "servers.byzantine=0"],
  ])
  func theOthersGetTheFinalModel(settings: [String]) throws {
    let (result, notices) = try run(leaves: "{worker-0: 7}", settings)
    #expect(result.steps.allSatisfy { $0.value == ($0.key == .worker(0) ? 7 : 20) })
    #expect((1...3).allSatisfy { notices[.worker($0)]?.description.hasPrefix("has the final model") == true })
  }

  @Test func allStopWhenTooManyHaveLeft() throws {
    let (result, notices) = try run(leaves: "{worker-0: 7, worker-1: 9}")
    #expect((0..<5).allSatisfy { result.steps[.server($0)] == 9 })
    #expect(notices[.server(0)]?.description == "workers left: worker-0 at step 7, worker-1 at step 9")
    #expect(notices[.worker(3)]?.description.hasPrefix("servers stopped") == true)
  }

  /// With f lowered by one, the attacker and one honest worker would be averaged.
  @Test func aSynchronousRunDoesNotContinueWithTooFew() throws {
    let (result, notices) = try run(
      leaves: "{worker-0: 7}", ["protocol=synchronous", "workers.count=3", "faults.worker-2=reversed"])
    #expect((0..<5).allSatisfy { result.steps[.server($0)] == 7 })
    #expect(notices[.server(0)]?.description == "stalled: workers left: worker-0 at step 7")
  }
}
