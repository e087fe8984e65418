import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension Finding {
  /// The sentence that follows a list of findings.
  package static let reference = "for possible causes and remedies, see Documentation/output.md#findings"

  /// The same for those that are `isAboutData`.
  package static let dataReference =
    "this is no proof of a mistake, since attackers can cause it; see Documentation/wrong-site.md#its-data-differ"

  /// What the named site should look at; nil unless the finding `isAboutData`.
  package var advice: String? {
    switch self {
    case .oversizedInputs:
      "check the unit, the order of the columns, and the code for missing values; once the program has subtracted a "
        + "mean, values that are too small look large, too"
    case .misfitLabels: "check what the labels mean, their order, and how the inputs are prepared"
    default: nil
    }
  }

  /// What was measured, and for some findings a setting that helps. It has no full stop.
  ///
  /// - Parameter topology: has the names of the sites; nil to name only nodes.
  package func sentence(in topology: Topology?) -> String {
    func name(_ node: NodeID) -> String { topology?.label(of: node) ?? "\(node)" }
    switch self {
    case .risenLoss(let data, let initial, let last):
      return "the \(data) loss rose from \(readable(initial)) to \(readable(last))"
    case .noFiniteLoss(let data, let initial):
      return "the last evaluation gave no finite \(data) loss; the first gave \(readable(initial))"
    case .suppressedTensor(let name, let discarded):
      return "the rule discarded \(percent(discarded)) of some workers' updates of \(name.sanitized), in coordinates "
        + "that few workers change; if each site has rows of its own, keep that tensor at the sites with local="
    case .identicalUpdates(let workers):
      return "\(shortList(workers.map(name))) sent identical updates in most steps"
    case .differingEvaluations(let metric, let round, let lowest, let highest):
      return "evaluate_fn gave the workers different results: in round \(round), the \(metric.sanitized) was from "
        + "\(readable(lowest)) to \(readable(highest))"
    case .differingConfigurations(let keys, let round):
      let names = shortList(keys.map { $0.sanitized })
      return "the app's server sent different configurations at different workers, first seen in round \(round): "
        + names
    case .lateWorker(let node, let arrived, let pace):
      return "\(name(node)) arrived in time in \(percent(arrived)) of the steps\(pace.map { ": \($0.text)" } ?? "")"
    case .slowWorker(let node, let pace):
      return "\(name(node)) holds up the run: \(pace.text)"
    case .lateAttacker(let node, let arrived):
      return
        "the attack of \(name(node)) arrived in time in only \(percent(arrived)) of the steps, so this run does not "
        + "show that the rule withstands it"
    case .underusedWorker(let node, let own, let usual):
      return "\(name(node)) counted little: \(own.text) (the median worker: \(usual.text))"
    case .lostStanding(let node, let share, let weight):
      return
        "\(name(node)) lost its standing in \(percent(share)) of the steps, since its updates helped the others far "
        + "less than usual; its mean weight was \(weightText(weight))"
    case .hardlyUsedWorker(let node, let used):
      return "\(name(node)) counted little: \(Influence(used: used).text)"
    case .distantServer(let node, let distance):
      return
        "the models of \(name(node)) differ from the median model by \(readable(distance, digits: 2)) times its norm"
    case .oversizedInputs(let node, let columns, let factor):
      let what = columns.count == 1 ? "the input column" : "the input columns"
      let subject = columns.isEmpty ? "the inputs" : "\(what) \(shortList(columns.map { $0.sanitized }))"
      return "the data of \(name(node)) differ: \(subject) \(columns.count == 1 ? "is" : "are") "
        + "\(columns.count > 1 ? "up to " : "")\(readable(factor, digits: 2)) times as large as usual"
    case .misfitLabels(let node, let classes, let factor):
      let names = classes.map { $0.sanitized }.listed(or: "and")
      let subject = classes.isEmpty ? "its worst classes" : "its class\(classes.count == 1 ? "" : "es") \(names)"
      return "the labels of \(name(node)) do not fit the model: the loss on \(subject) is "
        + "\(readable(factor, digits: 2)) times as high as usual"
    }
  }
}

extension Finding.Pace {
  fileprivate var text: String {
    let settings = [
      graceShare.map { String(format: "quorum.grace_share: %g", $0) },
      work.map { String(format: "work: %g for it, if its program can do less,", $0) },
    ].compactMap(\.self)
    return "it needs \(timeText(neededSeconds)) for a step, and the median worker \(timeText(usualSeconds))"
      + (settings.isEmpty ? "" : "; \(settings.joined(separator: " or ")) would fit")
  }
}

extension Finding.Influence {
  fileprivate var text: String {
    let parts = [
      "weight \(weightText(used))",
      deviation.map { String(format: "distance %.1f, cosine %.2f", $0.distance, $0.cosine) },
      trainingExamples.map { "reports \($0) examples" },
    ]
    return parts.compactMap(\.self).joined(separator: ", ")
  }
}

/// For example `7.1 s`, `12.5 min` or `3.2 h`.
package func timeText(_ seconds: Double) -> String {
  switch seconds {
  case 7_200...: String(format: "%.1f h", seconds / 3_600)
  case 600...: String(format: "%.1f min", seconds / 60)
  case ..<0.1: String(format: "%.0f ms", 1_000 * seconds)
  default: String(format: "%.1f s", seconds)
  }
}
