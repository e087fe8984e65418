import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// Follows what workers tell their own site while they run, and no partner.
///
/// A launcher on another host gets the node's log, so the programs of private workers write their warnings into
/// `NodeFile.programState`. Those of a `LabelAdjuster` are among other lines in the log.
struct SiteWarnings {
  private var files: [(worker: NodeID, lines: TailReader)] = []
  /// What a warning in `files` begins with; nil if each line is one.
  private let prefix: String?

  /// Ignores the warnings of earlier launches.
  init(of topology: Topology, in directory: RunDirectory) {
    let isPrivate = topology.training.privacy != nil
    prefix = isPrivate ? nil : LabelAdjuster.warningPrefix
    guard isPrivate || topology.training.balance == .adjusted else { return }
    for worker in topology.quorums.workerIDs {
      let path = isPrivate ? "\(directory.programState(of: worker))/warnings.txt" : directory.log(of: worker)
      files.append((worker, TailReader(path: path, beneath: directory.path, atMost: 1 << 20)))
    }
    _ = newMessages()
  }

  /// The warnings since the last call, for the terminal alone.
  mutating func newMessages() -> [String] {
    var messages: [String] = []
    for index in files.indices {
      let worker = files[index].worker
      files[index].lines.read { [prefix] bytes in
        let line = String(decoding: bytes, as: UTF8.self)
        guard let start = prefix.map({ line.firstRange(of: $0)?.lowerBound }) ?? line.startIndex else { return }
        messages.append("warning: \(worker): \(String(line[start...]).sanitized(atMost: 1_000))")
      }
    }
    return messages
  }
}
