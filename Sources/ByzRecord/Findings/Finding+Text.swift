import ByzMetrics
import ByzSystem
import ByzText
import Foundation

extension Finding {
  /// The sentence that follows a list of findings.
  package static let reference = "for possible causes and remedies, see Documentation/reference/findings.md"

  /// What was measured, without a full stop.
  package var sentence: String {
    func time(_ seconds: Double) -> String { String(format: seconds < 0.01 ? "%.1f ms" : "%.0f ms", 1000 * seconds) }
    switch self {
    case .risenLoss(let data, let initial, let last):
      return "the \(data) loss rose from \(readable(initial)) to \(readable(last))"
    case .noFiniteLoss(let data, let initial):
      return "the last evaluation gave no finite \(data) loss; the first gave \(readable(initial))"
    case .suppressedTensor(let name, let discarded):
      return "the rule discarded \(percent(discarded)) of some workers' updates of \(name.sanitized), in coordinates "
        + "that few workers change"
    case .lateWorker(let node, let arrived, let needed, let allowed):
      let times = needed > 0 ? "; it needs \(time(needed)) for a step, and servers wait for \(time(allowed))" : ""
      return "\(node) arrived in time in \(percent(arrived)) of the steps\(times)"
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
