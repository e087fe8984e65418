import TestSupport
import Testing

@testable import CommandSupport

/// Where the file of `training.public_examples` goes, and where it does not count.
@Suite(.slow) struct PublicFileTests {
  /// The public examples contradict the site's own.
  private static let program = """
    import byzsgd, torch

    own = torch.eye(2), torch.tensor([0, 1])
    wrong = torch.eye(2).repeat(9, 1), torch.tensor([1, 0] * 9)
    byzsgd.train(
        lambda: torch.nn.Linear(2, 2), torch.nn.CrossEntropyLoss(), lambda worker: own,
        validate=lambda worker: own, public=lambda path: wrong,
    )
    """

  @Test func aLaunchOverSSHNeedsItForTheHosts() throws {
    let hosts = try Hosts(bare: true)
    defer { hosts.cleanUp() }
    try hosts.directory.write(Self.program, to: "main.py")
    let fields = ["model={python: main.py, tensors: {w: [2]}}", "faults={}", "training.public_examples=shared.csv"]
    let result = try Running(hosts.launchArguments + ["--no-sandbox"] + fields.flatMap { ["--set", $0] }).wait()
    #expect(result.errors.contains("training.public_examples: 'shared.csv' is not copied"), "\(result)")
  }

  @Test func trainingAloneDoesWithoutIt() throws {
    let root = TemporaryDirectory()
    try root.write(Self.program, to: "program/main.py")
    try root.write("", to: "program/shared.csv")
    try root.makeDirectory("data")
    let topology = try root.write(
      """
      model: {python: program/main.py}
      data: {path: data}
      training: {steps: 40, public_examples: shared.csv}
      servers: {count: 1}
      workers: {nodes: [{id: worker-0, site: alpha}]}
      """, to: "t.yaml")
    let joint = try Program.run("simulate", topology, "--run-directory", root["run"])
    try #require(joint.status == 0, "\(joint)")
    let result = try Program.run("evaluate", root["run"], root["program/main.py"], "--site", "alpha", "--compare-alone")
    #expect(result.output.contains(#/accuracy +0\.000.* 1\.000/#), "\(result)")
  }
}
