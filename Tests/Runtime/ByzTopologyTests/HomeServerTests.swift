import ByzProtocol
import Testing

@testable import ByzTopology

@Suite struct HomeServerTests {
  /// Each letter is the site of one node.
  private func topology(servers: String, workers: String) throws -> Topology {
    let text = """
      model: {analytic: quadratic, dimension: 4}
      servers: {count: \(servers.count), byzantine: \((servers.count - 1) / 3)}
      workers: {count: \(workers.count), byzantine: 1}
      """
    let plain = try Topology(yaml: text, file: "/t.yaml")
    let sites = zip(plain.quorums.nodeIDs, servers + workers).map { ($0, NodePlacement(site: "\($1)")) }
    return plain.placing(Dictionary(uniqueKeysWithValues: sites), security: plain.security)
  }

  @Test(arguments: ["abcd", "abcde", "abcdefg"]) func eachSiteSendsItsOwnWorkerAndStandsInForF(sites: String) throws {
    let configuration = try topology(servers: sites, workers: sites).protocolConfiguration
    let quorums = configuration.quorums
    for step in 0..<2 * sites.count {
      let senders = quorums.workerIDs.map { worker in
        quorums.serverIDs.filter { configuration.hasTurn($0, for: worker, at: step) }
      }
      for (index, own) in senders.enumerated() {
        let unasked = own.filter { configuration.delivery(from: $0, to: .worker(index), at: step) == .model }
        #expect(unasked == [.server(index)])
        #expect(own.count == quorums.servers.byzantine + 1)
        #expect(senders.count { $0.contains(.server(index)) } == quorums.servers.byzantine + 1)
      }
    }
  }

  @Test func theServersOfASiteShareItsWorkers() throws {
    let expected: [NodeID: NodeID] = [.worker(0): .server(1), .worker(1): .server(2), .worker(3): .server(1)]
    #expect(try topology(servers: "abbc", workers: "bbxb").homeServers == expected)
    #expect(try topology(servers: "aaaa", workers: "aaaa").homeServers.isEmpty)
  }

  @Test func aWorkerThatMovesChangesTheTermsButNotTheDigest() throws {
    let before = try topology(servers: "abcd", workers: "abcd")
    let after = try topology(servers: "abcd", workers: "abcc")
    #expect(before.termLines != after.termLines)
    #expect(before.digest == after.digest)
  }
}
