import ByzHistory
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import Foundation

// The details that a report shows, and the terminal leaves out.

extension RunSummary {
  /// Counters of rare events, a sentence each.
  var counterLines: [String] {
    let pulls = pulled.map { [pullsText($0)] + workers.flatMap(\.rejectionTexts) }
    return (agreement?.counterSentences ?? []) + (pulls ?? []) + fallbackLines
  }

  private func pullsText(_ pulled: [String: Double]) -> String {
    func share(_ source: ModelSource) -> String { String(format: "%.1f %%", 100 * (pulled[source.rawValue] ?? 0)) }
    return (modelsPerStep.map { String(format: "%.2f models sent per step; ", $0) } ?? "")
      + "honest workers used \(share(.confirmed)) confirmed, \(share(.filtered)) filtered and \(share(.median)) median "
      + "models"
  }
}

extension RunSummary.Node {
  /// An honest server's result. For other nodes, how much their vectors counted, and what they forged from.
  var metricTexts: [String] {
    let isServer = NodeID(id)?.role == .server
    if isServer && fault == nil { return Array(Evaluation.texts(accuracy: accuracy, loss: loss).prefix(1)) }
    let admission = arrived.map {
      isServer ? "its models were in \(percent($0)) of the workers' quorums" : "arrived in time in \(percent($0))"
    }
    return [weight.map { "a mean weight of \(weightText($0))" }, admission, forged?.text].compactMap(\.self)
  }

  /// For example `worker-2 rejected 31 models of server-4: 31 Lipschitz (1.8 times the bound on average)`.
  fileprivate var rejectionTexts: [String] {
    (rejected ?? [:]).sorted { $0.key < $1.key }.map { server, reasons in
      let total = reasons.values.reduce(0) { $0 + $1.models }
      let parts = reasons.sorted { $0.key < $1.key }.map { reason, rejections in
        "\(rejections.models) \(Self.names[reason] ?? reason)"
          + (rejections.meanExcess.map { " (\(readable($0, digits: 3)) times the bound on average)" } ?? "")
      }
      return "\(id) rejected \(total) model\(total == 1 ? "" : "s") of \(server): \(parts.joined(separator: ", "))"
    }
  }

  private static let names = ["lipschitz": "Lipschitz", "absent": "late"]
}

extension NodeSummary.Forgeries {
  fileprivate var text: String {
    switch (overheard, estimated) {
    case (_, 0): "forged from honest momentums"
    case (0, _): "forged from estimates"
    default: "forged from honest momentums in \(overheard) steps and from estimates in \(estimated)"
    }
  }
}
