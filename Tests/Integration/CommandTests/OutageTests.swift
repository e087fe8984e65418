import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Nodes on other hosts do not depend on their launcher. scripts/test hosts cuts real links.
@Suite(.slow, .serialized) struct OutageTests {
  /// Many parameters make steps slow, so that the launcher on a busy host keeps up.
  private func launchEndless(_ hosts: Hosts) throws -> Running {
    let run = try hosts.launch("--set", "training.steps=1000000", "--set", "model.dimension=100000")
    #expect(run.waitsForSteps())
    return run
  }

  /// alpha and beta have four of the five servers.
  @Test func nodesOutliveTheirConnections() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let run = try launchEndless(hosts)
    let processes = try hosts.processes()
    for name in ["alpha", "beta"] {
      try hosts.unplug(name)
      #expect(run.waits(for: "\(name) is unreachable"))
      hosts.plugIn(name)
      #expect(run.waits(for: "\(name) is back after "))
    }
    #expect(processes.allSatisfy(isRunning))
    run.process.interrupt()
    let result = try run.wait()
    let summary = try hosts.files.summary()
    #expect(result.status == 130 && summary.lost.isEmpty, "\(result.errors)")
    #expect(summary.outages?.map(\.hosts) == [["alpha"], ["beta"]])
    #expect(result.output.contains("outages:\n") && result.output.contains("  beta was unreachable for "), "\(result)")
    for node in Hosts.nodes {
      let there = "\(try hosts.remoteDirectory(Hosts.host(of: node)))/nodes/\(node)/metrics.jsonl"
      #expect(
        FileManager.default.contentsEqual(
          atPath: "\(hosts.files.nodeDirectory(of: node))/metrics.jsonl", andPath: there))
    }
    #expect(!processes.contains(where: isRunning))
  }

  /// The keys stay on a host until its nodes have ended for good.
  @Test(arguments: [SIGKILL, SIGTERM]) func nodesThatDiedWithTheirHostAreStartedAgain(signal: Int32) throws {
    let hosts = try Hosts(keys: "keys")
    defer { hosts.cleanUp() }
    let run = try launchEndless(hosts)
    let server = try hosts.processes()[2]
    let status = try String(contentsOfFile: "/proc/\(server)/status", encoding: .utf8)
    let supervisor = try #require(status.firstMatch(of: #/PPid:\s*(\d+)/#).flatMap { pid_t($0.1) })
    kill(supervisor, signal)
    #expect(run.waits(for: "the nodes on gamma had died, and are started again"))
    #expect(run.waits(for: "gamma is back after "))
    #expect(eventually(in: hosts.files.nodeDirectory(of: "server-2")) { hosts.files.process(of: "server-2") != server })
    run.process.interrupt()
    let result = try run.wait()
    let summary = try hosts.files.summary()
    #expect(result.status == 130 && summary.lost.isEmpty && summary.outages?.first?.hasRestarted == true, "\(result)")
    #expect(!FileManager.default.fileExists(atPath: "\(try hosts.remoteDirectory("gamma"))/keys"))
  }

  /// SIGHUP comes from a terminal that closes.
  @Test(arguments: [SIGKILL, SIGHUP]) func nodesFinishTheRunWithoutALauncher(signal: Int32) throws {
    let hosts = try Hosts(keys: "keys")
    defer { hosts.cleanUp() }
    let run = try hosts.launch("--set", "training.steps=400", "--fault", "worker-5=none", "--fault", "worker-6=none")
    let processes = try hosts.processes()
    // Without a quorum, the run cannot end before its launcher.
    for process in processes.prefix(2) { kill(process, SIGSTOP) }
    kill(run.process.processIdentifier, signal)
    #expect(try run.wait().status == (signal == SIGKILL ? 128 + SIGKILL : 130))
    for process in processes.prefix(2) { kill(process, SIGCONT) }
    for name in Hosts.names {
      let directory = try hosts.remoteDirectory(name)
      #expect(eventually(in: directory) { !FileManager.default.fileExists(atPath: "\(directory)/keys") })
    }
    let again = try hosts.launch().wait()
    #expect(again.status == 64 && again.errors.contains("watch the run in it: byzsgd follow "), "\(again.errors)")
    let result = try hosts.follow().wait()
    #expect(result.status == 0 && result.output.contains("the launcher was not running for "), "\(result)")
    #expect(try hosts.files.summary().steps == 400)
  }

  /// After a restart, the home directory of a host may appear late.
  @Test func aHostThatRefusesForAWhileIsAskedAgain() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let run = try launchEndless(hosts)
    let directory = try hosts.remoteDirectory("alpha")
    let marks = ["launch.json", "order.json"].map { "\(directory)/\($0)" }
    try hosts.unplug("alpha")
    // A session that is still connected would write the files again.
    #expect(run.waits(for: "alpha is unreachable"))
    for mark in marks { rename(mark, "\(mark).away") }
    hosts.plugIn("alpha")
    #expect(run.waits(for: "alpha: it reported: "))
    for mark in marks { rename("\(mark).away", mark) }
    #expect(run.waits(for: "alpha is back after "))
    run.process.interrupt()
    #expect(try run.wait().status == 130 && hosts.files.summary().lost.isEmpty)
  }

  /// `follow` stops them, and so does the next launch of the run.
  @Test(arguments: [true, false]) func nodesThatMissedTheStopAreStoppedLater(isResumed: Bool) throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let run = try launchEndless(hosts)
    let server = try hosts.processes()[2]
    try hosts.unplug("gamma")
    #expect(run.waits(for: "gamma is unreachable"))
    run.process.interrupt()
    let stopped = try run.wait()
    #expect(stopped.errors.contains("nodes on gamma may still run; to stop them"), "\(stopped.errors)")
    #expect(isRunning(server))
    if isResumed {
      let resumed = try Running(["resume", hosts.files.path])
      #expect(resumed.waits(for: "lost the host gamma"))
      hosts.plugIn("gamma")
      #expect(resumed.waits(for: "gamma is back after "))
      resumed.process.interrupt()
      #expect(try resumed.wait().status == 130)
    } else {
      hosts.plugIn("gamma")
      #expect(try hosts.follow().wait().status == 130)
    }
    #expect(!isRunning(server))
    #expect(try hosts.files.summary().lost.isEmpty)
  }
}
