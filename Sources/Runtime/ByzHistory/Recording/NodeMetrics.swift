import ByzRunStore
import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation
import Logging

/// Writes a node's `metrics.jsonl`, which has a sample of a long run's lines, and `recent.jsonl`, which then has all of
/// the last ones.
final class NodeMetrics {
  /// The file `metrics.jsonl`.
  let permanent: MetricsLog
  /// Nil until a process of the node has omitted a line.
  private var recent: MetricsLog?
  /// Nil once it was called.
  private var openRecent: (() -> MetricsLog?)?
  private let training: TrainingParameters
  private let noSteps: Tally
  /// The steps without a line since the last line `omitted`, and the last of them.
  private var omitted: Tally
  private var lastOmitted = 0
  /// All steps of this process.
  private(set) var total: Tally
  /// The highest accuracy of this process, and the one that a line `omitted` has.
  private(set) var bestAccuracy: Double?
  private var writtenAccuracy: Double?
  /// For each kind of irregular event, the first step at which it gets a line again.
  private var nextSteps: [String: Int] = [:]

  /// The parameters are those of `NodeRecord.init`.
  init(
    of id: NodeID, in topology: Topology, directory: RunDirectory, isContinued: Bool, clock: NodeClock, logger: Logger?
  ) throws {
    training = topology.training
    noSteps = Tally(of: id.role, in: topology.quorums)
    omitted = noSteps
    total = noSteps
    let spared = 2 * NodeFile.checkpoint.limit(in: topology)
    let path = directory.recent(of: id)
    permanent = try MetricsLog(
      path: directory.metrics(of: id), isContinued: isContinued, clock: clock, logger: logger, sparing: spared,
      bound: .limit(NodeFile.metrics.limit(in: topology)))
    openRecent = {
      do {
        return try MetricsLog(
          path: path, isContinued: true, clock: clock, logger: logger, sparing: spared,
          bound: .trimmed(above: NodeFile.trimmedSize))
      } catch {
        logger?.warning("\(error); the node continues without this file")
        return nil
      }
    }
    if access(path, F_OK) == 0 {
      recent = openRecent?()
      openRecent = nil
    }
  }

  /// Writes the line of `event`.
  ///
  /// - Parameters:
  ///   - seconds: the time of the event since the node's start.
  ///   - isKept: whether the line belongs into `metrics.jsonl`; nil if that follows from the event.
  func write(_ event: MetricsEvent, at seconds: Double, isKept: Bool? = nil) {
    let isKept = isKept ?? keeps(event)
    switch event {
    case .updated(let step, _, _, _, _, _), .estimated(let step, _, _, _, _):
      total.count(event)
      if isKept {
        writeOmitted(at: seconds)
      } else {
        omitted.count(event)
        lastOmitted = step
      }
    case .started, .resumed: writeOmitted(at: seconds)
    case .evaluated(_, let accuracy?, _, _, _) where accuracy.isFinite: bestAccuracy = max(bestAccuracy ?? 0, accuracy)
    default: break
    }
    if isKept {
      permanent.write(event, at: seconds)
    } else if let open = openRecent {
      recent = open()
      openRecent = nil
    }
    recent?.write(event, at: seconds)
  }

  /// Writes the counts of the steps without a line. Shares of a sample would be wrong for anything periodic, such as
  /// some attacks.
  func writeOmitted(at seconds: Double) {
    guard omitted.steps > 0 else { return }
    let accuracy = bestAccuracy == writtenAccuracy ? nil : bestAccuracy
    permanent.write(.omitted(step: lastOmitted, omitted, bestAccuracy: accuracy), at: seconds)
    omitted = noSteps
    writtenAccuracy = bestAccuracy
  }

  private func keeps(_ event: MetricsEvent) -> Bool {
    switch event {
    case .estimated(let step, _, _, _, let distances)
    where !distances.isEmpty && (step - 1).isMultiple(of: training.gatherEvery)
      && Thinning.keeps((step - 1) / training.gatherEvery):
      true
    // Readers learn from a process's first step that it has completed one, and when a new member joined.
    case .updated(let step, _, _, _, _, _), .estimated(let step, _, _, _, _): total.steps == 0 || Thinning.keeps(step)
    case .rejected(let step, _, _, _, _), .forged(let step, _, _): Thinning.keeps(step)
    case .evaluated(let step, _, _, _, _): training.keepsEvaluation(of: step)
    case .adopted(let step, _): step == training.steps || isDue("adopted", at: step)
    case .nonFinite(let step): isDue("nonfinite", at: step)
    case .fellBack, .repeated, .spent: true
    // Attackers can cause any number of generations.
    case .entered(let generation, _, _): Thinning.keeps(generation)
    case .counted(let step, _): isDue("counted", at: step)
    case .started, .continued, .ready, .proven, .resumed, .sent, .omitted: true
    }
  }

  /// Whether an irregular event gets a line: in a long run, one of each kind for eight kept steps. Rare events thus all
  /// have one.
  private func isDue(_ kind: String, at step: Int) -> Bool {
    let stride = Thinning.stride(at: step)
    if stride == 1 { return true }
    guard step >= nextSteps[kind] ?? 0 else { return false }
    nextSteps[kind] = step + 8 * stride
    return true
  }
}
