import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// `accept --launch` at sites that each have their own directory.
@Suite(.slow) struct SiteLaunchTests {
  private let sites = Sites()

  private func files(at site: String, of run: String = "first") -> RunFiles {
    RunFiles(path: sites.root["\(site)/runs/\(run)"])
  }

  private func launch(_ name: String, at hosts: [String], _ options: String...) throws -> [Running] {
    try hosts.map { try sites.accept(name, at: $0, ["--launch"] + options) }
  }

  /// Ends what a failed test would leave behind.
  private func end(_ programs: [Running]) {
    for program in programs where program.process.isRunning { program.process.terminate() }
  }

  /// beta has only a worker. The run tolerates the loss of gamma, which gets another proposal at first.
  @Test func sitesStartWithoutAPartnerOnlyOnRequestAndThenGoOnToTheNextRun() throws {
    let honest = ["alpha", "beta"]
    let all = honest + ["gamma"]
    let servers = ["alpha", "alpha", "alpha", "gamma"].enumerated().map {
      "{id: server-\($0), site: \($1), address: '\(sites.address($0))'}"
    }
    let workers = (["alpha"] + all).enumerated().map { "{id: worker-\($0), site: \($1)}" }
    try sites.root.write(
      """
      model: {analytic: quadratic}
      training: {steps: 2}
      quorum: {start_grace_ms: 300}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 1, nodes: [\(workers.joined(separator: ", "))]}
      """, to: "proposer/topology.yaml")
    try sites.exchangeKeys(for: "first", with: all)
    try sites.propose("other")

    // gamma's nodes ignore that they should wait. Their messages have the hash of other terms, and are dropped.
    try sites.accept("other", at: "gamma", ["--compared"]).succeed()
    let strangers = try ["server-3", "worker-3"].map {
      try sites.start(at: "gamma", ["node", $0, "topology.yaml", "--run-directory", "run", "--quiet"])
    }
    defer { end(strangers) }
    let waiting = try launch("first", at: honest, "--compared", "--wait", "5")
    for (site, launcher) in zip(honest, waiting) {
      let result = try launcher.wait()
      #expect(result.status == 1, "\(result)")
      #expect(result.output.contains("no node has started"), "\(result)")
      #expect(!FileManager.default.fileExists(atPath: files(at: site).path))
    }

    let first = try launch("first", at: honest, "--without", "gamma")
    defer { end(first) }
    for launcher in first { try #require(launcher.waits(for: "still serving"), "\(launcher.seen)") }
    #expect(first[1].seen.contains("\n  worker-2: data none, proxy none\n"))
    #expect(first[1].seen.contains("warning: NOT tolerated if Byzantine: alpha;"))
    end(strangers)
    for node in strangers { _ = try node.wait() }

    // The first launchers would wait ten minutes for gamma to fetch the model. No site needs another call.
    // The longer grace period ensures that the worker of beta signs a vector, however late it starts.
    try sites.propose("second", ["--set", "quorum.start_grace_ms=600000"])
    let second = try launch("second", at: all)
    defer { end(second) }
    for launcher in second { try launcher.succeed() }
    var hashes: Set<Substring> = []
    for (site, launcher) in zip(honest, first) {
      #expect(try launcher.succeed().output.contains("the view of the site \(site)"))
      #expect(try files(at: site).summary().lost.isEmpty)
      let exported = try sites.start(at: site, ["export", "runs/first", "model.safetensors"]).succeed().output
      #expect(exported.contains("step 2"))
      hashes.insert(try #require(exported.firstMatch(of: /model hash: (\w+)/)).1)
      try sites.start(at: site, ["verify", "model.safetensors", "runs/first/topology.yaml"]).succeed()
    }
    #expect(hashes.count == 1)
    #expect(try files(at: "beta").summary().workers.map(\.id) == ["worker-2"])
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(files(at: "beta").path)/nodes") == ["worker-2"])
    #expect(!FileManager.default.fileExists(atPath: "\(files(at: "beta").path)/keys"))

    #expect(try sites.run(at: "beta", "resume", "runs/second").errors.contains("accept accepted.proposal --launch"))
    try FileManager.default.removeItem(atPath: files(at: "beta", of: "second").path)
    let again = try sites.run(at: "beta", "accept", "accepted.proposal", "--launch", "--wait", "5")
    #expect(again.errors.contains("worker-2 has already signed vectors of the run second"))
  }

  @Test func aRunSurvivesAPowerFailureAndContinuesWithANewMember() throws {
    let founders = ["alpha", "beta"]
    let topology = """
      model: {analytic: quadratic}
      training: {steps: 600}
      servers: {nodes: [{id: server-0, site: alpha, address: '\(sites.address(0))'}]}
      workers:
        nodes:
          - {id: worker-0, site: alpha}
          - {id: worker-1, site: beta}

      """
    let path = try sites.root.write(topology, to: "proposer/topology.yaml")
    try sites.exchangeKeys(for: "first", with: founders)
    let killed = try launch("first", at: founders, "--compared")
    defer { end(killed) }
    try #require(killed[0].waits(for: "alpha: step "), "\(killed[0].seen)")
    let alpha = files(at: "alpha")
    let isTraining = eventually(in: alpha.nodeDirectory(of: "server-0")) {
      alpha.log(of: "server-0").contains("completed step 1,")
    }
    try #require(isTraining)
    for launcher in killed { kill(launcher.process.processIdentifier, SIGKILL) }
    for launcher in killed { _ = try launcher.wait() }
    for (site, node) in [("alpha", "server-0"), ("alpha", "worker-0"), ("beta", "worker-1")] {
      let process = try #require(files(at: site).process(of: node))
      let hasEnded = try waitForEnd(of: process)
      try #require(hasEnded)
    }

    // Without an answer, and without a terminal.
    let resumed = try founders.map { try sites.start(at: $0, ["accept", sites.file("first"), "--launch"]) }
    defer { end(resumed) }
    for launcher in resumed { #expect(try launcher.succeed().output.contains("restarted, finished")) }
    #expect(try files(at: "beta").summary().steps == 600)

    try sites.propose("shorter", ["--continue", sites.file("first"), "--set", "training.steps=20"])
    #expect(try sites.accept("shorter", at: "alpha").wait().status == 64)
    try sites.propose("idle", ["--continue", sites.file("first"), "--set", "training.batch=7"])
    #expect(try sites.accept("idle", at: "alpha").wait().errors.contains("this proposal would train nothing"))

    let keyed = try String(contentsOfFile: path, encoding: .utf8)
    try sites.root.write(keyed + "    - {id: worker-2, site: gamma}\n", to: "proposer/topology.yaml")
    let continuation = ["--continue", sites.file("first"), "--set", "training.steps=620"]
    try sites.exchangeKeys(for: "more", with: ["gamma"], proposing: continuation)
    let uncompared = try sites.accept("more", at: "alpha").wait()
    #expect(uncompared.output.contains("WARNING: the members have changed since your last call:\n+ worker-2."))
    #expect(uncompared.status == 64)
    let continued = try launch("more", at: founders + ["gamma"], "--compared")
    defer { end(continued) }
    for launcher in continued { try launcher.succeed() }
    #expect(alpha.log(of: "server-0").contains("resumed from its checkpoint of step 600"))
    #expect(try files(at: "gamma").summary().steps == 620)
  }
}
