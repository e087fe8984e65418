import ByzHistory
import ArgumentParser
import ByzAdversary
import ByzLaunch
import ByzNumerics
import ByzOperations
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct InjectCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "inject", abstract: "Make a node of a live run fail.",
    discussion: """
      Acts on nodes that you run on this host, to show how the run copes. Failures are written as for --fault, and \
      \(executableName) faults lists them:

        \(executableName) inject runs/first server-1 pause:ms=10000
        \(executableName) inject runs/first worker-2 restart:step=400
        \(executableName) inject runs/first worker-0-3 slow:ms=50,for_ms=10000
        \(executableName) inject runs/first server-2 partition:ms=5000
        \(executableName) inject runs/first server-0 crash

      With a step, the command first waits until the run has reached it. It returns when the failure has begun, or \
      after a restart, when the new process runs. A node ends a pause or a failure of its links by itself.

      A restart also brings back a node that is down. If the run cannot do without a crashed node, it fails; \
      \(executableName) resume continues it.

      The summary and the report show these failures as incidents. To make a node lie, pass --fault to launch.
      """)

  @OptionGroup var run: RunArgument

  @Argument(help: "A node such as server-0, several such as worker-0-3, or a site.")
  var nodes: String

  @Argument(help: "The failure, such as pause:ms=3000.")
  var failure: String

  /// For a failure with a step, the launcher may still be preparing the run.
  private static let startTimeout = Duration.seconds(60)
  private static let pollSeconds = 0.05

  func perform() throws -> Int32 {
    let failure = try checkingUsage { try InjectedFailure(argument: self.failure) }
    try require(
      !failure.degradesLinks || failure.milliseconds != nil,
      "say how long the failure lasts: add for_ms, as in \(failure.kind):for_ms=10000")
    try require(failure.group == nil, "inject cuts each node off from all others; 'group' works only with --fault")
    let directory = RunDirectory(path: RunDirectory.absolute(run.run))
    if failure.step > 0 { waitForTopology(in: directory) }
    let targets = try findNodes(in: directory)
    if failure.step > 0 { try wait(for: failure.step) }
    let injections = try targets.map { try Injection(of: failure, into: $0, in: directory) }
    for injection in injections { try injection.begin() }
    if failure.kind == .restart { note("waiting until the launcher has started \(nodeRanges(targets)) again") }
    let lines = try zip(targets, injections).map { "\($0): injected \(failure) (process \(try $1.awaitProcess()))\n" }
    return try finish(printing: lines.joined())
  }

  /// Nodes that were started by hand have no topology in their run directory, and so no sites.
  private func findNodes(in directory: RunDirectory) throws -> [NodeID] {
    let present = directory.presentNodes
    try require(!present.isEmpty, "\(run.run) is not a run directory: it has no nodes")
    let named = NodeID.all(called: nodes) ?? (try? directory.readTopology())?.sites.first { $0.name == nodes }?.nodes
    if let named, [named.first, named.last].allSatisfy({ $0.map(present.contains) == true }) {
      return named.filter(present.contains)
    }
    throw UsageFailure(description: "there is no node '\(nodes.shown())' in \(run.run); it has \(nodeRanges(present))")
  }

  private func waitForTopology(in directory: RunDirectory) {
    let deadline = ContinuousClock.now + Self.startTimeout
    while !FileManager.default.fileExists(atPath: directory.topology), ContinuousClock.now < deadline {
      Thread.sleep(forTimeInterval: Self.pollSeconds)
    }
  }

  private func wait(for step: Int) throws {
    let (directory, topology) = try run.read()
    let steps = topology.training.steps
    try require(step <= steps, "'step' is \(step), but the run has only \(steps) steps")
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
