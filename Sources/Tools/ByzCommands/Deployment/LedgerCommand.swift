import ArgumentParser
import ByzModels
import ByzOperations
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzText

struct LedgerCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "ledger", abstract: "Show or limit this site's privacy budget.",
    discussion: """
      Each run with differential privacy (training.privacy) spends part of a privacy budget, epsilon. A ledger records \
      the total that all runs on one data set have spent, and can limit it:

        \(executableName) ledger patients --limit 8 --examples 5000

      A run uses the ledger named by the environment variable BYZSGD_LEDGER, or else the one called default. If that \
      ledger has a limit, the site computes only differentially private gradients, whatever the topology says. Until \
      you set its limit, the ledger default permits only the epsilon of its first launched run.

      Ledgers are kept in $XDG_STATE_HOME/byzsgd/ledgers, by default under ~/.local/state. Showing one needs Python \
      with Opacus.
      """)

  @Argument(help: "The ledger. Default: all of them.")
  var name: String?

  @Option(help: ArgumentHelp("The maximum epsilon of all runs together, or 'none'.", valueName: "epsilon"))
  var limit: String?

  @Option(help: "The delta of the limit: the probability that its guarantee fails. Default: 1e-5.")
  var delta: Double?

  @Option(
    help: ArgumentHelp(
      "The approximate size of the data set, required for a limit. Peers learn this number instead of the true one.",
      valueName: "count"))
  var examples: Int?

  func perform() throws -> Int32 {
    let named = try checkingUsage { try name.map(Ledger.init(named:)) }
    try require(delta == nil || limit ?? "none" != "none", "--delta belongs to a limit: pass --limit EPSILON")
    try require(examples == nil || limit ?? "none" != "none", "--examples belongs to a limit: pass --limit EPSILON")
    if let limit { return try set(limit, of: unwrap(named, "--limit needs the name of a ledger, such as default")) }
    if let named { try require(named.exists, "there is no ledger \(named.path); --limit makes it") }
    let ledgers = named.map { [$0] } ?? Ledger.all
    if ledgers.isEmpty { return try finish(printing: "there is no ledger: no private run has used this user's data\n") }
    return try Ledger.print(ledgers) ? ExitStatus.completed : ExitStatus.failed
  }

  private func set(_ limit: String, of ledger: Ledger) throws -> Int32 {
    let epsilon = Double(limit)
    let delta = delta ?? Privacy.defaultDelta
    try require(
      epsilon.map(Privacy.epsilons.contains) ?? (limit == "none"),
      "--limit '\(limit.shown())': must be none, or \(Privacy.epsilons.description)")
    try require(Privacy.deltas.contains(delta), "--delta must be \(Privacy.deltas.description)")
    let examples = examples ?? 0
    try require(
      epsilon == nil || examples > 0,
      "--limit needs --examples with a positive number: about how many examples the data set has, such as 5000. Round "
        + "it, since the noise reveals it")
    let subject = ledger.exists ? "\(ledger.path) now" : "the new ledger \(ledger.path)"
    try ledger.setLimit(epsilon.map { Ledger.Limit(epsilon: $0, delta: delta, examples: examples) })
    let text = epsilon.map { "the limit epsilon \($0) at delta \(delta), for \(examples) examples" } ?? "no limit"
    return try finish(printing: "\(subject) has \(text); to use it: export \(Ledger.variable)=\(ledger.name)\n")
  }
}
