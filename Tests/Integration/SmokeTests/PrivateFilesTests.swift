import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// What other users of a host, partners and outsiders get of a run.
@Suite(.serialized) struct PrivateFilesTests {
  private let directory = TemporaryDirectory()
  private let job: String

  init() throws {
    job = try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 10}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """, to: "job.yaml")
  }

  @Test(arguments: ["launch", "simulate", "sweep"]) func otherUsersCannotEnterARun(command: String) throws {
    let grid = try directory.write("topology: job.yaml\naxes: {seed: [1]}", to: "grid.yaml")
    try directory.makeDirectory("run")
    chmod(directory["run"], 0o755)
    let options = command == "sweep" ? [grid, "--directory"] : [job, "--run-directory"]
    try #require(try Running([command] + options + [directory["run"]]).wait().status == 0)
    #expect(try FileManager.default.attributesOfItem(atPath: directory["run"])[.posixPermissions] as? Int == 0o700)
  }

  @Test func anArchiveAndAnExportHaveOnlyWhatOthersNeed() throws {
    let run = directory["run"]
    let archive = directory["shared.tar"]
    let model = directory["model.safetensors"]
    try #require(try Program.run("launch", job, "--run-directory", run).status == 0)
    #expect(try Program.run("collect", run, "--pack", archive).status == 0)
    let names = try Running(["-tf", archive], program: "/bin/tar").wait().output
    #expect(names.contains("server-0/checkpoint-10") && names.contains("worker-0/metrics"))
    #expect(!names.contains(/worker-\d\/checkpoint/), "\(names)")

    let export = try Program.run("export", run, model).output
    let digest = try #require(export.firstMatch(of: /topology digest:\s(\w{64})/)).1
    let verdict = try Program.run("verify", model, digest.uppercased())
    #expect(verdict.status == 0, "\(verdict)")
    // A forger's topology may have the name of the published digest.
    let published = String(digest.reversed())
    try FileManager.default.copyItem(atPath: "\(run)/topology.yaml", toPath: directory[published])
    let command = ["--chdir", directory.path, Program.path, "verify", model, published]
    #expect(try Running(command, program: "/usr/bin/env").wait().status == 1)
    #expect(try Program.run("verify", model, String(digest.dropLast())).errors.contains("has 64 digits, not 63"))
    #expect(try !String(decoding: Data(contentsOf: URL(filePath: model)), as: UTF8.self).contains(directory.path))
  }
}
