import ArgumentParser
import ByzAdversary
import ByzCommandLine
import ByzNumerics
import ByzText

struct FaultsCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "faults",
    abstract: "List the faults that can be injected.")

  @Argument(help: "The faults to explain. Default: all.")
  var names: [String] = []

  @Flag(help: "Print the list as Markdown, for Documentation/reference/faults.md.")
  var markdown = false

  func perform() throws -> Int32 {
    try require(!markdown || names.isEmpty, "--markdown prints all faults; omit their names")
    let chosen = try names.map { name in
      let problem = Vocabulary.fault.problem(withUnknown: name, among: FaultCatalogue.all.map(\.name))
      return Self.entry(of: try unwrap(FaultCatalogue.named(name), problem))
    }
    let list = chosen.isEmpty ? Self.list : chosen.joined(separator: "\n\n")
    return try finish(printing: "\(markdown ? Self.document : list)\n")
  }

  /// The parameters of `fault`, without `from` and `until`, which most faults have.
  private static func parameters(of fault: FaultDescription) -> [Parameter] {
    fault.parameters.filter { !["from", "until"].contains($0.name) }
  }

  private static func defaultValue(of parameter: Parameter) -> String {
    parameter.defaultText ?? (parameter.isRequired ? "needed" : "see there")
  }

  private static func roles(of fault: FaultDescription) -> String {
    fault.roles.map { "\($0.rawValue)s" }.joined(separator: ", ")
  }
}

extension FaultsCommand {
  private static var list: String {
    let head = """
      Write a fault as NAME or NAME:PARAMETER=VALUE,...: in a topology as `faults: {worker-3: reversed:scale=10}`, on
      the command line as `--fault worker-3=reversed:scale=10`. To combine faults, write `FAULT + FAULT`, or a list.
      Faults without a parameter `step` also have the parameters from=STEP and until=STEP:
      `--fault 'worker-3=reversed:until=100 + sign-flip:from=100'`. `none` is an honest node.
      """
    return ([head] + FaultCatalogue.all.map(entry)).joined(separator: "\n\n")
  }

  private static func entry(of fault: FaultDescription) -> String {
    let lines = parameters(of: fault).map { parameter in
      let otherwise = parameter.isRequired ? " (required)" : ""
      let defaultValue = parameter.defaultText.map { " (default: \($0))" } ?? otherwise
      return "  \(parameter.name)\(defaultValue): \(parameter.explanation)"
    }
    let facts = [fault.formula.map { "  \($0)" }, fault.source.map { "  source: \($0)" }].compactMap(\.self)
    return (["\(fault.name) (\(roles(of: fault))): \(fault.summary)"] + facts + lines).joined(separator: "\n")
  }

  private static var document: String {
    let rows = FaultCatalogue.all.map { fault in
      let parameters = parameters(of: fault).map { "`\($0.name)` (\(defaultValue(of: $0))): \($0.explanation)" }
      let formula = fault.formula.map { "`\($0.replacing("|", with: "\\|"))`" } ?? ""
      let cells = [
        "`\(fault.name)`", roles(of: fault), fault.summary, formula, parameters.joined(separator: "; "),
        fault.source ?? "",
      ]
      return "| \(cells.joined(separator: " | ")) |"
    }
    return """
      # Faults

      `byzsgd faults` lists the faults that can be injected into servers and workers. `byzsgd faults --markdown`
      generates this page.

      In a topology, write `faults: {worker-3: reversed, server-1: "reversed:scale=10"}`, or `{reversed: {scale: 10}}`.
      On the command line, pass `--fault worker-3=reversed:scale=10`, once for each node. To combine faults, write
      `[reversed, slow:ms=5]` or `reversed + slow:ms=5`: the first fault changes a message first. Faults without a
      parameter `step` also have the parameters `from`, the first step with the fault, and `until`, the first step
      without it: `reversed:until=100 + sign-flip:from=100`.

      `none` stands for an honest node. Use it to remove a fault that a file sets, or as a value of a grid.

      A faulty node is an honest machine whose outgoing messages are rewritten. Honest code does not know about faults.
      If more nodes have faults than `servers.byzantine` and `workers.byzantine` declare, the run starts with a warning.
      The faults from `slow` to the end of the table do not change the content of messages, except `corrupt`, which
      damages vectors. List them last: forged vectors bypass the faults before the one that forges them.

      Nodes that miss three rounds in a row are not waited for in the next ones. So the vectors of a node that loses
      most of its messages are used less often than they arrive. A node that sends nothing acceptable (`silent`, `nan`,
      `infinite`) delays the first step by `start_grace_ms`, 10 seconds, but later steps hardly at all. It stalls a run
      whose single trusted server waits for all workers, unless `quorum.workers` is smaller.

      ## Accomplices

      Nodes that have a fault before `slow` in the table are accomplices during the whole run, whichever steps the fault
      covers. A Byzantine server forwards the momentums of honest workers to its accomplices, over a channel that honest
      nodes do not know. So workers with `mimic`, or with a fault that has the parameter `known`, know honest
      momentums of a step before they send their own.

      A server needs q_w momentums, and by default there are as many honest workers. An attacker that waited for all
      honest momentums could be too late. So it sends its vector as soon as the honest momentums that it knows and those
      of all accomplices make a quorum: 3 of 5 in the default job, or the number `known`. It does not wait for its own
      gradient. After 25 ms, or an eighth of a step if that is longer, it uses the momentums that it knows by then. It
      uses the first ones that it receives, so that all accomplices of a server forge the same vector. In the simulator,
      the adversary knows all momentums that a server can wait for, and its vectors arrive before the last of them.

      An attack that sends *the strongest vector* in a direction searches for it in each step. It tries vectors on the
      run's rule, with the rule's predicted memory, and with one copy for each worker that has the same fault. Honest
      momentums that it does not know get stand-ins, and it keeps a margin then. `known=5` makes the search stronger.
      With `disguise`, attackers look further ahead: each sends its own vector, which steers its lasting deviation.

      If no server is an accomplice, or none has forwarded anything for `retained_steps` steps, a worker estimates
      honest momentums. It simulates `batches` honest workers on mini-batches of its own data, whose momentum starts at
      zero. `mimic` sends its own true momentum instead, and so does every worker that receives honest momentums too
      late in the very first step. In a summary, `forged` counts the steps in which a worker did either, and `arrived`
      is the share of the steps in which an honest quorum contained the vectors of a node. On one host, accomplices find
      each other automatically. Over TCP, the entry of the server in `servers.nodes` needs an address for them:
      `bus: tcp://HOST:PORT`.

      ## The faults

      x is what the node would send, y is what it sends, and F is the aggregation rule of the run. Faults without a
      source are not from a paper.

      | fault | roles | the node | formula | parameters (default) | source |
      | --- | --- | --- | --- | --- | --- |
      \(rows.joined(separator: "\n"))
      """
  }
}
