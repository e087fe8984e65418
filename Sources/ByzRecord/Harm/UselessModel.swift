import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzWorkload
import Foundation

/// Decides whether a run has ended with a useless model: one that gives one class for all inputs, or whose loss is
/// clearly above that of step 0.
///
/// More than half of the servers must have measured that, so Byzantine ones can neither cause the warning nor prevent
/// it. If the model has local layers, or the servers have no test data, the workers that validate decide instead.
struct UselessModel {
  /// What one node has measured.
  private struct Measurement {
    let initialLoss: Double?
    /// Infinite if it was no finite number, and nil if the node has measured no trained model.
    let loss: Double?
    let accuracy: Double?
    let metrics: [String: Double]

    /// A classifier that is nearly always right can double its loss by a few examples, hence the minimum of 0.1. Other
    /// losses have no known scale.
    var hasLossRisen: Bool {
      guard let initialLoss, let loss else { return false }
      return loss - initialLoss > max(abs(initialLoss) / 4, accuracy == nil ? 0 : 0.1)
    }
  }

  /// How the warning begins.
  static let opening = "the model is useless: "

  private let run: RunHistory
  private let measurements: [Measurement]
  /// On which data they were measured.
  private let data: String

  /// - Parameter servers: the summaries of the honest servers.
  init(in run: RunHistory, servers: [NodeSummary]) {
    self.run = run
    let testing = servers.count { $0.initialLoss != nil || $0.loss != nil || $0.accuracy != nil }
    if 2 * testing > servers.count, !run.topology.hasLocalLayers {
      data = "the test data"
      measurements = servers.map { server in
        Measurement(
          initialLoss: server.initialLoss, loss: server.evaluatedStep == nil ? nil : server.loss ?? .infinity,
          accuracy: server.accuracy, metrics: server.metrics ?? [:])
      }
      return
    }
    data = run.site == nil ? "most sites' validation data" : "this site's validation data"
    let validations = run.honestWorkers.compactMap { worker -> Measurement? in
      guard let last = run.directory.lastValidation(of: worker.id, in: run.topology),
        last.step != run.topology.initialValidationStep
      else { return nil }
      return Measurement(
        initialLoss: run.directory.initialValidationLoss(of: worker.id, in: run.topology),
        loss: last.loss ?? .infinity, accuracy: last.accuracy, metrics: last.metrics)
    }
    measurements = run.withHonestMajority(validations)
  }

  /// The signs with their likely causes; nil if there is no sign.
  var warning: String? {
    let rise = risenLoss ?? run.explodedLoss
    let signs = [singleClass, rise].compactMap(\.self)
    if signs.isEmpty { return nil }
    let further = rise == nil ? "a rare class, too few steps" : "overfitting"
    let causes = "likely causes are features that are not scaled, \(further), an attack, and \(rateAsCause)"
    return "\(Self.opening)\(signs.joined(separator: ", and ")); \(run.attackAsCause ?? causes)"
  }

  private func isMajority(_ count: Int) -> Bool { 2 * count > measurements.count }

  private var singleClass: String? {
    let answers = measurements.compactMap { ClassRecall.onlyAnswer(in: $0.metrics) }
    guard isMajority(answers.count) else { return nil }
    // With local layers, each site may have another one.
    let common = answers.first { label in isMajority(answers.count { $0 == label }) }
    let answer = common.map { ClassNames(in: run.topology)[$0] } ?? "one class"
    return "it answers \(answer) for all or nearly all of \(data)"
  }

  private var risenLoss: String? {
    guard isMajority(measurements.count(where: \.hasLossRisen)),
      let first = median(of: measurements.compactMap(\.initialLoss)),
      let last = median(of: measurements.compactMap(\.loss))
    else { return nil }
    let classifies = isMajority(measurements.count { $0.accuracy != nil })
    return
      "the loss rose from \(readable(first)) to \(last.isFinite ? readable(last) : "no finite number") on \(data), "
      + "so \(classifies ? "its probabilities are" : "it is") worse than at the start"
  }

  private var rateAsCause: String {
    if run.topology.model.hasOwnOptimizer { return "too high a learning rate in the program's optimizer" }
    let rate = run.topology.training.learningRate.initial
    return String(format: "too high a learning rate (try --set training.learning_rate=%g)", rate / 10)
  }
}

extension RunSummary {
  /// The warning that the model is useless; nil if there is none.
  package var uselessModelWarning: String? { warnings.first { $0.hasPrefix(UselessModel.opening) } }
}

extension RunHistory {
  /// `values`, each from another worker; none if Byzantine workers could have supplied half of them. In a private run,
  /// for example, only they report a loss. A site trusts its own workers.
  fileprivate func withHonestMajority<Value>(_ values: [Value]) -> [Value] {
    let injected = topology.faults.keys.count { $0.role == .worker }
    return site != nil || values.count > 2 * (topology.quorums.workers.byzantine - injected) ? values : []
  }

  /// A clause if a curve of the loss ended at many times its first value; otherwise nil. This needs no test data, and
  /// no summary.
  ///
  /// Training losses are compared with each other, and so are those of evaluations: a program may define them
  /// differently.
  package var explodedLoss: String? {
    let workers = honestWorkers.map(\.history)
    // The last few, since one mini-batch may have an outlier.
    let recent = workers.compactMap { median(of: $0.losses.sorted.suffix(5).map(\.value.value)) }
    let evaluated = topology.hasLocalLayers ? [] : evaluations(\.loss).map(\.value)
    let pairs = [
      (median(of: withHonestMajority(workers.compactMap(\.initialLoss))), median(of: withHonestMajority(recent))),
      (evaluated.first, evaluated.last),
    ]
    // The noise of a loss that begins near 0 is many times that loss.
    for case (let first?, let last?) in pairs where last - first > 10 * max(abs(first), 0.1) {
      return "the loss rose from \(readable(first)) to \(readable(last)) during the run"
    }
    return nil
  }

  var attackAsCause: String? { topology.attackAsCause(at: step) }
}
