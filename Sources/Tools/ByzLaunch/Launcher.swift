// ByzLaunch starts the nodes of a run as processes, and watches them. `Launcher` works on a `NodeGroup`: `LocalNodes`
// on this host, or `RemoteNodes` over ssh or Slurm. For those, `LaunchMachine` decides without input or output, and a
// `HostSession` answers on each host. `Manifests` describes nodes for Kubernetes. Organisations agree on a
// `Proposal`, and each host's `Membership` records what it has accepted, before it starts its own nodes.
//
// The launcher is not a coordinator: nodes never contact it, and the result does not depend on it. Hosts may restart,
// hang and lie, so nothing that a host sends can move a deadline without bound.

import ByzHistory
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Runs every node of a topology, or of one site, as a process, on this host or on others.
///
/// It starts processes, watches them and summarises their files. The nodes never contact it, and the result does not
/// depend on it.
package final class Launcher {
  private let topology: Topology
  private let directory: RunDirectory
  private let nodeGroup: any NodeGroup
  private let display: Display
  private let launchedAt: Double
  private var progress: RunProgress
  private var nodes: RunWatch
  private var siteWarnings: SiteWarnings
  private let report: (RunSummary) throws -> Void
  /// The summary that was reported while nodes still served their peers, or why it could not be.
  private var reported: Result<RunSummary, any Error>?

  /// - Parameters:
  ///   - topology: every server needs an address.
  ///   - directory: contains the nodes' files, or copies of them.
  ///   - launchedAt: when the nodes were started, in seconds since 1970.
  ///   - report: gets the run's summary once, as soon as the result is known.
  package init(
    _ topology: Topology, directory: RunDirectory, nodeGroup: any NodeGroup, display: Display,
    launchedAt: Double = Date().timeIntervalSince1970, report: @escaping (RunSummary) throws -> Void = { _ in }
  ) {
    self.report = report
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
  package func run() throws -> RunSummary {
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

  /// Returns whether the run has ended; false once `isEnough`, and after an interruption before its result.
  @discardableResult func watch(_ interruption: Interruption, until isEnough: () -> Bool = { false }) -> Bool {
    while !interruption.isRaised {
      if update() { return true }
      if isEnough() { break }
      nodeGroup.wait(milliseconds: Display.refreshMilliseconds)
    }
    return reported != nil
  }

  /// Shows progress. Returns whether the run has ended.
  private func update() -> Bool {
    progress.sight = Sight(outOfSight: nodeGroup.unreachable)
    if reported == nil { progress.show(on: display) }
    let messages = nodes.note(
      nodeGroup.exits, at: progress.step, transferring: nodeGroup.transferring, unreachable: nodeGroup.unreachable)
    for message in messages + siteWarnings.newMessages() { display.show(message) }
    if case .serving(let late) = nodes.stage, reported == nil {
      finishProgress()
      reported = Result { try reportSummary(late: late) }
      let peers = late.isEmpty ? "other sites' nodes" : shortList(late.map(\.description))
      display.show("still serving the final model to \(peers); Ctrl-C ends that, and does not change the result")
    }
    return nodes.stage == .over
  }

  private func finishProgress() {
    progress.show(on: display, isDue: true)
    display.finish()
  }

  private func reportSummary(late: [NodeID] = []) throws -> RunSummary {
    let summary = try directory.summarize(topology, launchedAt: launchedAt, outages: nodeGroup.outages, late: late)
    try report(summary)
    return summary
  }

  /// Stops the remaining nodes, and writes the summary. Returns the one that is reported.
  func conclude() throws -> RunSummary {
    if reported == nil { finishProgress() }
    nodeGroup.stop(immediately: false)
    nodes.writeExits()
    guard case .success(let summary) = reported else { return try reportSummary() }
    do { _ = try directory.summarize(topology, launchedAt: launchedAt, outages: nodeGroup.outages) } catch {
      display.show("warning: the summary lacks what late nodes have done: \(error)")
    }
    return summary
  }
}
