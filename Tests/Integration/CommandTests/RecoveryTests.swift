import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Nodes that are started by hand, always with the same command, as a supervisor does.
@Suite(.slow, .serialized) final class RecoveryTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }
  /// server-4 and worker-3 never start, like attackers that are silent.
  private let nodes = (0..<4).map { "server-\($0)" } + (0..<3).map { "worker-\($0)" }
  private var running: [String: Running] = [:]

  deinit { for node in running.values where node.process.isRunning { kill(node.process.processIdentifier, SIGKILL) } }

  private func start(_ names: [String]) throws {
    for node in names {
      running[node] = try Running([
        "node", node, "\(directory.path)/topology.yaml", "--run-directory", files.path, "--resume", "--quiet",
      ])
    }
  }

  /// Kills nodes once server-2 has saved `step`, and starts them again.
  private func reboot(_ names: [String], after step: Int, startsAgain: Bool = true) throws {
    let own = files.nodeDirectory(of: "server-2")
    try #require(
      eventually(in: own) {
        let saved = (try? FileManager.default.contentsOfDirectory(atPath: own)) ?? []
        return saved.contains { $0.wholeMatch(of: /checkpoint-(\d+).safetensors/).flatMap { Int($0.1) } ?? 0 >= step }
      }, "\(files.log(of: "server-2"))")
    let dying = names.compactMap { running[$0] }
    for node in dying { kill(node.process.processIdentifier, SIGKILL) }
    for node in dying { _ = try node.wait() }
    if startsAgain { try start(names) }
  }

  private static let longRun = """
    training: {steps: 900}
    quorum: {retry_ms: 50, start_grace_ms: 100, linger_ms: 500}
    checkpoint: {every: 50}
    """

  private func writeTopology(isSigned: Bool, servers count: Int = 5, adding rest: String = longRun) throws {
    // Over TCP, the links are in processes of their own.
    let addresses =
      try isSigned
      ? freePorts(count).map { "tcp://127.0.0.1:\($0)" } : (0..<count).map { "ipc://\(directory.path)/\($0)" }
    let servers = addresses.enumerated().map { "{id: server-\($0), site: site-\($0), address: \"\($1)\"}" }
    let workers = (0..<4).map { "{id: worker-\($0), site: site-\($0)}" }
    let topology = try directory.write(
      """
      model: {analytic: quadratic}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 1, nodes: [\(workers.joined(separator: ", "))]}
      protocol: \(isSigned ? "agreed" : "paper")
      \(rest)
      """, to: "topology.yaml")
    if isSigned { try #require(try Program.run("keys", topology).status == 0) }
  }

  @Test(arguments: [false, true]) func aRunContinuesWhicheverNodesRestart(isSigned: Bool) throws {
    try writeTopology(isSigned: isSigned)
    try start(nodes)
    try reboot(nodes, after: 200)
    try reboot(nodes.filter { $0.hasPrefix("server") }, after: 400)
    try reboot(["server-0", "server-1", "worker-0", "worker-1"], after: 600)
    for node in nodes {
      let hasEnded = eventually(in: files.nodeDirectory(of: node)) { running[node]?.process.isRunning == false }
      try #require(hasEnded && running[node]?.process.terminationStatus == 0, "\(files.log(of: node))")
      #expect(try files.summary(of: node).step == 900 && !files.log(of: node).contains("signed two different"))
    }
    let log = files.log(of: "server-2")
    let resumed = log.matches(of: /resumed from its checkpoint of step (\d+)/).compactMap { Int($0.1) }
    #expect(resumed.count { $0 == 0 } <= 1 && resumed.last ?? 0 >= 350, "\(log)")
  }

  /// Each of four sites has a server and a worker. The last site is killed for good, so that all others are needed when
  /// they restart.
  @Test func fourSitesEndWithACertificate() throws {
    try writeTopology(isSigned: true, servers: 4)
    let lastSite = ["server-3", "worker-3"]
    let remaining = nodes.filter { !lastSite.contains($0) }
    try start(remaining + lastSite)
    for index in 0..<4 { try reboot(["server-\(index)"], after: 100 * (index + 1)) }
    try reboot(lastSite, after: 500, startsAgain: false)
    try reboot(remaining, after: 650)
    for node in remaining { try #require(try running[node]?.wait().status == 0, "\(files.log(of: node))") }
    let topology = directory["topology.yaml"]
    let model = directory["model.safetensors"]
    let exported = try Program.run("export", files.path, model, "--topology", topology, "--site", "site-0")
    #expect(exported.output.contains("step 900"), "\(exported)")
    #expect(try Program.run("verify", model, topology).output.contains("signed by: server-0, server-1, server-2\n"))
  }

  /// BYZSGD_ENDINGS is the number of runs. In each, the last of four sites is hostile, and the second reboots in one of
  /// the last two steps. It returns at once, or when the others have their final model.
  @Test(arguments: 0..<(ProcessInfo.processInfo.environment["BYZSGD_ENDINGS"].flatMap { UInt64($0) } ?? 2))
  func eachEndingIsCertifiedAtAllSites(number: UInt64) throws {
    var generator = SeededGenerator(seed: testSeed + number)
    let faults = ["withheld-models:from=12", "withheld-models:from=12,shows=1", "silent:from=12", "crash:step=12"]
    try writeTopology(
      isSigned: true, servers: 4,
      adding: """
        training: {steps: 12}
        quorum: {linger_ms: 20000}
        faults: {server-3: "\(faults[generator.index(below: faults.count)])", worker-3: "slow:ms=100 + reversed"}
        """)
    let rebooting = ["server-1", "worker-1"]
    try start(nodes + ["worker-3"])
    try reboot(rebooting, after: 10 + generator.index(below: 2), startsAgain: false)
    if number.isMultiple(of: 2) {
      let own = files.nodeDirectory(of: "server-0")
      try #require(eventually(in: own) { FileManager.default.fileExists(atPath: "\(own)/checkpoint-12.safetensors") })
    }
    try start(rebooting)
    let topology = try TopologyFile(path: directory["topology.yaml"]).read()
    for node in nodes where node != "server-3" {
      let id = try #require(NodeID(node))
      // On a busy host, the reboot can come after a node has got its certificate, and before it writes its summary.
      let hasCertificate = eventually(in: files.nodeDirectory(of: node)) {
        let signatures = RunDirectory(path: files.path).finalSignatures(of: id, in: topology)
        let byModel = Dictionary(grouping: signatures) { "\($0.statement.hash) \($0.statement.generation)" }
        return byModel.values.contains { $0.count >= 3 }
      }
      try #require(hasCertificate, "seed \(testSeed + number): \(files.log(of: node))")
    }
    // The nodes may still be serving.
    let file = directory["topology.yaml"]
    let model = directory["model.safetensors"]
    let exported = try Program.run("export", files.path, model, "--topology", file, "--site", "site-1")
    try #require(exported.status == 0, "\(exported)")
    let verified = try Program.run("verify", model, file)
    #expect(verified.status == 0, "\(verified)")
  }

  /// The others' votes have the checkpoints that they have saved while running, so no server goes back to step 0.
  @Test func serversThatRestartInTurnKeepTheirProgress() throws {
    try writeTopology(isSigned: false)
    try start(nodes)
    try reboot(["server-0"], after: 100)
    try reboot(["server-1"], after: 300)
    try reboot(["server-3"], after: 500)
    for node in nodes { try #require(try running[node]?.wait().status == 0, "\(files.log(of: node))") }
    for server in nodes.prefix(4) {
      #expect(files.log(of: server).ranges(of: "resumed from its checkpoint of step 0").count <= 1)
    }
  }

  /// The server lingers for the absent worker, and the others have ended.
  @Test func aServerThatIsKilledAfterItsLastStepKeepsItsModel() throws {
    try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 30}
      servers: {nodes: [{id: server-0, address: "ipc://\(directory.path)/0"}]}
      workers: {count: 4, byzantine: 1}
      quorum: {workers: 3, retry_ms: 5, start_grace_ms: 100, linger_ms: 600000}
      """, to: "topology.yaml")
    try start(["server-0"] + nodes.suffix(3))
    for worker in nodes.suffix(3) { #expect(try running[worker]?.wait().status == 0) }
    let server = try #require(running["server-0"])
    kill(server.process.processIdentifier, SIGKILL)
    _ = try server.wait()
    let again = try Program.run(
      "node", "server-0", "\(directory.path)/topology.yaml", "--run-directory", files.path, "--resume", "--set",
      "quorum.linger_ms=5")
    #expect(try again.status == 0 && files.summary(of: "server-0").step == 30, "\(again)")
  }
}
