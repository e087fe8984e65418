import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// Follows what the programs of private workers tell their own site, and no partner.
///
/// A launcher on another host gets the node's log, so they write these warnings into `NodeFile.programState`.
struct SiteWarnings {
  private var files: [(worker: NodeID, lines: TailReader)] = []

  /// Ignores the warnings of earlier launches.
  init(of topology: Topology, in directory: RunDirectory) {
    guard topology.training.privacy != nil else { return }
    for worker in topology.quorums.workerIDs {
      let path = "\(directory.programState(of: worker))/warnings.txt"
      files.append((worker, TailReader(path: path, beneath: directory.path, atMost: 1 << 20)))
    }
    _ = newMessages()
  }

  /// The warnings since the last call, for the terminal alone.
  mutating func newMessages() -> [String] {
    var messages: [String] = []
    for index in files.indices {
      let worker = files[index].worker
      files[index].lines.read { line in
        messages.append("warning: \(worker): \(String(decoding: line, as: UTF8.self).sanitized(atMost: 1_000))")
      }
    }
    return messages
  }
}
