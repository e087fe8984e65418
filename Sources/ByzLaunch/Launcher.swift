import ByzRecord
import ByzReport
import ByzSystem
import ByzTopology
import Foundation

/// Runs every node of a topology, or of one site, as a process, on this host or on others.
///
/// It starts processes, watches them and summarises their files. The nodes never contact it, and the result does not
/// depend on it.
public final class Launcher {
  private let topology: Topology
  private let directory: RunDirectory
  private let nodeGroup: any NodeGroup
  private let display: Display
  private let launchedAt: Double
  private var progress: RunProgress
  private var nodes: RunWatch
  private var siteWarnings: SiteWarnings

  /// - Parameters:
  ///   - topology: every server needs an address.
  ///   - directory: contains the nodes' files, or copies of them.
  ///   - launchedAt: when the nodes were started, in seconds since 1970.
  package init(
    _ topology: Topology, directory: RunDirectory, nodeGroup: any NodeGroup, display: Display,
    launchedAt: Double = Date().timeIntervalSince1970
  ) {
    self.topology = topology
    self.directory = directory
    self.nodeGroup = nodeGroup
    self.display = display
    self.launchedAt = launchedAt
    progress = RunProgress(of: topology, in: directory)
    progress.skipEarlierIncidents()
    nodes = RunWatch(of: topology, in: directory)
    siteWarnings = SiteWarnings(of: topology, in: directory)
  }

  /// Runs all nodes to their end and writes the summary.
  ///
  /// - Precondition: called on the main thread; nodes end with the thread that started them.
  public func run() throws -> RunSummary {
    let interruption = Interruption(nodeGroup.waker)
    defer { interruption.cancel() }
    try start()
    watch(interruption)
    return try conclude()
  }

  private func start() throws {
    do {
      try nodeGroup.start()
    } catch {
      nodeGroup.stop(immediately: true)
      throw error
    }
  }

  /// Returns whether the run has ended; false after an interruption, and once `isEnough`.
  @discardableResult func watch(_ interruption: Interruption, until isEnough: () -> Bool = { false }) -> Bool {
    while !interruption.isRaised {
      if update() { return true }
      if isEnough() { break }
      nodeGroup.wait(milliseconds: Display.refreshMilliseconds)
    }
    return false
  }

  /// Shows progress. Returns whether the run has ended.
  private func update() -> Bool {
    progress.sight = Sight(outOfSight: nodeGroup.unreachable)
    progress.show(on: display)
    let messages = nodes.note(
      nodeGroup.exits, at: progress.step, finished: progress.finished, transferring: nodeGroup.transferring,
      unreachable: nodeGroup.unreachable)
    for message in messages + siteWarnings.newMessages() { display.show(message) }
    return nodes.result != nil
  }

  /// Stops the remaining nodes and writes the summary.
  func conclude() throws -> RunSummary {
    progress.show(on: display, isDue: true)
    display.finish()
    nodeGroup.stop(immediately: false)
    nodes.writeExits()
    return try directory.summarize(topology, launchedAt: launchedAt, outages: nodeGroup.outages)
  }
}
