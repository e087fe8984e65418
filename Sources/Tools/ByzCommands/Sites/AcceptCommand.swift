import ByzOperations
import ByzSites
import ByzPrograms
import ArgumentParser
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct AcceptCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "accept", abstract: "Review a partner's proposal, and take part in its run.",
    discussion: """
      Run this in a directory of its own, which keeps this host's keys, programs and runs. It shows the proposal, \
      asks you once, and tries the program on your data in a sandbox. The first time, say what this host is, and \
      where its data are. It remembers these options:

        \(executableName) accept first.proposal --site beta --data data

      If the proposal lacks this host's keys, it creates them, and writes a file that you send to the proposer. \
      Once a proposal has all keys, you can launch it. Later proposals are shown as their difference from the last:

        \(executableName) accept second.proposal --launch

      If sites, hosts, addresses or keys have changed, compare the proposal's fingerprint with every other site \
      first, for example in a call.

      --launch waits until all sites have accepted the same terms, and then runs this host's nodes in runs/NAME. \
      After an interruption or a reboot, repeat the command, also with the copy \(Membership.acceptedFile). It then \
      resumes without a question. The summary covers only this host's nodes.

      Exit status: 64 if the proposal is refused or not accepted, or an option is wrong; 1 if its program fails \
      here, or --wait has run out; otherwise 0, or that of launch.
      """)

  @Argument(help: "The file that the proposer has sent.", completion: .file(extensions: [Proposal.fileExtension]))
  var file: String

  struct Answer: ParsableArguments {
    @Option(
      help: ArgumentHelp(
        "Accept without a question, if this is the proposal's fingerprint, the SHA-256 of its file.",
        valueName: "fingerprint"))
    var yes: String?

    @Flag(help: "With --yes: you have compared this fingerprint with every other site.")
    var compared = false
  }

  struct Start: ParsableArguments {
    @Flag(help: "Run this host's nodes, or resume them.")
    var launch = false

    @Option(help: ArgumentHelp("Do not wait for this site, or for SITE/HOST. Repeatable.", valueName: "site"))
    var without: [String] = []

    @Option(help: ArgumentHelp("Give up if the other sites are not there by then.", valueName: "seconds"))
    var wait: Int?

    @Flag(help: "Do not restart nodes that were killed.")
    var noRestart = false
  }

  @OptionGroup(title: "This host") var host: HostChoiceOptions
  @OptionGroup(title: "Without a terminal") var answer: Answer
  @OptionGroup(title: "Launching") var start: Start
  @OptionGroup(title: OptionHeading.output) var terminal: TerminalOptions
  @OptionGroup(title: OptionHeading.output) var views: ViewOptions
  @OptionGroup(title: OptionHeading.output) var monitoring: LaunchOptions.Monitoring
  @OptionGroup(title: "Sandbox") var sandbox: SandboxOptions

  @Flag(help: "Do not try the program, for example because only your cluster has the data.")
  var noTrial = false

  @Flag(help: "Use the keys in a directory that you have moved. Never use this for keys that you have received.")
  var adopt = false

  @Option(help: ArgumentHelp("Give up this unfinished run for the proposal. It can then not resume.", valueName: "run"))
  var abandon: String?

  func validate() throws {
    if answer.compared && answer.yes == nil { throw ValidationError("--compared needs --yes") }
    let isForLaunch =
      !start.without.isEmpty || start.wait != nil || start.noRestart || terminal.json || views.areGiven
      || monitoring.metrics != nil
    if isForLaunch && !start.launch {
      throw ValidationError(
        "--without, --wait, --no-restart, --json, --page, --tensorboard and --metrics need --launch")
    }
    if let wait = start.wait, !(5...1_000_000 ~= wait) {
      throw ValidationError("--wait must be from 5 to 1000000 seconds")
    }
  }

  func perform() throws -> Int32 {
    let proposal = try checkingUsage { try Proposal(at: file) }
    let typed = answer.yes?.typedHash ?? proposal.fingerprint
    try require(
      typed.count == proposal.fingerprint.count && typed.allSatisfy(\.isHexDigit),
      "--yes must be the whole fingerprint, with 64 hexadecimal digits, not '\(typed.shown(atMost: 80))'"
    )
    try require(
      typed == proposal.fingerprint,
      "--yes is not the fingerprint of \(file), so this is another file than the one that you have reviewed")
    var membership = try checkingUsage {
      try Membership(in: FileManager.default.currentDirectoryPath, isAdopting: adopt)
    }
    let earlierChoices = membership.choices
    try checkingUsage { try host.update(&membership.choices, for: proposal.topology) }
    try checkingUsage(of: file) { try membership.check(proposal) }
    let topology = try checkingUsage { try membership.topology(of: proposal) }
    let condition = try checkingUsage { try StartCondition(in: topology, without: start.without) }
    var admission = try Admission(membership.topologyPath, sandbox, site: membership.choices.site)
    admission.choices = membership.choices
    membership.choices.selectLedger()
    if membership.choices.ledger != nil { _ = try checkingUsage { try Ledger.current() } }
    let grants = try admission.allGrants()
    let isNew = !membership.isCurrent(proposal)
    if isNew {
      try checkLaunch(of: proposal, as: topology, in: membership)
      try review(proposal, as: topology, in: membership, granting: grants)
    }
    try membership.unpack(proposal, for: topology)
    if isNew || membership.choices != earlierChoices, !noTrial {
      try say(membership.tryProgram(of: topology, from: file, admission))
    }
    let publicKeys = try checkingUsage { try membership.accept(proposal, as: topology) }
    Authorship.recordSite()
    try admission.storeGrants()
    if let publicKeys {
      try say(["send \(RunDirectory.shown(publicKeys)) to the proposer; the secret keys stay here"])
    }
    let keyless = topology.hostNames(of: proposal.keylessNodes).joined(separator: ", ")
    let next =
      keyless.isEmpty ? "to take part, add --launch" : "the proposer sends it again with the keys of \(keyless)"
    guard start.launch else {
      try say(["accepted \(proposal.runID); \(next)"])
      return ExitStatus.completed
    }
    try require(keyless.isEmpty, "\(file) is accepted, but cannot be launched until \(next)")
    var request = LaunchRequest(
      code: CodeChoice(sandbox: try sandbox.choice()), terminal: terminal.output, views: views.live)
    request.metrics = monitoring.metrics
    request.noRestart = start.noRestart
    return try membership.launch(proposal, after: condition, within: start.wait.map { .seconds($0) }, request)
  }

  /// Accepting a proposal gives up the previous one, so all that could prevent its launch is checked before.
  private func checkLaunch(of proposal: Proposal, as topology: Topology, in membership: Membership) throws {
    if start.launch { _ = try checkingUsage(membership.servingProcesses) }
    let missing = membership.choices.dataPaths.first { !isDirectory($0) }
    try require(missing == nil || noTrial, "--data: there is no directory \(missing ?? "")")
    try membership.checkContinuation(by: proposal, as: topology)
    guard let unfinished = membership.unfinishedRun(endedBy: proposal) else { return }
    try require(
      abandon == unfinished,
      "the run \(unfinished) is not completed here, and could not resume after this proposal. Complete it first with "
        + "\(executableName) accept \(Membership.acceptedFile) --launch, or give it up with --abandon \(unfinished)")
  }

  // MARK: - The question

  /// Shows the proposal, and gets the user's answer.
  ///
  /// - Throws: unless the user accepts it.
  private func review(_ proposal: Proposal, as topology: Topology, in membership: Membership, granting grants: Grants)
    throws
  {
    let previous = membership.current
    let review = try checkingUsage(of: file) {
      try ProposalReview(of: proposal, since: previous, confirmed: membership.confirmedMembers)
    }
    let own = try topology.nodes(ofSite: membership.choices.site)
    let others = topology.hostNames(of: topology.quorums.nodeIDs.filter { !own.contains($0) })
    let needsCall = proposal.keylessNodes.isEmpty && !review.memberChanges.isEmpty && !others.isEmpty
    var alarms = review.alarms
    if previous == nil, membership.hasAcceptedAny {
      alarms = ["WARNING: \(Membership.acceptedFile) is not what you accepted last, so no change can be pointed out"]
    }
    var lines = ["\(file) proposes \(proposal.subject)"] + alarms + [""] + review.lines
    if let previous, previous.keylessNodes.isEmpty, proposal.keylessNodes.isEmpty {
      let isCompleted = membership.run(of: previous).readSummary()?.outcome == .completed
      if previous.runID != proposal.runID, !isCompleted {
        lines.append("warning: the run \(previous.runID) is not completed here, and will no longer resume")
      }
    }
    lines += [""] + topology.ownChoices(of: own, since: proposal.topology).components(separatedBy: "\n")
    if grants != Grants() { lines.append("  the program may also use \(grants.text)") }
    lines += [""] + alarms
    if needsCall, !membership.confirmedMembers.isEmpty {
      lines += ["WARNING: the members have changed since your last call:"] + review.memberChanges
    }
    lines.append(proposal.fingerprintLine)
    if needsCall {
      lines += [
        "Only this value shows that the proposer has not replaced your partners' keys or addresses.",
        "Compare all its digits with every other host: \(others.joined(separator: ", ")).",
        "Use a channel on which you know the speaker, such as a call.",
        "A value that a third site passes on proves nothing.",
      ]
    }
    try say(lines)
    try getAnswer(about: proposal, as: membership.choices.site ?? "", needsCall: needsCall)
  }

  private func getAnswer(about proposal: Proposal, as site: String, needsCall: Bool) throws {
    guard answer.yes == nil else {
      return try require(answer.compared || !needsCall, "not accepted: once you have compared it, add --compared")
    }
    try require(
      isatty(STDIN_FILENO) == 1 && isatty(terminal.json ? STDERR_FILENO : STDOUT_FILENO) == 1,
      "not accepted, since there is no terminal to ask on. If you have read all of this, and accept it, add --yes "
        + proposal.fingerprint + (needsCall ? ", and after the call --compared" : ""))
    let condition = needsCall ? "Do all of them have this fingerprint, and do" : "Do"
    var reply: String?
    repeat {
      try say(["\(condition) you accept, as \(site)? Type yes or no:"])
      reply = readLine()?.trimmingCharacters(in: .whitespaces).lowercased()
    } while ![nil, "yes", "no"].contains(reply)
    try require(reply == "yes", "not accepted; nothing has changed")
  }

  /// Prints lines that a proposer may have written. With `--json`, standard output is only for the summary.
  private func say(_ lines: [String]) throws {
    let text = lines.map { $0.sanitized(atMost: .max) }.joined(separator: "\n")
    if terminal.json { return note(text) }
    try StandardOutput.write(Data("\(text)\n".utf8))
  }
}
