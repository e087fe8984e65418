import ByzModels
import ByzProtocol
import Testing

@testable import ByzTopology

/// Ids with gaps, and the changes of members that lead to them.
@Suite struct GapTests {
  /// - Parameter workers: each worker's number, with further fields after a comma.
  private func text(_ workers: [String]) -> String {
    """
    model: {python: program.py}
    security: none
    servers: {nodes: [{id: server-3, address: "tcp://192.0.2.1:7000"}]}
    workers: {nodes: [\(workers.map { "{id: worker-\($0)}" }.joined(separator: ", "))]}
    """
  }

  private func read(_ workers: String...) throws -> Topology { try Examples.read(text(workers)) }

  private func problem(from previous: [String], to next: [String]) throws -> String? {
    try MemberChange(from: Examples.read(text(previous)), to: Examples.read(text(next)), usesHosts: true)?
      .remoteFilesProblem
  }

  @Test func onlyListedNodesHaveAPosition() throws {
    let quorums = try read("5", "1", "2").quorums
    #expect(quorums.nodeIDs == [.server(3), .worker(1), .worker(2), .worker(5)])
    #expect((-1...6).map { quorums.position(of: .worker($0)) } == [nil, nil, 0, 1, nil, nil, 2, nil])
    #expect(!quorums.contains(.server(0)))
  }

  @Test func gapsAreWritten() throws {
    let topology = try read("0", "999")
    #expect(try Examples.read(topology.yaml).quorums == topology.quorums)
  }

  @Test func theDigestNamesIDsOnlyIfTheyHaveGaps() throws {
    #expect(try read("1", "0").digestInput.contains("\nworkers 2 0 2\n"))
    #expect(try read("2", "0").digestInput.contains("\nworkers 2 0 2 ids 0 2\n"))
  }

  @Test func remainingWorkersKeepTheirShares() throws {
    #expect(try WorkloadRun(of: .worker(2), in: read("0", "2")).workers == 3)
  }

  @Test func aRangeOfFaultsSkipsGaps() throws {
    let topology = try Examples.read(text(["1", "2", "5"]), faults: ["worker-2-5=reversed"])
    #expect(topology.faults.keys.sorted() == [.worker(2), .worker(5)])
  }

  @Test(arguments: ["worker-3", "worker-3-5", "worker-1-3"]) func aFaultCannotNameAGap(name: String) {
    let problems = Examples.problems(text(["1", "2", "5"]), faults: ["\(name)=reversed"])
    #expect(problems.joined().contains("there is no worker-3; there are worker-1 to worker-2, worker-5"))
  }

  @Test func aSiteMayGrowWhileAnotherShrinks() throws {
    let before = ["0, site: a", "1, site: b", "2, site: b"]
    #expect(try problem(from: before, to: ["0, site: a", "2, site: b", "3, site: a"]) == nil)
  }

  @Test func noSiteGetsTheFilesThatAnotherHasLeftOnAHost() throws {
    let before = ["0, site: a, host: one"]
    #expect(try problem(from: before, to: ["0, site: b, host: two"]) == nil)
    let refusal = try problem(from: before, to: ["0, site: b, host: one"])
    #expect(refusal?.contains("never had, such as worker-1") == true)
  }
}
