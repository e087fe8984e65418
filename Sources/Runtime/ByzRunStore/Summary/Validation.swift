import ByzMetrics
import ByzModels
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// How good the global model is on a worker's own validation data, as that worker reports it.
package struct Validation: Codable, Sendable {
  /// The worker's organisation or host; nil if the topology names neither.
  package var site: String?
  /// The step of the model.
  package var step: Int
  /// From 0 to 1; nil for models without classes.
  package var accuracy: Double?
  /// Nil if it was not finite.
  package var loss: Double?
  /// The user's metrics, by name.
  package var metrics: [String: Double]
  /// What it was measured on; nil if the program does not tell.
  package var sample: ValidationSample?
}

extension Validation {
  /// The largest size as a line of JSON, with the counts of each class.
  static let maxBytes = 2 << 20

  package init(_ result: Evaluation, step: Int) {
    self.init(
      step: step, accuracy: result.accuracy, loss: result.loss.isFinite ? result.loss : nil, metrics: result.metrics,
      sample: result.sample)
  }

  private static let centralPrefix = "evaluate_fn/"

  /// The results of a Flower app's `evaluate_fn`, which are among `metrics`, but not of the site's own data.
  package var centralMetrics: [String: Double] { values(after: Self.centralPrefix) }

  /// As `CHECKSUM_PREFIX` and `UNMEASURED` in `checksums.py`.
  private static let checksumPrefix = "byzsgd.config/"
  private static let unmeasuredName = "byzsgd.unmeasured"

  /// For each key of a Flower app's configuration, a checksum of the values that its server has sent up to `step`.
  package var checksums: [String: Double] { values(after: Self.checksumPrefix) }

  /// Without `checksums`; nil if the worker has measured nothing, and reports only those.
  package var measured: Validation? {
    if metrics[Self.unmeasuredName] != nil { return nil }
    var rest = self
    rest.metrics = metrics.filter { !$0.key.hasPrefix(Self.checksumPrefix) }
    return rest
  }

  /// The metrics whose names begin with `prefix`, by the rest of their names.
  private func values(after prefix: String) -> [String: Double] {
    metrics.filter { $0.key.hasPrefix(prefix) }.reduce(into: [:]) {
      $0[String($1.key.dropFirst(prefix.count))] = $1.value
    }
  }

  /// Without `centralMetrics`; nil if it has only those.
  package var ofOwnData: Validation? {
    var own = self
    own.metrics = metrics.filter { !$0.key.hasPrefix(Self.centralPrefix) }
    let isEmpty = own.metrics.isEmpty && accuracy == nil && loss == nil && sample == nil
    return isEmpty && !metrics.isEmpty ? nil : own
  }

  /// Reads a line of `validation.jsonl`; nil if it is impossible in a run of so many `steps`.
  package init?(line: Data, steps: Int) {
    guard case .evaluated(let step, let accuracy, let loss, let metrics, let sample)? = MetricsLine(line)?.event
    else { return nil }
    self.init(step: step, accuracy: accuracy, loss: loss, metrics: metrics, sample: sample)
    guard 0...steps ~= step, isPossible else { return nil }
  }

  /// Whether a worker can have measured this, which is uncertain for an untrusted file.
  package var isPossible: Bool {
    0...1 ~= accuracy ?? 0 && Bounds.areNames(metrics.keys) && sample?.isPossible != false
      && (metrics.values + [loss ?? 0]).allSatisfy(Bounds.isMetric)
  }
}

extension RunDirectory {
  /// The last measurement of `worker`; nil if it has shared none. Skips impossible numbers, since the file may be
  /// untrusted.
  package func lastValidation(of worker: NodeID, in topology: Topology) -> Validation? {
    guard let file = try? open(validation(of: worker)),
      let end = try? file.part(
        from: max(0, file.size - Validation.maxBytes), atMost: min(file.size, Validation.maxBytes))
    else { return nil }
    for text in Array(end).split(separator: UInt8(ascii: "\n")).reversed() {
      guard var found = Validation(line: Data(text), steps: topology.training.steps)?.measured else { continue }
      found.site = topology.nodes[worker]?.resolvedSite
      return found
    }
    return nil
  }

  /// The loss that `worker` has measured at the start of the run; nil if it has shared none.
  package func initialValidationLoss(of worker: NodeID, in topology: Topology) -> Double? {
    guard let start = try? open(validation(of: worker)).part(from: 0, atMost: 1 << 16),
      case .evaluated(let step, _, let loss?, _, _)? = MetricsLine(Data(start.prefix { $0 != UInt8(ascii: "\n") }))?
        .event
    else { return nil }
    return step == topology.initialValidationStep && Bounds.isMetric(loss) ? loss : nil
  }
}
