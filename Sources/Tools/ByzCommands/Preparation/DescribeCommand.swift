import ByzOperations
import ByzSites
import ArgumentParser
import ByzLaunch
import ByzModels
import ByzPythonBridge
import ByzReport
import ByzSystem
import ByzText
import ByzTopology

struct DescribeCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Record a Python model's shapes in its topology.",
    discussion: """
      Runs the Python program that the topology names, and writes the name of its loss and the shapes of its tensors \
      into the topology. Other organisations can then check the topology without running your code. Repeat this \
      whenever you change the program.

      If the data on this host have named columns or classes, it also records these names, so that each site can check \
      its own data against them. With differential privacy, it instead warns about sites whose noise is too large. For \
      a script that calls byzsgd.join, it prints the value of training.steps that matches the script's standalone \
      training. For a Flower app, it prints the number of rounds.
      """)

  @Argument(help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]))
  var topology: String

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var fields: FieldOverrides
  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 {
    let draft = try checkingUsage { try TopologyDraft(file: topology) }
    let consent = try code.choice().consent(beside: topology, assignments: fields.assignments)
    let running = try checkingUsage {
      let assignments = fields.assignments + arguments.assignments
      let read = try TopologyDraft(yaml: draft.text, file: topology, overriding: assignments).topology
      try consent.checkNeed(in: [read], from: topology)
      return try consent.permit(read, from: topology)
    }
    let nodes = running.quorums.nodeIDs
    // The proposer need not have any data.
    try Admission(topology, code.sandbox).confine(
      running, for: nodes, reading: running.programData(of: nodes).filter(isDirectory))
    announceArguments(of: [running], at: \.quorums.nodeIDs)
    let model = try unwrap(
      running.model(of: nil).python,
      "\(topology): model: there is no program to describe; what this model trains follows from the topology"
        + (running.model is SwiftModel ? " and the executable" : ""))
    let whole = try survey(running.computing(with: model.redescribed(seed: running.seed)))
    let described = whole.model
    let text = try checkingUsage { try draft.inserting(described) }
    let length = try checkingUsage { try ScriptLength(in: whole, noting: note) }
    let trained = described.trainedText + (length.map { "\n\($0.sentence)" } ?? "")
    if text == draft.text {
      return try finish(printing: "nothing to do: \(topology) already describes its program: \(trained)\n")
    }
    try checkingUsage { try editFile(at: topology, from: draft.text, to: text) }
    let shares = TopologyReport(whole, file: topology).shares
    return try finish(
      printing: """
        added the description of its program to \(topology): \(trained)
        \(shares.map { "\($0)\n" } ?? "")others can compare the digest of \(executableName) check, and read \
        the program, before they run it

        """)
  }
}
