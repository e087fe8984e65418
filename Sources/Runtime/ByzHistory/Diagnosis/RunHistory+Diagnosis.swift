import ByzRunStore
import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// Reads the events and the heartbeat of a node, also while they are being written.
package struct AccountReader: Sendable {
  package internal(set) var account: NodeAccount
  private var lines: TailReader
  private var rewinds = 0
  private let directory: RunDirectory
  private let quorums: Quorums

  /// - Parameter bytes: see `RunDirectory.eventReader`.
  package init(of node: NodeID, in directory: RunDirectory, _ quorums: Quorums, last bytes: Int? = nil) {
    account = NodeAccount(of: node)
    lines = directory.eventReader(of: node, last: bytes)
    self.directory = directory
    self.quorums = quorums
  }

  /// - Parameter portion: see `TailReader.read`.
  package mutating func update(portion: Int = .max) {
    // The heartbeat is read first, so that the events before it are known.
    let heartbeat = directory.readHeartbeat(of: account.node) ?? account.heartbeat
    var events: [StatusEvent] = []
    lines.read(portion: portion) { if let event = StatusEvent(line: $0) { events.append(event) } }
    if exchange(&rewinds, with: lines.rewinds) != lines.rewinds { account = NodeAccount(of: account.node) }
    for event in events { account.note(event, in: quorums) }
    account.heartbeat = heartbeat
  }
}

extension RunDirectory {
  package func readAccount(of node: NodeID, in topology: Topology, last bytes: Int? = nil) -> NodeAccount {
    var reader = AccountReader(of: node, in: self, topology.quorums, last: bytes)
    reader.update()
    return reader.account
  }
}

extension RunHistory {
  /// After so many seconds without a new heartbeat, the records of a node on another host are out of date.
  private static let maxHeartbeatAge = 15

  /// The diagnosis as of the last `update()`.
  ///
  /// - Parameter sight: what a launcher knows; nil to look at the processes and the files on this host.
  package func diagnosis(with sight: Sight? = nil) -> Diagnosis {
    let accounts = accountReaders.map { node, reader in
      var account = reader.account
      account.steps = nodes[node]?.stepTimes ?? []
      // With a full disk, only heartbeats may have the last steps.
      for heartbeat in [account.furthestHeartbeat, account.heartbeat].compactMap(\.self) {
        let last = account.steps.last ?? (step: 0, time: 0)
        if heartbeat.step > last.step, heartbeat.time > last.time {
          account.steps.append((heartbeat.step, heartbeat.time))
        }
      }
      return account
    }
    return Diagnosis(
      of: accounts, in: topology, isOfSite: site != nil, isLedByWorkers: isLedByWorkers,
      sight: sight ?? look(at: accounts))
  }

  /// The last step of `node`. With a full disk, only its heartbeat may have that.
  package func step(of node: NodeID) -> Int {
    let recorded = nodes[node]?.step ?? 0
    guard let account = accountReaders[node]?.account, account.writeFailures.last?.isOpen == true,
      let step = account.heartbeat?.step, step <= topology.training.steps
    else { return recorded }
    return max(recorded, step)
  }

  private func look(at accounts: [NodeAccount]) -> Sight {
    var sight = Sight(isRunOver: summary != nil && summary?.late == nil)
    if sight.isRunOver { return sight }
    for account in accounts where directory.lock(of: account.node).holder == nil {
      let node = account.node
      // A copy has the time of this host's clock.
      let changedAt = [NodeFile.heartbeat, .events].compactMap { try? directory.open(directory.path(of: $0, node)) }
        .map(\.version.seconds).max()
      let isStale = changedAt.map { $0 < time(nil) - Self.maxHeartbeatAge } ?? true
      // Without locks, only heartbeats show that a node runs, as on another host.
      let hasLock = directory.names(of: node).contains(NodeFile.lock.name) && !directory.lock(of: node).isUnsupported
      let ranHere = account.heartbeat?.host == localHostName && hasLock
      switch account.periods.last?.state {
      // Such a node writes no heartbeats.
      case .paused where !ranHere: break
      case .restarting where !ranHere || nodes.keys.contains { directory.lock(of: $0).holder != nil }: break
      case _ where ranHere: sight.gone.insert(node)
      default: if isStale { sight.outOfSight.insert(node) }
      }
    }
    return sight
  }
}
