import ByzProtocol
import Testing

@testable import ByzTopology

@Suite struct DroppingTests {
  private func drop(_ sites: [String], of count: Int, _ assignments: [String] = []) throws -> Topology {
    let sections = ["server", "worker"].map { role in
      "\(role)s:\n  nodes:\n" + (0..<count).map { "    - {id: \(role)-\($0), site: s\($0), data: 'a: b'}\n" }.joined()
    }
    let text = "model: {architecture: mlp}\ndata: {dataset: mnist, path: .}\n" + sections.joined()
    return try TopologyDraft(yaml: text, file: "/t.yaml", overriding: assignments)
      .dropping(sites, overriding: assignments, assuming: [])
  }

  private func refusal(_ sites: [String], of count: Int) -> String {
    #expect(throws: (any Error).self) { try drop(sites, of: count) }.map { "\($0)" } ?? ""
  }

  @Test func theOthersKeepTheirIdsAndTheirTolerance() throws {
    let topology = try drop(["S1"], of: 5)
    #expect(topology.quorums.workerIDs == [0, 2, 3, 4].map(NodeID.worker))
    #expect(topology.sites.map(\.name) == ["s0", "s2", "s3", "s4"])
    #expect(topology.nodes[.server(4)]?.dataPath == "/a: b")
    #expect(topology.quorums.servers.byzantine == 1 && topology.quorums.workers.byzantine == 1)
  }

  @Test(arguments: [(4, 0), (7, 1)]) func onlyTheUserLowersTheTolerance(count: Int, lowered: Int) throws {
    let assignments = ["servers.byzantine=\(lowered)", "workers.byzantine=\(lowered)"]
    #expect(refusal(["s0"], of: count).hasSuffix(": --set \(assignments[0]) --set \(assignments[1])"))
    #expect(try drop(["s0"], of: count, assignments).quorums.workers.count == count - 1)
  }

  @Test func otherMistakesAreNamed() {
    #expect(refusal(["s9"], of: 4).contains("there are: s0, s1, s2, s3"))
    #expect(refusal(["s0", "s1"], of: 2).contains("would remain"))
  }
}
