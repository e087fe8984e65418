import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Logging

/// A node's log. It stays short, whatever peers do. Other threads may use only `logger`.
final class NodeLog {
  let logger: Logger
  private let id: NodeID
  private let directory: RunDirectory
  private var throttle = LogThrottle()
  private var influence: InfluenceWatch
  private let topology: Topology
  /// The workers of whose inputs it has warned.
  private var namedWorkers: Set<NodeID?> = []
  private var hasCompletedStep = false
  private var trimmedAt = MonotonicTime.now

  private static let trimIntervalMilliseconds = 100

  init(_ logger: Logger, of id: NodeID, in topology: Topology, directory: RunDirectory) {
    self.logger = logger
    self.id = id
    self.directory = directory
    self.topology = topology
    influence = InfluenceWatch(of: id, in: topology)
  }

  /// Logs an event that a peer can cause at will (`LogThrottle`).
  func throttled(_ level: Logger.Level, _ line: String) {
    if let line = throttle.note(line) { logger.log(level: level, "\(line)") }
  }

  func trimIfDue() {
    guard MonotonicTime.now.milliseconds - trimmedAt.milliseconds >= Self.trimIntervalMilliseconds else { return }
    directory.trimLog(of: id)
    trimmedAt = .now
  }

  func end(with conclusion: Lifecycle.Conclusion) {
    directory.trimLog(of: id)
    if let text = influence.conclusion { logger.notice("\(text)") }
    logger.info("\(id) ended: \(conclusion.outcome.rawValue)\(conclusion.reason.map { ", \($0)" } ?? "")")
  }

  /// Logs what an operator should know of `report`.
  ///
  /// - Parameters:
  ///   - reached: the node's step after the report.
  ///   - lacksPeers: whether some peers have never connected.
  func note(_ report: Report, at reached: Int, lacksPeers: Bool) {
    if !hasCompletedStep && reached > 0 {
      hasCompletedStep = true
      logger.info("completed step \(reached), its first")
    }
    switch report {
    case .resumed(let step, _):
      logger.info("resumed from its checkpoint of step \(step)")
    case .adopted(let step, _, let servers):
      // A server that too few workers reach does nothing else.
      if !lacksPeers || throttle.note("caught up") != nil {
        logger.info(
          """
          caught up: continues at step \(step) with the median of the models of \
          \(servers.map(\.description).joined(separator: ", "))
          """
        )
      }
    case .nonFinite(let step):
      let line =
        """
        the loss or the gradient is not finite, and is not used: check the data for infinite values and NaN, and the \
        learning rate
        """
      if let line = throttle.note(line) { logger.warning("step \(step): \(line)") }
    case .counted(_, let counts):
      if let own = counts[id], let warning = influence.warning(after: own) { logger.warning("\(warning)") }
    case .compared(let reports):
      for finding in topology.dataFindings(in: reports)
      where finding.isAboutInputs && namedWorkers.insert(finding.node).inserted {
        logger.warning("\(finding.sentence(in: topology)); \(Finding.dataReference)")
      }
    case .inputs(let step, .gaveUp):
      let line = "the servers have not agreed on the inputs in time, and this one continues with its own"
      if let line = throttle.note(line) { logger.notice("step \(step): \(line)") }
    case .inputs(let step, .lacksWitnesses(let servers)):
      let line =
        "the servers have not agreed on a gather within quorum.delta_ms, so this one waits for the messages of "
        + servers.map(\.description).joined(separator: " or ")
      if let line = throttle.note(line) { logger.notice("step \(step): \(line)") }
    case .inputs(let step, .clearedMemory):
      let line = "the servers' rules remember different things, so all clear their memories"
      if let line = throttle.note(line) { logger.notice("step \(step): \(line)") }
    case .updated, .estimated, .rejected, .forged, .inputs:
      break
    }
  }

}
