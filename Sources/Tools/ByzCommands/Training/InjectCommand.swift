import ArgumentParser
import ByzLaunch
import ByzNumerics
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

struct InjectCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "inject", abstract: "Kill, restart or pause a node of a live run.",
    discussion: """
      Acts on a node that runs on this host, to show how the run copes:

        \(executableName) inject runs/first server-1 pause 10s
        \(executableName) inject runs/first worker-2 restart
        \(executableName) inject runs/first server-0 kill

      kill ends the node's process without warning, and the launcher leaves it down. If the run cannot do without the \
      node, it fails; \(executableName) resume continues it.

      restart does the same, but the launcher starts the node again. It also brings back a node that is down.

      pause freezes the node's process, and returns when the node continues. Ctrl-C ends the pause early.

      The report marks these incidents as injected. To make a node lie, pass --fault to launch.
      """)

  enum Action: String, ExpressibleByArgument, CaseIterable {
    case kill, restart, pause
  }

  @OptionGroup var run: RunArgument

  @Argument(help: "The node, such as server-0 or worker-3.")
  var node: String

  @Argument(help: "What to do with it.")
  var action: Action

  @Argument(help: "For pause: how long, such as 500ms, 10s, 5min or 1h.")
  var duration: String?

  @Option(help: ArgumentHelp("First wait until the run has reached this step.", valueName: "step"))
  var atStep: Int?

  /// With `--at-step`, the launcher may still be preparing the run.
  private static let startTimeout = Duration.seconds(60)
  private static let pollSeconds = 0.05

  func perform() throws -> Int32 {
    let length = try pauseLength()
    let directory = RunDirectory(path: RunDirectory.absolute(run.run))
    if atStep != nil { waitForTopology(in: directory) }
    let injection = Injection(into: try findNode(in: directory), in: directory)
    if let atStep { try wait(for: atStep) }
    switch action {
    case .kill: return try finish(printing: "killed \(node) (process \(injection.kill()))\n")
    case .restart: return try finish(printing: "restarted \(node) (now process \(injection.restart()))\n")
    case .pause:
      let hasContinued = try injection.pause(for: length) { note("paused \(node) (process \($0))") }
      return try finish(printing: hasContinued ? "\(node) continues\n" : "\(node) has ended during its pause\n")
    }
  }

  private func pauseLength() throws -> Duration {
    guard action == .pause else {
      try require(duration == nil, "only pause takes a duration")
      return .zero
    }
    let text = try unwrap(duration, "pause needs a duration, as in: pause 10s")
    let number = text.prefix { $0.isNumber || $0 == "." }
    let units: [Substring: Double] = ["ms": 0.001, "": 1, "s": 1, "m": 60, "min": 60, "h": 3_600]
    guard let count = Double(number), let unit = units[text.dropFirst(number.count)], 0.001...1e6 ~= count * unit else {
      throw UsageFailure(description: "pause \(text.shown()): must be a duration from 1ms to 277h, such as 10s or 5min")
    }
    return .seconds(count * unit)
  }

  /// Nodes that were started by hand have no topology in their run directory.
  private func findNode(in directory: RunDirectory) throws -> NodeID {
    let present = directory.presentNodes
    try require(!present.isEmpty, "\(run.run) is not a run directory: it has no nodes")
    if let id = NodeID(node), present.contains(id) { return id }
    throw UsageFailure(description: "there is no node '\(node.shown())' in \(run.run); it has \(nodeRanges(present))")
  }

  private func waitForTopology(in directory: RunDirectory) {
    let deadline = ContinuousClock.now + Self.startTimeout
    while !FileManager.default.fileExists(atPath: directory.topology), ContinuousClock.now < deadline {
      Thread.sleep(forTimeInterval: Self.pollSeconds)
    }
  }

  private func wait(for step: Int) throws {
    let (directory, topology) = try run.read()
    let last = topology.training.steps - 1
    try require(step >= 1 && step <= last, "--at-step must be from 1 to \(last), not \(step)")
    var history = RunHistory(of: topology, in: directory).updated()
    var hasRun = false
    while history.summary == nil {
      // The directory of one host lacks the other nodes.
      let running = history.nodes.keys.filter { directory.lock(of: $0).holder != nil }
      if running.map(history.step(of:)).upperMedian ?? 0 >= step { return }
      if running.isEmpty, hasRun || history.step > 0 { return }
      hasRun = !running.isEmpty
      Thread.sleep(forTimeInterval: Self.pollSeconds)
      history.update()
    }
  }
}
