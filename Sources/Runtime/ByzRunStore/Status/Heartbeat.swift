import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTransport
import Foundation

/// What a node is doing. It overwrites its `heartbeat.json` with this about once a second.
package struct Heartbeat: Codable, Equatable, Sendable {
  /// In seconds since 1970, like `since`.
  package var time: Double
  package var host = localHostName
  package var process = getpid()
  package var step: Int
  /// One of `training`, `computing`, `waiting` and `finishing`.
  package var state: NodeState
  package var since: Double
  /// The peers for which it is waiting.
  package var peers: [NodeID]
  /// The median duration of its last steps in seconds; nil until it has made two.
  package var stepSeconds: Double?

  /// Enough for the names of all nodes of the largest run.
  static let maxBytes = 1 << 15

  package init(
    time: Double, step: Int, state: NodeState, since: Double, peers: [NodeID] = [], stepSeconds: Double? = nil
  ) {
    self.time = time
    self.step = step
    self.state = state
    self.since = since
    self.peers = peers
    self.stepSeconds = stepSeconds
  }

  var isPossible: Bool {
    [time, since, stepSeconds ?? 0].allSatisfy(Bounds.isTime) && since <= time && Bounds.isCount(step)
      && [.training, .computing, .waiting, .finishing].contains(state)
  }
}

extension RunDirectory {
  /// Records that this process runs `node` from now on.
  package func recordStart(of node: NodeID) {
    let start = StatusEvent(.started, previousHeartbeat: readHeartbeat(of: node))
    unlink(path(of: .links, node))
    record(start, of: node)
    write(Heartbeat(time: start.time, step: 0, state: .training, since: start.time), of: node)
  }

  /// Overwrites the file in place, since that works on a full disk. A node continues if it fails.
  package func write(_ heartbeat: Heartbeat, of node: NodeID) {
    guard let file = try? OwnedDescriptor.updating(path(of: .heartbeat, node)), let line = try? JSON.line(of: heartbeat)
    else { return }
    try? file.write(contentsOf: line.utf8)
    try? file.borrowed.resize(to: Int64(line.utf8.count))
  }

  /// A node continues if this fails.
  package func write(_ view: LinkView, of node: NodeID) {
    let file = path(of: .links, node)
    // It does not wait for the disk, since peers can change the view in every second.
    let new = "\(file).new"
    unlink(new)
    try? OwnedDescriptor.create(new, isDurable: false) { try $0.write(contentsOf: JSON.text(of: view)) }
    rename(new, file)
  }

  /// Nil unless the node is a site's.
  package func readLinks(of node: NodeID) -> LinkView? {
    read(path(of: .links, node), atMost: NodeFile.trimmedSize).flatMap { try? JSON.value(LinkView.self, in: $0) }
  }

  /// Nil if there is none, or if it is being overwritten.
  package func readHeartbeat(of node: NodeID) -> Heartbeat? {
    let line = read(path(of: .heartbeat, node), atMost: Heartbeat.maxBytes)?.prefix { $0 != UInt8(ascii: "\n") }
    guard let heartbeat = line.flatMap({ try? JSON.value(Heartbeat.self, in: $0) }) else { return nil }
    return heartbeat.isPossible ? heartbeat : nil
  }
}
