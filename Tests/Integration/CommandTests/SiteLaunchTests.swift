import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// `launch --site` at sites that each have their own directory. beta has only a worker, and gamma is hostile.
@Suite(.slow) struct SiteLaunchTests {
  private let root = TemporaryDirectory()
  private let sites = ["alpha", "beta", "gamma"]

  init() throws {
    let servers = (0..<5).map {
      "{id: server-\($0), site: \($0 < 4 ? "alpha" : "gamma"), address: 'ipc://\(root.path)/\($0)'}"
    }
    let workers = (["alpha"] + sites).enumerated().map { "{id: worker-\($0), site: \($1)}" }
    for site in sites {
      try root.write(
        """
        model: {analytic: quadratic}
        training: {steps: 5}
        run_id: joint
        quorum: {linger_ms: 500, start_grace_ms: 300}
        servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
        workers: {byzantine: 1, nodes: [\(workers.joined(separator: ", "))]}
        """, to: "\(site)/topology.yaml")
      _ = try succeed(Program.run("keys", topology(site), "--site", site))
    }
    let files = sites.map { "\(root.path)/\($0)/\($0).pub" }
    for site in sites { _ = try succeed(Running(["keys", topology(site), "--import"] + files).wait()) }
  }

  private func succeed(_ result: Program.Result) throws -> String {
    try #require(result.status == 0, "\(result.errors)\(result.output)")
    return result.output
  }

  private func topology(_ site: String) -> String { "\(root.path)/\(site)/topology.yaml" }

  private func run(_ site: String) -> String { "\(root.path)/\(site)/run" }

  private func launch(_ site: String, _ more: String...) throws -> Running {
    try Running(["launch", topology(site), "--site", site, "--run-directory", run(site)] + more)
  }

  private func edit(_ site: String, _ old: String, _ new: String) throws {
    let text = try String(contentsOfFile: topology(site), encoding: .utf8)
    try root.write(text.replacing(old, with: new), to: "\(site)/topology.yaml")
  }

  @Test func aSiteLaunchesOnlyWhatItHasCompared() throws {
    #expect(try launch("beta", "--set", "faults.worker-2=reversed").wait().errors.contains("worker-2 would attack"))
    #expect(try launch("beta", "--set", "faults.beta=pause").wait().errors.contains("worker-2 would attack or fail"))
    let foreign = try Program.run("launch", topology("beta"), "--site", "gamma")
    #expect(foreign.errors.contains("your node server-4 has a public key whose secret key is not in"))
    try edit("beta", "steps: 5", "steps: 5, aggregation: average")
    let changed = try launch("beta").wait()
    #expect(changed.status == 64)
    #expect(changed.errors.contains("now: aggregation average"))
    #expect(!FileManager.default.fileExists(atPath: run("beta")))
    let manifests = try Program.run("manifests", topology("beta"), "--site", "beta", "--image", "byzsgd:1")
    #expect(manifests.errors.contains("now: aggregation average"))
    try FileManager.default.removeItem(atPath: "\(root.path)/beta/keys/terms.txt")
    #expect(try launch("beta").wait().errors.contains("terms.txt is missing"))

    let warning = "warning: aggregation average tolerates no Byzantine worker"
    let shown = try Program.run("keys", topology("beta"), "--site", "beta")
    #expect(shown.output.contains("with every other site: alpha, gamma."))
    #expect(shown.errors.contains(warning))
    #expect(shown.output.contains("worker-2: data none, proxy none"))
    let quiet = try launch("beta", "--quiet")
    #expect(quiet.waits(for: warning))
    quiet.process.terminate()
    _ = try quiet.wait()
  }

  @Test func honestSitesEndWithAModelIfAPartnerIgnoresTheTerms() throws {
    let early = try launch("beta")
    #expect(early.waits(for: "links are missing"))
    early.process.interrupt()
    #expect(try early.wait().status == 130)

    #expect(early.seen.contains("\n  worker-2: data none, proxy none\n"))
    #expect(early.seen.contains("warning: NOT tolerated if Byzantine: alpha;"))
    #expect(try !FileManager.default.contentsOfDirectory(atPath: run("beta")).contains("keys"))
    try FileManager.default.copyItem(atPath: run("beta"), toPath: root["received"])
    #expect(try Program.run("resume", root["received"]).errors.contains("name their directory with --keys"))

    // The hostile site frees its keys from the terms. Its messages then lack their hash, and are dropped.
    unlink(root["gamma/keys/terms.txt"])
    for name in ["gamma/keys/server-4.secret", "gamma/keys/worker-3.secret"] {
      let key = try String(contentsOfFile: root[name], encoding: .utf8).prefix { $0 != "\n" }
      truncate(root[name], key.utf8.count)
    }
    let hostile = try ["server-4", "worker-3"].map {
      try Running(["node", $0, topology("gamma"), "--run-directory", run("gamma"), "--quiet"])
    }
    defer { for node in hostile where node.process.isRunning { node.process.terminate() } }
    let launchers = try [launch("alpha"), Running(["resume", run("beta")])]
    var hashes: Set<Substring> = []
    for (site, launcher) in zip(sites, launchers) {
      #expect(try succeed(launcher.wait()).contains("the view of the site \(site)"))
      let summary = try RunFiles(path: run(site)).summary()
      #expect(summary.steps == 5)
      #expect(summary.lost == [])
      let exported = try succeed(Program.run("export", run(site), "\(root.path)/\(site)/model.safetensors"))
      #expect(exported.contains("step 5"))
      hashes.insert(try #require(exported.firstMatch(of: /model hash: (\w+)/)).1)
    }
    // Only the four honest servers have a final model, so both workers take the median of the same ones.
    #expect(hashes.count == 1)
    #expect(try RunFiles(path: run("beta")).summary().workers.map(\.id) == ["worker-2"])
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(run("beta"))/nodes") == ["worker-2"])

    try FileManager.default.removeItem(atPath: run("beta"))
    #expect(try launch("beta").wait().errors.contains("worker-2 has already signed vectors of the run joint"))
  }
}
