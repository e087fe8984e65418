import ByzOperations
import ByzSites
import ArgumentParser
import ByzLaunch
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct ProposeCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "propose", abstract: "Propose a run to other organisations.",
    discussion: """
      Writes one file with the topology, its program and its initial model. Send it to every host, where \
      \(executableName) accept shows it and runs it. The file's name becomes the id of the run, so each run needs a \
      new one. A proposal that has all keys is never replaced:

        \(executableName) propose topology.yaml second.proposal --set training.learning_rate=0.1

      While nodes lack keys, each of their hosts answers with a file of public keys. Add these to the topology, and \
      send the proposal again:

        \(executableName) propose topology.yaml first.proposal --import *.pub

      A proposal leaves out what each host chooses for itself: data, bind, proxy, processes and step_limit_ms. Unless \
      the topology describes the model, this command runs the program to learn its shapes.
      """)

  @Argument(help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]))
  var topology: String

  @Argument(help: "The file to write, NAME.proposal. Default: the name of the run.", completion: .file())
  var file: String?

  @Option(
    name: .customLong("import"), parsing: .upToNextOption,
    help: ArgumentHelp("First add the public keys in these files to the topology.", valueName: "file.pub"),
    completion: .file(extensions: ["pub"]))
  var imports: [String] = []

  @Option(
    name: .customLong("continue"),
    help: ArgumentHelp(
      "Continue the run of this proposal from its checkpoints, for example with more steps or other members.",
      valueName: "earlier.proposal"), completion: .file(extensions: [Proposal.fileExtension]))
  var earlier: String?

  @Option(
    name: .customLong("drop"),
    help: ArgumentHelp(
      "Leave out the nodes of this site. With --continue, the others go on from their last model. Repeatable.",
      valueName: "site"))
  var droppedSites: [String] = []

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var fields: FieldOverrides
  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 {
    try require(
      file.map { $0.fileExtension == Proposal.fileExtension } ?? true,
      "\(file ?? ""): the name must end in .\(Proposal.fileExtension)")
    try fields.checkForRealRun()
    let previous = try checkingUsage { try earlier.map { try Proposal(at: $0) } }
    try require(previous == nil || file != nil, "--continue: name the file to write, after the topology")
    try checkingUsage { try PublicKeyFile.add(imports, toTopologyAt: topology) }
    var described = try describedTopology(continuing: previous?.topology)
    let id = previous?.runID ?? file.map { runName(ofProgram: $0) } ?? described.runName
    try require(RunName.isGood(id), "'\(id.shown())' cannot be the id of a run; use letters, digits, '.', '_' and '-'")
    described.runID = id
    if let previous { try checkContinuation(ofSites: previous.topology, to: described) }
    // A continued run keeps the names with which it has begun.
    try require(
      previous != nil || !described.model.lacksClassNames
        || described.hostNames(of: described.quorums.workerIDs).count == 1,
      "\(topology): the program's loss is one for classes, but nothing says which number is which class, so each site "
        + "could number them differently. Pass their list, as in classes=['healthy', 'ill'], and return the targets "
        + "as these texts. If all sites have the same numbers by design, as for tokens, pass classes=range(COUNT)")
    let proposal = try checkingUsage { try Proposal(of: described, at: topology, continuing: previous) }
    let path = file ?? "\(id).\(Proposal.fileExtension)"
    // A forgotten --set would otherwise show only at the partners.
    if let earlier = previous ?? (try? Proposal(at: path)), case let lines = try proposal.changes(since: earlier),
      !lines.isEmpty
    {
      note((["the changes since the earlier proposal:"] + lines.map(\.sanitized)).joined(separator: "\n"))
    }
    if let previous {
      try require(
        !proposal.changes(since: previous).isEmpty,
        "nothing differs from the earlier proposal; to train further, add --set training.steps=...")
      try Continuation(from: previous.topology, to: proposal.topology).checkProtection(naming: fields.assignments)
    }
    try OutputFile(path: path).write(Data(proposal.bytes))
    for warning in proposal.topology.warnings + proposal.topology.toleranceWarnings { note("warning: \(warning)") }
    return try finish(printing: "\(path) proposes \(proposal.subject)\n\(nextStep(for: proposal))\n")
  }

  private func describedTopology(continuing previous: Topology?) throws -> Topology {
    let assignments = fields.assignments + arguments.assignments
    let defaults = previous?.keptFields ?? []
    let read = try checkingUsage {
      let draft = try TopologyDraft(file: topology, overriding: assignments, assuming: defaults)
      if droppedSites.isEmpty { return draft.topology }
      return try draft.dropping(droppedSites, overriding: assignments, assuming: defaults)
    }
    let consent = try code.choice().consent(beside: topology, assignments: assignments)
    try consent.checkNeed(in: [read], from: topology)
    let permitted = try checkingUsage { try consent.permit(read, from: topology) }
    let nodes = read.quorums.nodeIDs
    // The proposer need not have any data.
    try Admission(topology, code.sandbox).confine(
      permitted, for: nodes, reading: permitted.programData(of: nodes).filter(isDirectory))
    let described = try consent.prepare(topology, running: { _ in [] }, { read })
    return previous.map { described.computing(with: described.model.keepingNames(of: $0.model)) } ?? described
  }

  private func nextStep(for proposal: Proposal) -> String {
    let keyless = proposal.topology.hostNames(of: proposal.keylessNodes)
    guard keyless.isEmpty else {
      return "It lacks the keys of \(keyless.joined(separator: ", ")). Send it to these hosts, which run "
        + "\(executableName) accept, and then repeat this command with --import and their files."
    }
    return "\(proposal.fingerprintLine)\nSend it to every host, which runs \(executableName) accept with --launch."
  }
}

extension Proposal {
  /// What follows the verb "proposes".
  var subject: String { continuesRun ? "to continue the run \(runID)" : "the new run \(runID)" }

  var fingerprintLine: String { "fingerprint: \(Terms.grouped(fingerprint))" }
}
