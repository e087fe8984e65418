import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs that continue without their launcher.
@Suite(.slow, .serialized) struct FollowTests {
  /// Follows the run until it makes steps, so that the logs of its nodes are copied.
  private func startedFollower(of hosts: Hosts) throws -> Running {
    let follower = try hosts.follow()
    #expect(follower.waitsForSteps())
    return follower
  }

  @Test func aRunIsFollowedToItsEnd() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let launch = try hosts.launch("--detach").wait()
    #expect(
      launch.status == 0 && launch.output.hasPrefix("byzsgd follow \(hosts.files.path) --ssh "), "\(launch.output)")
    let result = try hosts.follow("--json", "--page", "--tensorboard", "\(hosts.directory.path)/events").wait()
    #expect(result.status == 0 && result.errors.contains("page: http://localhost:"), "\(result.errors)")
    #expect(FileManager.default.fileExists(atPath: "\(hosts.directory.path)/events/run/server-0"))
    let summary = try hosts.files.summary()
    #expect(summary.outcome == .completed && summary.steps == 200 && summary.modelSpread != nil)
    // Following a completed run prints the same summary.
    let again = try hosts.follow("--json").wait()
    #expect(again.status == 0 && again.output == result.output, "\(again.errors)")
    // Files on the hosts are removed only on request.
    func left() throws -> [String] {
      try Hosts.names.flatMap {
        try FileManager.default.contentsOfDirectory(atPath: "\(hosts.directory.path)/\($0)/byzsgd-runs")
      }
    }
    #expect(try left().count == 3)
    for _ in 1...2 {
      let removed = try hosts.follow("--remove", "--json").wait()
      #expect(removed.status == 0 && removed.output == result.output, "\(removed.errors)")
      #expect(try left().isEmpty)
    }
    let resumed = try Program.run("resume", hosts.files.path, "--set", "training.steps=300")
    #expect(resumed.status == 64 && resumed.errors.contains("its checkpoints were removed"), "\(resumed.errors)")
  }

  @Test func theNodesOutliveLauncherAndFollowers() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    // Many parameters make steps slow, so that a follower on a busy host keeps up.
    let launch = try hosts.launch(
      "--detach", "--no-restart", "--set", "training.steps=1000000", "--set", "model.dimension=100000"
    ).wait()
    #expect(launch.status == 0, "\(launch.errors)")
    let first = try startedFollower(of: hosts)
    let processes = try Hosts.nodes.map { try #require(hosts.files.process(of: $0)) }
    // One follower at a time: two would write the same files.
    let second = try hosts.follow().wait()
    #expect(second.status == 64 && second.errors.contains("is already followed by process"), "\(second.errors)")
    kill(first.process.processIdentifier, SIGKILL)
    _ = try first.wait()
    kill(processes[6], SIGKILL)
    let third = try startedFollower(of: hosts)
    #expect(third.waits(for: "worker-1 was killed by signal 9"))
    third.process.interrupt()
    let result = try third.wait()
    #expect(result.status == 130 && result.errors.contains("the nodes continue"), "\(result.errors)")
    #expect(processes.count(where: isRunning) == Hosts.nodes.count - 1)
    #expect(!FileManager.default.fileExists(atPath: "\(hosts.files.path)/summary.json"))

    let stopped = try hosts.follow("--stop").wait()
    #expect(stopped.status == 130, "\(stopped.errors)")
    let summary = try hosts.files.summary()
    #expect(summary.outcome == .interrupted && summary.steps > 0 && summary.lost == ["worker-1"])
    #expect(!processes.contains(where: isRunning))
    #expect(try hosts.follow("--stop", "--json").wait().status == 130)
  }

  /// A run directory from another user, with commands that this user would have executed.
  @Test func nothingInARunDirectoryIsExecuted() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    #expect(try hosts.launch("--detach").wait().status == 0)
    let path = "\(hosts.files.path)/hosts.json"
    let record = try String(contentsOfFile: path, encoding: .utf8)
    #expect(!record.contains(hosts.ssh) && !record.contains(Program.path))
    for (old, new, message) in [
      ("\"byzsgd-runs/", "\"byzsgd-runs/../", "is not in byzsgd-runs"),
      ("\"label\" : \"beta\"", "\"label\" : \"../beta\"", "its hosts are not those of topology.yaml"),
      ("\"name\" : \"beta\"", "\"name\" : \"delta\"", "its hosts are not those of topology.yaml"),
      ("\"worker-3\"", "\"worker-99\"", "its hosts are not those of topology.yaml"),
      ("\"worker-3\"", "\"../worker-3\"", "its hosts are not those of topology.yaml"),
      (
        "\"shell\" : \"ssh\"", "\"shell\" : {\"ssh\" : {\"command\" : \"touch \(hosts.directory.path)/executed;\"}}",
        "it has no valid hosts.json"
      ),
    ] {
      #expect(record.contains(old), "\(old)")
      try record.replacing(old, with: new).write(toFile: path, atomically: true, encoding: .utf8)
      let result = try hosts.follow().wait()
      #expect(result.status == 64 && result.errors.contains(message), "\(result.errors)")
    }
    #expect(!FileManager.default.fileExists(atPath: "\(hosts.directory.path)/executed"))
    try record.write(toFile: path, atomically: true, encoding: .utf8)
    #expect(try hosts.follow().wait().status == 0)
  }

  @Test func otherDirectoriesAreRejected() throws {
    let directory = TemporaryDirectory()
    let result = try Program.run("follow", directory.path)
    #expect(result.status == 64 && result.errors.contains("it has no valid hosts.json"), "\(result.errors)")
  }
}
