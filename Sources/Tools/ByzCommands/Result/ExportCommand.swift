import ByzOperations
import ByzSystem
import ByzPrograms
import ArgumentParser
import ByzLaunch
import ByzModels
import ByzRunStore
import ByzText
import ByzTopology
import Foundation

struct RunArgument: ParsableArguments {
  @Argument(help: "The run directory.", completion: .directory)
  var run: String

  /// Reads the topology of the run. Never executes a program that it names.
  func read() throws -> (directory: RunDirectory, topology: Topology) {
    let directory = RunDirectory(path: RunDirectory.absolute(run))
    return (directory, try checkingUsage { try directory.readTopology() })
  }
}

struct ExportCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "export", abstract: "Save the model of a run as a safetensors file.",
    discussion: """
      Writes the trained parameters, under the names that they have in your model:

        \(executableName) export runs/first model.safetensors

      This executes no code. Pass your program to add the frozen and tied tensors, which plain PyTorch needs:

        \(executableName) export runs/first model.safetensors train.py

      In Python, byzsgd.load(model, path) loads either file. For another format, such as .pt or ONNX, load it and save \
      it with PyTorch. For a Hugging Face model, you can name a directory instead, and save_pretrained writes it:

        \(executableName) export runs/first tuned train.py

      Since no single server is trusted, each parameter is the median of the servers' values. If f servers may be \
      Byzantine, this needs checkpoints of the same step from 2f + 1 servers. It also works during a run. At one site \
      of several, you get your own worker's final model, or else your server's newest one, and --best selects by your \
      validation data. If you have started your site's nodes by hand, add --topology and --site.

      The command prints a hash of the model. Equal hashes show that two sites have the same model. Different hashes \
      do not imply an attack, since honest sites can end with slightly different models. If the servers agreed on \
      their inputs, the file also has the servers' signatures of that hash, which \(executableName) verify checks.
      """)

  @OptionGroup var run: RunArgument

  @Argument(help: "The file to write, NAME.safetensors; or a new directory for save_pretrained.", completion: .file())
  var file: String

  @Argument(help: "The program of a PyTorch model, which is executed.", completion: .file(extensions: ["py"]))
  var program: String?

  @Flag(help: "Include your worker's local layers, which were trained on its private data.")
  var local = false

  @OptionGroup var choice: ModelChoice
  @OptionGroup(title: "Sandbox") var sandbox: SandboxOptions

  func perform() throws -> Int32 {
    try checkDestination()
    let directory = RunDirectory(path: RunDirectory.absolute(run.run))
    if directory.hasLaunchRecord && !directory.isFetched {
      note(
        "note: the hosts may have a newer model than this directory; launch fetches it while it runs, and so does: "
          + "\(executableName) follow \(run.run.shellQuoted)")
    }
    let model = try choice.query.model(inRun: run.run)
    try require(
      program == nil || !model.topology.model.hasOwnRounds,
      "a Flower app has nothing to add to its arrays; use: "
        + "\(executableName) export \(run.run.shellQuoted) NAME.safetensors"
    )
    try require(model.step > 0, "\(run.run) has only the untrained model of step 0; see its logs, and resume the run")
    var export = ModelExport(model: model)
    export.program = try program.map { try ($0, choice.query.admission(for: model, sandbox.choice())) }
    export.program?.admission.isForExport = true
    if local {
      let nodes = model.trustedNodes ?? model.topology.quorums.nodeIDs
      let workers = nodes.filter { $0.role == .worker }
      try require(workers.count == 1, "--local: each worker has its own local layers; name yours with --node")
      export.localWorker = workers[0]
      umask(0o077)
      note("warning: with --local, the program reads its saved state, so keep the export as private as your data")
    }
    return try finish(printing: writesFile ? export.write(toFile: file) : export.write(toDirectory: file))
  }
}
