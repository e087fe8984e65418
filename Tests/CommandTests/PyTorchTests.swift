import Foundation
import Testing

/// User models train as in PyTorch alone.
@Suite struct PyTorchTests {
  private static let folder = "\(Program.root)/Tests/Python"

  private func python(_ arguments: String...) throws -> Program.Result {
    try Running(arguments, program: ProcessInfo.processInfo.environment["BYZSGD_PYTHON"] ?? "/usr/bin/python3").wait()
  }

  /// The Python package: with a node that is part of the test, or starting this program.
  @Test(arguments: [
    "modules", "data", "evaluation", "program", "state", "join", "rules", "launch", "notebook", "needs",
  ])
  func thePackage(part: String) throws {
    let result = try python("-W", "ignore", "-m", "unittest", "discover", "-s", Self.folder, "-p", "test_\(part).py")
    #expect(result.status == 0 && result.errors.contains("\nOK\n"), "\(result.errors)")
  }

  /// Modules of all kinds, with a trusted server and a worker.
  @Test(arguments: ["try", "simulate", "launch"]) func wholeRuns(command: String) throws {
    let folder = try TemporaryFolder()
    let (program, run, model) = (
      "\(Self.folder)/everything.py", "\(folder.path)/run", "\(folder.path)/model.safetensors"
    )
    let topology = try folder.write(
      "model: {python: \(program)}\nservers: {count: 1}\nworkers: {count: 1}\n", to: "all.yaml")
    let result = try Running(
      [
        command, command == "try" ? program : topology, "--run-directory", run, "--set", "training.steps=20",
        "--set", "training.learning_rate=0.1", "--set", "training.momentum={at: none}",
      ] + (command == "try" ? [] : ["--code", program])
    ).wait()
    #expect(result.status == 0, "\(result.errors)")
    #expect(try Program.run("export", run, model).status == 0)
    let comparison = try python("-W", "ignore", program, model)
    #expect(
      comparison.output == "146 tensors of 29 modules are equal to those of PyTorch alone\n", "\(comparison.errors)")
  }
}
