import ByzOperations
import ByzSites
import ByzHistory
import ByzPrograms
import ArgumentParser
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSchema
import ByzSimulation
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct TryCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "try", abstract: "Test your model with a single worker.",
    discussion: """
      Trains your model with one worker and one server, so that you find mistakes before a distributed run. It needs \
      no topology:

        \(executableName) try \(SwiftModel.compiled == nil ? "model.py" : "--data data") --set training.steps=200

      Unless you set training.steps, a script that calls byzsgd.join trains as long as it would standalone. You can \
      also pass the directory of a Flower app:

        \(executableName) try my-app -- --run-config 'num-server-rounds=2'
        \(executableName) try my-scripts --set model.server=server.py --set model.client=client.py

      Exit status: 1 if the run failed, or if its loss ended far above the initial one.
      """)

  @Argument(
    help: ArgumentHelp(
      "A Python program, or the directory of a Flower app."
        + (SwiftModel.compiled == nil ? "" : " Default: the model in this executable."), valueName: "program"),
    completion: .file(extensions: ["py"]), transform: pathOrExample)
  var file: String?

  /// The model of this executable, unless the user has named a file.
  private var compiled: (any TrainableModel)? { file == nil ? SwiftModel.compiled : nil }

  /// What is tried, for messages.
  var program: String { file ?? compiled?.name ?? "" }

  @Option(
    help: ArgumentHelp(
      "The directory that the program gets as worker.path. Default: the directory of the program, "
        + "or for a Swift model the current one."),
    completion: .directory, transform: pathOrExample)
  var data: String?

  @Option(
    help: ArgumentHelp(
      "The directory that the program gets as server.path. Default: the directory of the program, "
        + "or for a Swift model that of --data."),
    completion: .directory, transform: pathOrExample)
  var testData: String?

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var fields: FieldOverrides
  @OptionGroup var destination: RunDirectoryOption
  @OptionGroup var terminal: TerminalOptions
  @OptionGroup(title: "Sandbox") var sandbox: SandboxOptions

  func perform() throws -> Int32 {
    try require(file != nil || compiled != nil, "name a Python program, or the directory of a Flower app")
    PrivateRun.declareTerminal(of: "try")
    try require(
      !["yaml", "yml", "proposal"].contains(program.fileExtension),
      "\(program): try takes only a model; \(executableName) simulate runs a topology, and \(executableName) accept "
        + "tries a proposal")
    if testData != nil { try fields.refuse("data.path", because: "--test-data sets this field; omit one of them") }
    // If the program misses a file, its error then names the options of this command.
    setenv("BYZSGD_TRY", "1", 1)
    if data != nil || testData != nil { ProgramInputs.startListing() }
    let display = Display(isQuiet: terminal.quiet)
    var trial = SingleWorkerTrial(
      of: program, assignments: fields.assignments + arguments.assignments, sandbox: try sandbox.choice())
    trial.data = data
    trial.testData = testData
    let (topology, length) = try compiled.map { (try trial.prepare($0), nil) } ?? trial.prepare()
    let directory = try destination.choice.directory(for: topology)
    display.show("\(program) trains \(topology.model.trainedText)")
    if let length { display.show("\(length.sentence); trying \(topology.training.steps) steps") }
    let start = ContinuousClock.now
    let summary = try simulateInTerminal(topology, directory: directory, display: display)
    let seconds = start.duration(to: .now) / .seconds(1)
    // A few steps may well leave a useless model. Only a loss that explodes shows a mistake.
    let rise = summary.findings.first(where: \.isExplodedLoss)
    // A program can still fail after the last step.
    let hasWorked = summary.outcome == .completed && summary.lost.isEmpty
    for (directory, option) in [(data, "--data"), (testData, "--test-data")] where hasWorked {
      try ProgramInputs.requireUse(of: directory.map(RunDirectory.absolute), from: option, by: topology.model.python)
    }
    if terminal.json {
      let status = try terminal.output.report(summary, directory)
      return status == ExitStatus.completed && (rise != nil || !hasWorked) ? ExitStatus.failed : status
    }
    guard hasWorked else {
      // With a single worker, it is no news that the run cannot do without it.
      let losses = topology.lossSentences(about: topology.quorums.nodeIDs)
      let reasons = summary.reasons.filter { !losses.contains($0) }
      let outcome = summary.outcome == .completed ? .failed : summary.outcome
      note("\(program) \(outcome.rawValue): \(reasons.joined(separator: "; "))")
      return outcome.exitStatus
    }
    if let rise { throw Failure(description: "\(program): \(rise.sentence(in: topology)); \(Finding.reference)") }
    // The user has not chosen the single server and worker.
    let aboutNodes = topology.quorums.warnings(under: topology.rule, topology.settings)
    let warnings = summary.warnings.filter { !aboutNodes.contains($0) && !Display.hasShownBesideOutput($0) }
    // With the program, the file also gets the frozen layers.
    let export =
      ([RunDirectory.shown(directory.path), "model.safetensors"]
      + (topology.model.hasOwnRounds || file == nil ? [] : [program]))
      .map(\.shellQuoted)
    var lines = ["\(summary.steps) steps in \(String(format: "%.1f", seconds)) s: \(Self.results(in: summary))"]
    lines += RoundResults(of: topology, in: directory).updated().lines + summary.fallbackLines
    lines +=
      summary.findingLines(in: topology) + warnings.map { "warning: \($0)" } + [length?.sentence].compactMap(\.self)
    lines +=
      summary.outputLines(in: directory) + [
        "To save the model: \(executableName) export \(export.joined(separator: " "))"
      ]
    return try finish(printing: lines.map { "\($0)\n" }.joined())
  }

  /// Those on the test data, or else those on the validation data.
  private static func results(in summary: RunSummary) -> String {
    if !summary.metricTexts.isEmpty { return summary.metricTexts.joined(separator: ", ") }
    guard let validation = summary.validations.first?.result else { return "no result on test or validation data" }
    return "\(validation.text(naming: summary.classes ?? [])) on the validation data"
  }
}
