import ArgumentParser
import ByzOperations
import ByzSystem
import ByzText

struct NodeCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "node", abstract: "Run a single node, for example under systemd.",
    discussion: """
      Use this instead of launch if you start the nodes yourself:

        \(executableName) node server-0 topology.yaml --run-directory run --resume

      The topology must have an address for every server; \(executableName) init writes these. Nodes can start in any \
      order. With --resume, any number of them can be restarted at any time.

      If its key comes from \(executableName) accept, the node runs only the terms (topology, keys and \
      program) that you have accepted, and runs the program in a sandbox. It needs the file terms.txt \
      beside its key.

      Exit status, if a restart may help:
        75   the host lacks something, such as disk space, data or a port
        130  the node was interrupted
        1    it failed for another reason, which may or may not recur
      Exit status, if a restart will not help:
        0    the node completed the run
        3    the run stopped early, because workers left
        4    the model diverged, or the privacy budget is spent
        8    it gave up waiting for the certificate of its final model
        64   wrong usage, an invalid topology, or missing or changed terms
        70   the injected fault 'crash' ended the node
      """)

  @Argument(help: "The node, such as server-0 or worker-3.", transform: { $0.lowercased() })
  var id: String

  @OptionGroup var options: TopologyOptions

  @OptionGroup var arguments: ProgramArguments

  @OptionGroup var code: CodeOption

  @Option(help: "The run directory. Default: runs/NAME-TIME.", completion: .directory)
  var runDirectory: String?

  @Option(help: "The directory of the node's secret key. Default: keys beside the topology.", completion: .directory)
  var keys: String?

  @Option(
    help: "Where the node records what it has signed. Never change this directory. Default: the directory of --keys.",
    completion: .directory)
  var signingRecords: String?

  @Flag(
    help:
      "Continue the run in the run directory, or begin it. Use this under a supervisor such as systemd.")
  var resume = false

  /// Whether all nodes were stopped and are resumed together.
  @Flag(help: .hidden)
  var withOthers = false

  @Option(help: "Serve /metrics for Prometheus, /health and /live at PORT, IPV4:PORT or [::]:PORT.")
  var metrics: WebAddress?

  @Flag(help: "Log only to the run directory, not to standard error.")
  var quiet = false

  @Flag(help: "Print the summary of the node as JSON.")
  var json = false

  @OptionGroup var launcher: LauncherOption

  func perform() throws -> Int32 {
    launcher.endWithParent()
    try options.overrides.fields.checkForRealRun()
    try require(!resume || runDirectory != nil, "--resume needs --run-directory, since the default is a new directory")
    var start = NodeStart(id, in: options.topology, code: code.choice)
    start.assignments = options.overrides.fields.assignments + arguments.assignments
    start.faults = options.overrides.faults
    start.runDirectory = runDirectory
    start.keys = keys
    start.signingRecords = signingRecords
    start.resume = resume
    start.withOthers = withOthers
    start.metrics = metrics
    start.quiet = quiet
    start.json = json
    start.hasLauncher = launcher.launchedBy != nil
    return try start.run()
  }

  func exitStatus(after error: any Error) -> Int32 { ExitStatus.ofNode(after: error) }
}
