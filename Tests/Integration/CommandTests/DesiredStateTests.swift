import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Commands need n - f hosts, and bring the others to the run's desired state later.
@Suite(.slow, .serialized) struct DesiredStateTests {
  /// Many parameters make steps slow.
  private let endless = ["--detach", "--set", "training.steps=1000000", "--set", "model.dimension=100000"]

  private func succeed(_ arguments: [String]) throws {
    let result = try Running(arguments).wait()
    try #require(result.status == 0, "\(result)")
  }

  private func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

  /// The run needs gamma, which has two servers. Its first login is that of the preflight.
  @Test func aLoginThatIsResetIsRepeated() throws {
    let hosts = try Hosts(hostile: #"echo >>logins; [ "$(wc -l <logins)" != 2 ] || exit 255"#)
    defer { hosts.cleanUp() }
    try succeed(hosts.launchArguments + ["--set", "servers.nodes.3.host=gamma", "--set", "training.steps=20"])
  }

  /// alpha has two of the five servers. Its shutdown reaches all its nodes before their supervisor.
  @Test func nodesThatAShutdownEndsAreStartedAgain() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let launch = try Running(hosts.launchArguments + endless.dropFirst())
    try #require(launch.waitsForSteps())
    let alpha = RunFiles(path: try hosts.remoteDirectory("alpha"))
    let nodes = try FileManager.default.contentsOfDirectory(atPath: "\(alpha.path)/nodes")
    try #require(eventually(in: alpha.path) { nodes.allSatisfy { alpha.process(of: $0) != nil } })
    let processes = nodes.compactMap(alpha.process)
    let status = try String(contentsOfFile: "/proc/\(processes[0])/status", encoding: .utf8)
    let parent = status.firstMatch(of: #/PPid:\s+(\d+)/#).flatMap { pid_t($0.1) }
    let supervisor = try #require(parent)
    for process in processes { kill(process, SIGTERM) }
    for process in processes { try #require(try waitForEnd(of: process)) }
    kill(supervisor, SIGTERM)
    let areBack = eventually(in: alpha.path) {
      nodes.allSatisfy { alpha.log(of: $0).ranges(of: "started with topology").count > 1 }
    }
    #expect(areBack)
    launch.process.interrupt()
    #expect(try launch.wait().status == 130)
  }

  @Test func anOldCopyChangesNothing() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    try succeed(hosts.launchArguments + endless)
    let copy = "\(hosts.directory.path)/copy"
    let there = try hosts.remoteDirectory("gamma")
    try FileManager.default.copyItem(atPath: hosts.files.path, toPath: copy)
    #expect(try hosts.follow("--stop").wait().status == 130)
    let record = "\(there)/nodes/server-2/generations/old"
    try FileManager.default.createDirectory(atPath: record, withIntermediateDirectories: true)
    try succeed(["resume", hosts.files.path, "--detach"])
    #expect(!exists(record))
    for options in [[], ["--stop"], ["--remove"]] {
      let result = try Running(["follow", copy] + options).wait()
      #expect(result.status == 1 && result.errors.contains("was resumed from another copy"), "\(result)")
      #expect(exists("\(there)/order.json"))
    }
  }

  /// All hosts have restarted, and nobody has started the nodes again. gamma says that its nodes run.
  @Test func aLiarIsExpelledAndAllHostsAreCleanedUp() throws {
    let status = #"{"status":{"_0":{"phase":"running","isSent":true,"hasRestarted":false}}}"#
    let hosts = try Hosts(hostile: "[ ! -e lies ] || { \(Hosts.saying(status)); exit; }")
    defer { hosts.cleanUp() }
    func runs(on name: String) throws -> [String] {
      try FileManager.default.contentsOfDirectory(atPath: "\(hosts.directory.path)/\(name)/scratch/byzsgd-runs")
    }
    try succeed(hosts.launchArguments + ["--host-directory", "scratch", "--set", "training.steps=20"])
    // As if no launcher had seen the end.
    let path = "\(hosts.files.path)/hosts.json"
    let record = try String(contentsOfFile: path, encoding: .utf8)
    try Data(record.replacing("\"stopped\"", with: "\"running\"").utf8).write(to: URL(filePath: path))
    let lies = try hosts.directory.write("", to: "gamma/lies")
    let text = try String(contentsOfFile: hosts.topology, encoding: .utf8)
    let moved = try hosts.directory.write(text.replacing("host: gamma", with: "host: delta"), to: "moved.yaml")
    try succeed(["resume", hosts.files.path, "--topology", moved, "--set", "training.steps=40"])
    unlink(lies)

    let elsewhere = try hosts.follow("--remove", "--host-directory", "other").wait()
    #expect(elsewhere.status == 64 && elsewhere.errors.contains("with --host-directory scratch"), "\(elsewhere)")
    try hosts.directory.write("", to: "delta/down")
    let first = try hosts.follow("--remove").wait()
    #expect(first.status == 0 && first.errors.contains("may be left on delta;"), "\(first)")
    #expect(try Hosts.names.flatMap(runs).isEmpty && runs(on: "delta").count == 1)
    hosts.plugIn("delta")
    #expect(try hosts.follow("--remove").wait().errors.contains("removed the run from its hosts"))
    #expect(try runs(on: "delta").isEmpty && !exists("\(hosts.directory.path)/alpha/byzsgd-runs"))
  }

  /// alpha and beta have four of the five servers. A short run could end, and be fetched, before the launcher detaches.
  @Test func theOnlyCopiesOfTheModelAreNotRemoved() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    try succeed(hosts.launchArguments + endless + ["--set", "checkpoint.every=2"])
    let directories = try Hosts.names.map(hosts.remoteDirectory)
    for server in Hosts.servers {
      let path = "\(try hosts.remoteDirectory(Hosts.host(of: server)))/nodes/\(server)"
      let names = { (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? [] }
      #expect(eventually(in: path) { names().contains { $0.hasPrefix("checkpoint-") } })
    }
    for name in ["alpha", "beta"] { try hosts.directory.write("", to: "\(name)/down") }
    let refused = try hosts.follow("--stop", "--remove").wait()
    #expect(refused.status == 1 && refused.errors.contains("alpha, beta may have the only copies"), "\(refused)")
    #expect(directories.allSatisfy(exists))
    for name in ["alpha", "beta"] { hosts.plugIn(name) }
    let removed = try hosts.follow("--remove").wait()
    #expect(removed.errors.contains("removed the run from its hosts"), "\(removed)")
    #expect(!directories.contains(where: exists))
    try succeed(["export", hosts.files.path, "\(hosts.directory.path)/model.safetensors"])
  }
}
