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
}
