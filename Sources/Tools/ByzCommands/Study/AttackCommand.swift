import ArgumentParser
import ByzLaunch
import ByzModels
import ByzOperations
import ByzReport
import ByzRunStore
import ByzSweep
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct AttackCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "attack", abstract: "Find the known attack that harms your run most.",
    discussion: """
      Simulates the topology without an attack, and then under each strong known attack, with as many attackers as it \
      tolerates. Faults in the topology are ignored. Attacks of workers are also tried while honest workers are \
      delayed. If the sites' data may differ, each site is tried as the attacker. The worst attacks are repeated with \
      more seeds. You can also compare defences:

        \(executableName) attack topologies/mnist.yaml --quick --rules guarded-mda,median

      An unknown attack may do more harm. To continue after an interrupt, run the same command again.

      Exit status: 0 if all runs have a result; 1 if a run failed, or the worst case of any rule misses --min-accuracy \
      or --max-loss; 64 for wrong usage or an invalid topology; 130 after an interrupt.
      """)

  @Argument(
    help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var fields: FieldOverrides
  @OptionGroup var code: CodeOption

  @Option(
    help: ArgumentHelp(
      "The rules to compare, as in 'mda,median,{rule: mda, before: [nnm]}'. Repeatable. Default: the topology's.",
      valueName: "rule,rule"))
  var rules: [String] = []

  @Option(
    help: ArgumentHelp(
      "The values of a field to compare, as in training.gather_every=2,5,10. Repeatable: all combinations are tried.",
      valueName: "field=value,value"))
  var settings: [String] = []

  @Option(
    help: ArgumentHelp(
      "Try only some of \(TriedAttack.all.map(\.name).joined(separator: ", ")). "
        + "They take the parameters of their faults, as in lock-out:label=3. Your own is python:FILE.py:NAME. "
        + "Repeatable.", valueName: "attack,attack"
    ))
  var attacks: [String] = []

  @Option(help: "The number of seeds for the worst attacks. Default: 3; 1 with --quick.")
  var seeds: Int?

  @Flag(help: "Try only five strong attacks. They may miss the worst one.")
  var quick = false

  @Flag(help: "Omit the case in which attackers delay honest workers.")
  var noDelays = false

  @Option(help: "Fail if a worst-case accuracy is below this value, from 0 to 1.")
  var minAccuracy: Double?

  @Option(help: "Compare attacks by loss, and fail if a worst-case loss is above this value.")
  var maxLoss: Double?

  @Option(help: "The number of concurrent runs. Default: the number of CPUs.")
  var jobs: Int?

  @Option(help: "The directory for the runs and the report. Default: runs/NAME-attack.", completion: .directory)
  var directory: String?

  @OptionGroup var terminal: TerminalOptions

  func perform() throws -> Int32 {
    try checkOptions()
    let (plan, honest) = try checkingUsage { try read() }
    let path = RunDirectory.absolute(directory ?? "runs/\(honest.name)-attack")
    let search = try WorstCaseSearch(
      plan, by: minAccuracy != nil ? .accuracy : maxLoss != nil ? .loss : nil,
      jobs: jobs ?? HostLimits.current.processors,
      directory: checkingUsage { try SweepDirectory(path: path) }, executable: runningProgram(),
      display: terminal.output.display(for: honest))
    guard let cases = try search.run() else {
      note("interrupted; repeat the command to continue")
      return ExitStatus.interrupted
    }
    ResultFile.write(.directory, RunDirectory.shown(path))
    try StandardOutput.write(terminal.json ? JSON.text(of: cases) : Data(cases.text.utf8))
    if quick, attacks.isEmpty { note("--quick tries only a few attacks; omit it before you rely on a worst case") }
    let violations = (minAccuracy ?? maxLoss).map(cases.violations) ?? []
    guard violations.isEmpty else { throw Failure(description: violations.joined(separator: "\n")) }
    guard cases.failures.isEmpty else {
      throw Failure(description: "the worst case is unknown, since runs failed; the first: \(cases.failures[0])")
    }
    return ExitStatus.completed
  }

  private func checkOptions() throws {
    try require((1...1000).contains(jobs ?? 1), "--jobs must be from 1 to 1000")
    try require((1...100).contains(seeds ?? 1), "--seeds must be from 1 to 100")
    try require(directory?.isEmpty != true, "--directory is empty; name a directory")
    try require((0...1).contains(minAccuracy ?? 0), "--min-accuracy must be from 0 to 1")
    try require(maxLoss?.isFinite != false, "--max-loss must be a finite number")
    let fault = fields.assignments.first { $0.hasPrefix("faults") && !["faults=null", "faults={}"].contains($0) }
    try require(fault == nil, "--set \(fault ?? ""): the tried attacks replace all faults; choose them with --attacks")
    try require(minAccuracy == nil || maxLoss == nil, "--min-accuracy cannot be combined with --max-loss")
  }

  /// The possible runs, and the described topology without faults. Starts a Python program once.
  private func read() throws -> (AttackPlan, Topology) {
    let rules = Self.items(of: rules)
    let compared = try settings.map(Self.comparedField)
    let defences = try Defence.all(of: rules, with: compared)
    for name in compared.map(\.name) + (rules.isEmpty ? [] : ["training.aggregation"]) {
      try fields.refuse(name, because: "the compared values of \(name) replace this; add it to them, or omit it")
    }
    let chosen = try chosenAttacks()
    var consent = try code.choice().consent(beside: topology, assignments: fields.assignments)
    for rule in rules { consent = consent.adding(optionsOf: topology, assignments: ["training.aggregation=\(rule)"]) }
    for attack in chosen {
      consent = consent.adding(optionsOf: topology, assignments: [], faults: ["worker-0=\(attack.name)"])
    }
    var source = AttackPlan.Source(
      path: topology, assignments: fields.assignments + arguments.assignments, code: code.files, consent: consent)
    let all = try defences.map(source.honestTopology)
    try consent.checkNeed(in: all, from: topology)
    let first = all[0]
    let quorums = all[0].quorums
    try require(
      quorums.workers.byzantine + quorums.servers.byzantine > 0,
      "\(topology): workers.byzantine and servers.byzantine are 0, so there is nothing to attack; raise one of them")
    for run in all { try requireSimulable(run, at: topology) }
    try requireFiles(of: all, from: topology, code.sandbox)
    let model = try first.model(of: nil).described(seed: first.seed)
    let honest = try survey(first.computing(with: model).afterDryRun(noting: note).described(by: model))
    if honest.knowsSteps, !first.knowsSteps { source.assignments.append("training.steps=\(honest.training.steps)") }
    model.release()
    let plan = try AttackPlan(
      source, described: honest, defences: defences,
      attacks: chosen.isEmpty ? (quick ? TriedAttack.quick(in: quorums) : TriedAttack.all) : chosen,
      limit: quick && chosen.isEmpty ? TriedAttack.quickCount : nil,
      seeds: seeds ?? (quick ? 1 : 3), includesDelays: !noDelays)
    return (plan, honest)
  }

  private func chosenAttacks() throws -> [TriedAttack] {
    try Self.items(of: attacks).map { name in
      let withoutParameters = String(name.prefix { $0 != ":" })
      let problem = Vocabulary.attack.problem(withUnknown: withoutParameters, among: TriedAttack.all.map(\.name))
      return try unwrap(TriedAttack(named: name), "--attacks: \(problem)")
    }
  }

  /// Reads an argument of `--settings`.
  private static func comparedField(_ argument: String) throws -> (name: String, values: [String]) {
    let parts = argument.split(separator: "=", maxSplits: 1).map(String.init)
    let values = items(of: Array(parts.dropFirst()))
    try require(!values.isEmpty, "--settings \(argument): expected FIELD=VALUE,VALUE, as in training.gather_every=2,10")
    return (parts[0], values)
  }

  /// The distinct items of lists with commas. A comma within brackets or before a parameter belongs to its item.
  static func items(of lists: [String]) -> [String] {
    var items: [String] = []
    for part in lists.flatMap({ $0.split(separator: ",") }) {
      let isOpen = items.last.map { $0.count(where: "[{".contains) > $0.count(where: "]}".contains) }
      if let isOpen, isOpen || part.prefixMatch(of: #/\w+=/#) != nil {
        items[items.count - 1] += ",\(part)"
      } else {
        items.append(part.trimmingCharacters(in: .whitespaces))
      }
    }
    var seen: Set<String> = []
    return items.filter { seen.insert($0).inserted }
  }
}
