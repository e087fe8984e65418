import ByzAdversary
import ByzProtocol
import Testing

@testable import ByzTopology

/// Topologies that name the faults of earlier versions.
@Suite struct RetiredFaultTests {
  @Test(arguments: ["constant", "dead-units", "inflation", "far-inflation", "dark-inflation", "dark-growth"])
  func theAdviceCanBeFollowed(name: String) throws {
    let problem = try #require(Examples.problems(Examples.documented, faults: ["worker-6=\(name)"]).first)
    let advised = try #require(problem.firstMatch(of: #/; use '([^']+)'/#)).1
    #expect(Examples.problems(Examples.documented, faults: ["worker-6=\(advised)"]) == [])
  }

  private func record(with fault: String) throws -> Topology {
    try Topology(yaml: Examples.documented, file: "/run/topology.yaml", faults: ["worker-6=\(fault)"], isRecord: true)
  }

  @Test func anOlderRunStaysReadable() throws {
    let topology = try record(with: "inflation:window=0 + slow")
    #expect(topology.faults[.worker(6)]?.description == "inflation:window=0 + slow")
  }

  @Test func itsOtherFaultsAreStillChecked() {
    #expect(throws: (any Error).self) { try record(with: "inflation + slowly") }
  }
}
