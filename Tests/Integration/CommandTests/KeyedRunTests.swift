import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs with keys, whose topology says nothing about signatures.
@Suite(.slow) struct KeyedRunTests {
  private let directory = TemporaryDirectory()
  private let topology: String

  init() throws {
    let servers = try freePorts(2).enumerated().map { "{id: server-\($0), address: 'tcp://127.0.0.1:\($1)'}" }
    topology = try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 10}
      quorum: {linger_ms: 60000}
      servers: {nodes: [\(servers.joined(separator: ", "))]}
      workers: {nodes: [{id: worker-0}]}
      """, to: "topology.yaml")
    try #require(try Program.run("keys", topology).status == 0)
  }

  private func start(_ node: String, in run: String, _ options: [String] = []) throws -> Running {
    try Running(["node", node, topology, "--resume", "--run-directory", directory[run]] + options)
  }

  /// Runs all nodes to their end, and returns what they have logged.
  @discardableResult private func complete(_ run: String, _ options: [String] = []) throws -> String {
    let results = try ["server-0", "server-1", "worker-0"].map { try start($0, in: run, options) }.map { try $0.wait() }
    try #require(results.allSatisfy { $0.status == 0 }, "\(results)")
    return results.map(\.errors).joined()
  }

  @Test func aSecondRunIsToldItsNewID() throws {
    #expect(try !complete("first").contains("has already signed"))
    let node = try start("server-0", in: "second")
    #expect(node.waits(for: " --set run_id=run-2"))
    node.process.interrupt()
    _ = try node.wait()
    #expect(try !complete("second", ["--set", "run_id=run-2"]).contains("has already signed"))
  }

  @Test func aNodeWithoutKeysNamesBothWaysOut() throws {
    let result = try start("server-0", in: "run", ["--set", "security=none"]).wait()
    #expect(result.status == 64)
    #expect(result.errors.contains("byzsgd keys"))
    #expect(result.errors.contains("protocol: paper"))
  }
}
