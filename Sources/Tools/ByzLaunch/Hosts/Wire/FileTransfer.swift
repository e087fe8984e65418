import ByzProtocol
import ByzRunStore
import ByzTopology

/// The names on which a host that sends its nodes' files and the launcher that receives them agree.
enum FileTransfer {
  /// The key of the run's model's step among the lengths.
  static let modelStepKey = "model"
  /// Ends the file's name in all pieces but the last, and on the launcher's disk until the file is checked.
  static let partSuffix = ".part"
}

extension NodeFile {
  /// The copies that both ends of a connection drop after a piece of `file`.
  ///
  /// Best models are sent after a server has ended. New metrics show that it has run again, and may have replaced them.
  ///
  /// - Parameter keys: files by node and name, such as `server-0/log.txt`.
  static func outdated(by file: NodeFile, of node: NodeID, among keys: some Sequence<String>, in topology: Topology)
    -> [String]
  {
    guard file.name == metrics.name else { return [] }
    return best.steps(among: names(of: node, among: keys), in: topology).map { "\(node)/\(best.name(at: $0))" }
  }

  /// The names of those `keys`, such as `server-0/log.txt`, that belong to `node`.
  static func names(of node: NodeID, among keys: some Sequence<String>) -> [String] {
    let prefix = "\(node)/"
    return keys.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
  }
}

extension Topology {
  /// How often 2 divides the number of the periodic checkpoint of `step`; nil if the step has none.
  ///
  /// A model needs checkpoints of one step from 2 f + 1 servers, but each host sends only as many as its connection
  /// allows. If each takes the roundest since its last one, they meet without a message, which a host could forge.
  /// With a checkpoint every 100 steps:
  ///
  /// | a host chooses after the steps | and sends |
  /// | --- | --- |
  /// | 100, 300, 500, 700, 900 | 100, 200, 400, 600, 800 |
  /// | 100, 600, 1100 | 100, 400, 800 |
  func roundness(of step: Int) -> Int? {
    let every = settings.checkpointEvery
    return every > 0 && step > 0 && step % every == 0 ? (step / every).trailingZeroBitCount : nil
  }

}
