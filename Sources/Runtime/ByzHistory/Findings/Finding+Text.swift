import ByzMetrics
import ByzSystem
import ByzText
import Foundation

extension Finding {
  /// The sentence that follows a list of findings.
  package static let reference = "for possible causes and remedies, see Documentation/reference/findings.md"

  /// What was measured, and for some findings a setting that helps. It has no full stop.
  package var sentence: String {
    switch self {
    case .risenLoss(let data, let initial, let last):
      return "the \(data) loss rose from \(readable(initial)) to \(readable(last))"
    case .noFiniteLoss(let data, let initial):
      return "the last evaluation gave no finite \(data) loss; the first gave \(readable(initial))"
    case .suppressedTensor(let name, let discarded):
      return "the rule discarded \(percent(discarded)) of some workers' updates of \(name.sanitized), in coordinates "
        + "that few workers change; if each site has rows of its own, keep that tensor at the sites with local="
    case .identicalUpdates(let workers):
      return "\(shortList(workers.map(\.description))) sent identical updates in most steps"
    case .differingEvaluations(let metric, let round, let lowest, let highest):
      return "evaluate_fn gave the workers different results: in round \(round), the \(metric.sanitized) was from "
        + "\(readable(lowest)) to \(readable(highest))"
    case .differingConfigurations(let keys, let round):
      let names = shortList(keys.map { $0.sanitized })
      return "the app's server sent different configurations at different workers, first seen in round \(round): "
        + names
    case .lateWorker(let node, let arrived, let pace):
      return "\(node) arrived in time in \(percent(arrived)) of the steps\(pace.map { ": \($0.text)" } ?? "")"
    case .slowWorker(let node, let pace):
      return "\(node) holds up the run: \(pace.text)"
    case .lateAttacker(let node, let arrived):
      return "the attack of \(node) arrived in time in only \(percent(arrived)) of the steps, so this run does not "
        + "show that the rule withstands it"
    case .underusedWorker(let node, let own, let usual):
      return "\(node) counted little: \(own.text) (the median worker: \(usual.text))"
    case .distantServer(let node, let distance):
      return "the models of \(node) differ from the median model by \(readable(distance, digits: 2)) times its norm"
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
      "used in \(percent(used))",
      weight.map { String(format: "weight %.2f", $0) },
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
