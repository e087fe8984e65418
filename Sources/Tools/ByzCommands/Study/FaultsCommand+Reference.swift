import ByzAdversary
import ByzText

extension FaultsCommand {
  private static let pageWidth = 120

  /// The page Documentation/reference/faults.md.
  static var reference: String {
    let groups = FaultCatalogue.groups.flatMap { group in
      ["## \(group.title)", group.introduction.wrapped(to: pageWidth)] + group.faults.map(section)
    }
    let shared = FaultCatalogue.sharedParameters.map { "`\($0.name)` (\($0.rangeText ?? "any")): \($0.explanation)" }
    let end = [accomplices, bullets(shared), "`byzsgd faults --markdown` generates this page."]
    return ([introduction] + groups + end).joined(separator: "\n\n")
  }

  private static func section(on fault: FaultDescription) -> String {
    let sharedNames = FaultCatalogue.sharedParameters.map(\.name)
    let own = fault.parameters.filter { !(sharedNames + ["from", "until"]).contains($0.name) }
    let shared = fault.parameters.filter { sharedNames.contains($0.name) }
      .map { "`\($0.name)`\($0.note(withRange: false))" }
    var items = own.map { "`\($0.name)`\($0.note()): \($0.explanation)" }
    if !shared.isEmpty { items.append("[Shared](#shared-parameters): \(shared.joined(separator: ", "))") }
    if let source = fault.source { items.append("Source: \(source)") }
    let parts = [
      "### `\(fault.name)`", fault.sentences.wrapped(to: pageWidth),
      fault.formula.map { "```text\n\($0.wrapped(to: 80))\n```" }, items.isEmpty ? nil : bullets(items),
    ]
    return parts.compactMap(\.self).joined(separator: "\n\n")
  }

  private static func bullets(_ items: [String]) -> String {
    items.map { $0.wrapped(to: pageWidth, after: "- ") }.joined(separator: "\n")
  }

  private static let introduction = """
    # Faults

    A *fault* is an attack or a failure that you give to a node on purpose, to see how a run copes with it. This page
    is for anyone who sets up such an experiment: it shows how to inject a fault, and describes each one. In a
    terminal, `byzsgd faults` lists the common ones, `byzsgd faults --all` lists all, and `byzsgd faults NAME`
    explains one.

    ## Attacks and failures

    A node that *attacks* is Byzantine: it lies, withholds its vectors, or wastes the time of others. Summaries and
    charts leave out what it reports.

    A node with a *failure* is honest. It crashes, restarts or pauses, or its links are slow, lossy or cut. It runs as
    it would without the failure, and its results count like those of any other node. Each failure that happens is an
    [incident](../experiments.md#inject-failures) of the run, and the summary warns of one that never happened.

    Any number of nodes can have a failure that ends. But a node takes one of the f places of its role if it attacks,
    crashes, loses its checkpoints, or drops messages for ever. So does one that restarts in a run with at most 3f
    servers. If that makes more nodes faulty than the topology tolerates, the run starts with a warning.

    ## Inject a fault

    Pass `--fault worker-3=reversed` to `byzsgd simulate` or `byzsgd launch`, or add the faults to the topology:

    ```yaml
    faults:
      server-1: reversed:scale=10,from=100    # with parameters
      worker-3: sign-flip + slow:ms=5         # two faults
      worker-0-2: pause:step=50,ms=2000       # three workers
      north:                                  # all nodes of the site north
        - restart:step=100
        - partition:step=200,ms=3000
    ```

    If several entries name a node, it gets the faults of all, and `none` removes those of the earlier ones. Repeated
    `--fault` options add up in the same way, and replace what the file gives that node. An entry from `--set` or from a
    grid also replaces it. [`byzsgd inject`](../experiments.md#inject-failures) causes the same failures in a run
    that has already begun.

    An attack lasts for the whole run, unless you set `from`, its first step, or `until`, the first step without it.
    Only `complain` and the attacks with a parameter `step` lack these two.

    A failure begins when its node has completed `step` steps, or has skipped that step while it caught up. It lasts for
    a time in milliseconds, since a run may make no steps meanwhile. It happens once, even if a restart or `resume`
    repeats its step. A step beyond the end of the run is an error.

    ## Notation

    A *vector* is a model if a server sends it, and a momentum if a worker does. [The glossary](../glossary.md) explains
    these and the other terms.

    | symbol | meaning |
    | --- | --- |
    | x, y | the vector that an honest node would send, and the one that the attacker sends |
    | mean(honest), deviation(honest) | the mean and the standard deviation of honest momentums, in each coordinate |
    | n, f | the number of nodes of a role, and how many of them may be Byzantine |
    | d | the number of the model's parameters |
    | t, T | the step, and the number of steps between gathers |
    """

  private static let accomplices = """
    ## Accomplices

    All attackers of a run work together, even outside the steps that their attacks cover. What an attacking worker
    knows depends on the run:

    - **In a simulation,** it knows all honest momentums that a server can wait for, and its own vector arrives before
      the last of them.
    - **In a real run with an attacking server,** that server forwards honest momentums to it. To be in time, the
      worker waits only until these and the attackers' vectors make a quorum, and at most for 25 ms or an eighth of a
      step, whichever is longer. Over TCP, the server's entry in `servers.nodes` needs `bus: tcp://HOST:PORT` for this.
    - **In other real runs,** it estimates the honest momentums from batches of its own data.

    So the same attack can be weaker in a real run than in a simulation.

    An attack that sends *the strongest vector* in a direction searches for it in each step. It tries candidates on a
    copy of the run's aggregation rule, with one vector for each worker that has the same fault. If it does not know
    all honest momentums, it leaves a margin for error.

    ### Shared parameters

    A worker's *lasting deviation* is how its momentums differ from those of the others over many steps. The default
    rule, [`guarded-mda`](../rules.md), remembers it, so attackers try to disguise it. That rule also lets the workers
    judge each other as *jurors*, and lowers the weight of one with a bad *standing*.
    """
}
