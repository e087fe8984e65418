import ByzOperations
import ByzSystem
import ArgumentParser
import ByzAdversary
import ByzText

struct FaultsCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "faults", abstract: "List the attacks and failures that you can inject.",
    discussion: """
      A fault is an attack, which makes a node Byzantine, or a failure of an honest node, such as a restart. Inject \
      one into simulate or launch with --fault NODE=NAME, or with parameters:

        --fault worker-3=reversed:scale=10,from=100
        --fault server-1=restart:step=200,after_ms=3000

      To give a node several faults, repeat the option. A site's name stands for all its nodes. The fault 'none' \
      removes those that the topology gives. \(executableName) inject causes the same failures in a live run.
      """)

  private static let width = 80

  /// The faults of the short list: the baselines of papers, the strongest attacks, and everyday failures. The others
  /// probe a detail of the protocol, or are variants of these.
  private static let common: Set<String> = [
    "reversed", "sign-flip", "random", "nan", "label-flip", "equivocation",
    "little-is-enough", "fall-of-empires", "min-max", "min-sum", "mimic",
    "fang", "lock-out", "split-growth", "backdoor", "relabel", "python",
    "silent", "slow", "drop", "partition", "crash", "pause", "restart",
  ]

  @Argument(help: "The faults to explain in full. Without a name, the common ones are listed in brief.")
  var names: [String] = []

  @Flag(help: "Also list the faults that probe details of the protocol, and the variants of attacks.")
  var all = false

  @Flag(help: "Print the reference of all faults as Markdown.")
  var markdown = false

  func perform() throws -> Int32 {
    try require(!markdown || (names.isEmpty && !all), "--markdown prints all faults; omit their names and --all")
    try require(!all || names.isEmpty, "--all lists all faults; omit their names")
    if markdown { return try finish(printing: "\(Self.reference)\n") }
    let paragraphs = try names.isEmpty ? list : names.map(Self.explanation)
    return try finish(printing: paragraphs.joined(separator: "\n\n") + "\n")
  }

  private var list: [String] {
    let nameWidth = FaultCatalogue.all.map(\.name.count).max() ?? 0
    let groups = FaultCatalogue.groups.compactMap { group -> String? in
      let listed = group.faults.filter { all || Self.common.contains($0.name) }
      let lines = TextTable(listed.map { [$0.name.padded(to: nameWidth), $0.summary] }).lines
      return lines.isEmpty ? nil : (["\(group.title):"] + lines).joined(separator: "\n")
    }
    let next = """
      To read about one:  \(executableName) faults reversed
      To inject one:      \(executableName) simulate TOPOLOGY --fault worker-3=reversed:scale=10
      """
    let more = "To list \(FaultCatalogue.all.count - Self.common.count) more:    \(executableName) faults --all"
    return groups + [all ? next : "\(next)\n\(more)"]
  }

  private static func explanation(of name: String) throws -> String {
    let problem = Vocabulary.fault.problem(
      withUnknown: name, among: FaultCatalogue.all.map(\.name), otherwise: "\(executableName) faults --all lists them")
    let fault = try unwrap(FaultCatalogue.named(name), problem)
    let facts = [
      fault.sentences.wrapped(to: width, after: "  "),
      fault.formula?.wrapped(to: width, after: "  Formula: "),
      fault.formula?.contains(#/\b[xy](\b|_)/#) == true ? "  (x is the true vector, and y is the one sent)" : nil,
      fault.source?.wrapped(to: width, after: "  Source: "),
      fault.parameters.isEmpty ? nil : "  Parameters:",
    ]
    let parameters = fault.parameters.map {
      "\($0.name)\($0.note()): \($0.explanation)".wrapped(to: width, after: "  - ")
    }
    return ([fault.name] + facts.compactMap(\.self) + parameters).joined(separator: "\n")
  }
}

extension FaultDescription {
  /// Which nodes can have the fault, and what they do.
  var sentences: String {
    let subject = roles.map(\.rawValue).joined(separator: " or ")
    return "A \(subject) \(summary)." + (details.map { " \($0)" } ?? "")
  }
}

extension Parameter {
  /// What follows the name: the default, unless the explanation describes it, and the valid values.
  func note(withRange: Bool = true) -> String {
    let usual = defaultText.map { "default: \($0)" } ?? (isRequired ? "required" : nil)
    let notes = [usual, withRange ? rangeText : nil].compactMap(\.self)
    return notes.isEmpty ? "" : " (\(notes.joined(separator: "; ")))"
  }
}
