import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// No command replaces a result unasked, and watching a run stops nothing.
@Suite(.slow, .serialized) struct KeptResultsTests {
  private let temporary = TemporaryDirectory()
  private let quadratic = "\(Repository.root)/topologies/quadratic.yaml"

  /// Expects that the command refuses for this `reason`, and leaves `file` as it is.
  private func expectRefusal(_ arguments: [String], keeping file: String, because reason: String) throws {
    let before = try #require(FileManager.default.contents(atPath: file))
    let result = try Running(arguments).wait()
    #expect(result.status == 64)
    #expect(result.errors.contains(reason), "\(result.errors)")
    #expect(FileManager.default.contents(atPath: file) == before)
  }

  @Test func aProposalWithAllKeysStays() throws {
    let sites = Sites()
    let text = """
      model: {analytic: quadratic}
      servers: {nodes: [{id: server-0, site: alpha, address: "\(sites.address(0))"}]}
      workers: {nodes: [{id: worker-0, site: alpha}]}
      """
    let topology = try sites.root.write(text, to: "proposer/topology.yaml")
    try sites.exchangeKeys(for: "first", with: ["alpha"])
    // Repeating the command changes nothing.
    try sites.propose("first")
    let file = sites.file("first")
    let changed = ["propose", topology, file, "--set", "training.steps=7"]
    try expectRefusal(changed, keeping: file, because: "has all keys")
    try expectRefusal(changed + ["--continue", file], keeping: file, because: "has all keys")
    try sites.root.write("byzsgd proposal 99\n", to: "first.proposal")
    try expectRefusal(changed, keeping: file, because: "cannot tell whether sites have accepted")
  }

  @Test func anOutputReplacesOnlyAnEarlierOutput() throws {
    let first = temporary["first"]
    let model = "\(first)/model.safetensors"
    let simulate = ["simulate", quadratic, "--set", "training.steps=4", "--run-directory"]
    try Running(simulate + [first]).succeed()
    for _ in 1...2 {
      try Running(["export", first, model]).succeed()
      try Running(["report", first, "--format", "json", "--output", "\(first)/curves.json"]).succeed()
    }
    let checkpoint = "\(first)/nodes/server-0/checkpoint-4.safetensors"
    try expectRefusal(["export", first, checkpoint], keeping: checkpoint, because: "belongs to the files of a run")
    let summary = "\(first)/summary.json"
    let report = ["report", first, "--format", "json", "--output", summary]
    try expectRefusal(report, keeping: summary, because: "belongs to the files of a run")

    let archive = temporary["shared.tar"]
    try Running(["collect", first, "--pack", archive]).succeed()
    let packed = FileManager.default.contents(atPath: archive)
    let limited = ["-c", "ulimit -f 4; exec \"$@\"", "sh", Program.path, "collect", first, "--pack", archive]
    #expect(try Running(limited, program: "/bin/sh").wait().status != 0)
    #expect(FileManager.default.contents(atPath: archive) == packed)

    let second = temporary["second"]
    try Running(simulate + [second, "--set", "initial_model=\(model)"]).succeed()
    try FileManager.default.createSymbolicLink(atPath: temporary["link"], withDestinationPath: first)
    try expectRefusal(["export", second, temporary["link/model.safetensors"]], keeping: model, because: "is an input")
    let program = try temporary.write("", to: "program.py")
    try expectRefusal(["export", second, first, program], keeping: model, because: "is not empty")
  }

  @Test func aSweepKeepsWhatItCannotRead() throws {
    let grid = try temporary.write("topology: \(quadratic)\naxes: {training.steps: [4]}\n", to: "grid.yaml")
    let sweep = ["sweep", grid, "--directory", temporary["sweep"]]
    try Running(sweep).succeed()
    let run = try #require(try FileManager.default.contentsOfDirectory(atPath: temporary["sweep/runs"]).first)
    for name in ["runs/\(run)/summary.json", "results.csv", "worst-case.json"] {
      try temporary.write("damaged", to: "sweep/\(name)")
    }
    let errors = try Running(sweep).succeed().errors
    #expect(errors.contains("\(run)/summary.json cannot be read"), "\(errors)")
    for name in ["runs/\(run)-unreadable-1/summary.json", "results-1.csv", "worst-case-1.json"] {
      #expect(try String(contentsOfFile: temporary["sweep/\(name)"], encoding: .utf8) == "damaged")
    }
  }

  @Test func aFollowerThatCannotWatchStopsNothing() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    try hosts.launch("--detach", "--set", "training.steps=1000000", "--set", "model.dimension=100000").succeed()
    let otherVersion = try temporary.write("#!/bin/sh\nprintf '\\nbyzsgd host 1\\n'\ncat >/dev/null\n", to: "other")
    chmod(otherVersion, 0o700)
    let blind = try hosts.follow("--program", otherVersion).wait()
    #expect(blind.errors.contains("no node was stopped"), "\(blind.errors)")

    unlink("\(try hosts.remoteDirectory("alpha"))/launch.json")
    let follower = try hosts.follow()
    #expect(follower.waitsForSteps())
    follower.process.interrupt()
    #expect(try follower.wait().errors.contains("the nodes continue"))
    #expect(try hosts.follow("--stop").wait().status == 130)
    #expect(try hosts.files.summary().lost.isEmpty)
  }
}
