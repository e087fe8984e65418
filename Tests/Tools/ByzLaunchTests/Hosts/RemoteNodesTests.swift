import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// When a launcher considers a run on other hosts as ended.
@Suite struct RemoteNodesTests {
  private let temporary = TemporaryDirectory()
  private let directory: RunDirectory
  private let topology: Topology

  init() throws {
    directory = RunDirectory(path: temporary["run"])
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 3}
        servers: {count: 1, byzantine: 0}
        workers: {count: 1, byzantine: 0}
        """, file: "test.yaml")
  }

  /// The nodes of one host, which sends only statuses with these phases.
  private func nodeGroup(
    _ phases: [HostStatus.Phase], wasFetched: Bool = false, telling output: FileHandle = .nullDevice
  ) throws -> RemoteNodes {
    let host = RemoteHost(name: "a", label: "a", nodes: topology.quorums.nodeIDs)
    var record = LaunchRecord(name: "test", shell: .ssh, hosts: [host])
    record.fetchedHosts = wasFetched ? [host.label] : []
    try directory.prepare(for: topology, record)
    let events = phases.map {
      HostEvent.status(HostStatus(launchedAt: $0 == .absent ? nil : record.launchedAt, phase: $0, isSent: true))
    }
    let said = try Array(HostFrame.greeting.utf8) + events.flatMap { try HostFrame.encode($0) }
    try Data(said).write(to: URL(filePath: temporary["said"]))
    // In place of ssh.
    let ssh = try temporary.write("cat '\(temporary.path)/said'\n", to: "ssh")
    return try RemoteNodes(
      topology, in: directory, record,
      program: HostProgram(at: "byzsgd", over: .ssh(command: "/bin/sh '\(ssh)'")),
      display: Display(isQuiet: true, output: output))
  }

  /// A laptop that was suspended has lost all connections, but the nodes continue.
  @Test func anUnreachableRunHasNotFailed() throws {
    let nodeGroup = try nodeGroup([.running])
    nodeGroup.start()
    defer { nodeGroup.disconnect() }
    let end = ContinuousClock.now + .seconds(10)
    while nodeGroup.unreachable.count < 2 && ContinuousClock.now < end { nodeGroup.wait(milliseconds: 20) }
    #expect(nodeGroup.unreachable.count == 2 && nodeGroup.exits.isEmpty)
  }

  /// Once the files are here, the host may lose them.
  @Test(arguments: [true, false]) func aMissingDirectoryPreventsARemoval(wasFetched: Bool) throws {
    let nodeGroup = try nodeGroup([.absent], wasFetched: wasFetched)
    #expect(((try? nodeGroup.remove()) != nil) == wasFetched)
    let record = try directory.readLaunchRecord()
    #expect(record.isReached == wasFetched && record.goal == (wasFetched ? .removed : .stopped))
  }

  /// A launcher that gives up records exits itself. Checkpoints may still be on the host then.
  @Test(arguments: [true, false]) func aHostWithMoreFilesIsAskedAgain(isOver: Bool) throws {
    let output = try FileHandle(forUpdating: URL(filePath: temporary.write("", to: "messages")))
    let nodeGroup = try nodeGroup(isOver ? [.running, .ended] : [.running], telling: output)
    nodeGroup.start()
    _ = nodeGroup.settle("connecting") { false }
    nodeGroup.stop(immediately: false)
    for node in topology.quorums.nodeIDs { directory.write(.stopped, of: node) }
    _ = try directory.summarize(topology)
    #expect((directory.finalSummary(of: topology) != nil) == isOver)
    try output.seek(toOffset: 0)
    let text = String(decoding: try output.readToEnd() ?? Data(), as: UTF8.self)
    #expect(text.contains("nodes on a may still run; to stop them and fetch their files: ") == !isOver)
  }
}
