import ArgumentParser
import ByzOperations
import ByzSystem
import ByzText

/// The headings of the options in the help of `launch` and `resume`.
enum OptionHeading {
  static let topology = "Topology and faults"
  static let output = "Output"
  static let hosts = "Several hosts"
}

/// The options of `launch` and `resume`.
struct LaunchOptions: ParsableArguments {
  struct Monitoring: ParsableArguments {
    @Option(
      help: """
        Serve metrics for Prometheus at PORT or ADDRESS:PORT. server-i uses PORT + i, and worker-i uses PORT + 100 + i.
        """)
    var metrics: WebAddress?
  }

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup(title: OptionHeading.topology) var overrides: TopologyOverrides
  @OptionGroup(title: OptionHeading.topology) var code: CodeOption
  @OptionGroup(title: OptionHeading.output) var terminal: TerminalOptions
  @OptionGroup(title: OptionHeading.output) var views: ViewOptions
  @OptionGroup(title: OptionHeading.output) var monitoring: Monitoring
  @OptionGroup(title: OptionHeading.hosts) var hosts: HostOptions

  @Flag(help: "Do not restart nodes that were killed.")
  var noRestart = false

  /// Whether to end with a report, and with what to try next. `scripts/run` passes it.
  @Flag(help: .private)
  var suggestNext = false

  func request() throws -> LaunchRequest {
    try overrides.fields.checkForRealRun()
    var request = LaunchRequest(code: try code.choice(), terminal: terminal.output, views: views.live)
    request.assignments = overrides.fields.assignments + arguments.assignments
    request.faults = overrides.faults
    request.hosts = hosts.request
    request.metrics = monitoring.metrics
    request.noRestart = noRestart
    request.suggestNext = suggestNext
    return request
  }

  func validate() throws {
    guard hosts.detach else { return }
    if terminal.json {
      throw ValidationError("--json cannot be combined with --detach; pass it to \(executableName) follow")
    }
    if views.areGiven {
      throw ValidationError(
        "--page and --tensorboard cannot be combined with --detach; pass them to \(executableName) follow")
    }
  }
}
