import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite(.slow) struct UnreachableServerTests {
  /// Server-0 is the hardest case: all other nodes should connect to it.
  @Test(arguments: ["agreed", "paper"]) func followsTheRunAndSaysWhatItLacks(kind: String) throws {
    let hosts = try Hosts(keys: "keys")
    let text = try String(contentsOfFile: hosts.topology, encoding: .utf8)
    let bind = try #require(text.firstRange(of: "\"tcp://127.0.0.1:"))
    // Nothing listens on port 9.
    let closed = try hosts.directory.write(
      text.replacingCharacters(in: bind, with: "\"tcp://127.0.0.1:9\", bind: \(text[bind])"), to: "closed.yaml")
    // The other servers wait for server-0 at the end.
    let nodes = try Hosts.nodes.map { node in
      try Running(
        [
          "node", node, closed, "--quiet", "--run-directory", hosts.files.path, "--set", "faults={}", "--set",
          "training.steps=50", "--set", "protocol=\(kind)",
        ] + (Hosts.servers.dropFirst().contains(node) ? ["--set", "quorum.linger_ms=60000"] : []))
    }
    defer {
      for node in nodes where node.process.isRunning { node.process.terminate() }
      for node in nodes { node.process.waitUntilExit() }
    }
    let hasEnded = { hosts.files.log(of: "server-0").contains("server-0 ended: completed") }
    _ = eventually(in: hosts.directory.path, hasEnded)
    let log = hosts.files.log(of: "server-0")
    try #require(hasEnded(), "\(log)")
    #expect(log.contains("step 50: loss"), "\(log)")
    #expect(Hosts.workers.allSatisfy(log.contains), "\(log)")
    #expect(log.contains("never reached this server at tcp://127.0.0.1:9, for which it listens at tcp://127.0.0.1:"))
    #expect(log.contains("A step needs 5 workers, and 0 have connected"), "\(log)")
  }
}
