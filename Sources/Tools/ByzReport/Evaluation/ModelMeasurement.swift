import ByzHistory
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText

/// A model's result on one set of data, as `byzsgd evaluate` prints it.
package struct ModelMeasurement: Encodable {
  package enum DataKind: String, CaseIterable, Encodable {
    case test, validation
  }

  let data: DataKind
  /// The worker whose validation data these are; nil unless they are the user's own.
  package let worker: NodeID?
  package let global: Validation
  /// The result of the same training without other sites; nil unless that was requested.
  package var alone: Validation?
  package var requirements: [Requirement.Judgement] = []

  private static let maxShownClasses = 10

  package init(_ global: Validation, on data: DataKind, of worker: NodeID? = nil) {
    self.global = global
    self.data = data
    self.worker = worker
  }

  /// For example `accuracy 0.9612, loss 0.1295, on 500 validation examples of worker-3`.
  package func headline(naming classes: [String]) -> String {
    let examples = global.sample.map { "\($0.examples) \(data) examples" } ?? "\(data) data"
    let owner = worker.map { " of \($0)" } ?? ""
    let parts = [
      global.text(naming: classes), global.loss == nil ? "no finite loss" : "", "on \(examples)\(owner)",
      global.sample?.skipped.map { "and \($0) unusable ones" } ?? "",
    ]
    return parts.filter { !$0.isEmpty }.joined(separator: ", ")
  }

  /// A table of the metrics, unless it would only repeat the headline, and a line for each requirement.
  package func details(_ names: ClassNames) -> [String] {
    let table = global.sample == nil && alone == nil ? [] : TextTable(rows(names)).lines
    return table + requirements.map { "requirement \($0.requirement): \($0.outcome); \($0.reason)" }
  }

  private func rows(_ names: ClassNames) -> [[String]] {
    let results = [global, alone].compactMap(\.self)
    var rows = [["metric (95 % confidence interval)", "global model"] + (alone == nil ? [] : ["training alone"])]
    func add(_ name: String, _ cell: (Validation) -> String?) {
      let cells = results.map(cell)
      if cells.contains(where: { $0 != nil }) { rows.append([name] + cells.map { $0 ?? "" }) }
    }
    add("accuracy") { $0.accuracyEstimate?.text }
    add("loss") { $0.lossEstimate?.text }
    // Each model shows the classes on which it is worst.
    let lowest = results.flatMap {
      $0.recalls.sorted { $0.estimate.value < $1.estimate.value }.prefix(Self.maxShownClasses)
    }
    for label in Set(lowest.map(\.label)).sorted() {
      add("recall of \(names[label])") { $0.recalls.first { $0.label == label }?.estimate.text }
    }
    let labelCount = global.sample?.labels?.count ?? 0
    for index in 0..<labelCount {
      add("recall of \(names.label(index, of: labelCount))") { $0.recall(ofLabel: index)?.text }
    }
    for name in global.metrics.keys.sorted() where !ClassRecall.isName(name) {
      add(name) { $0.metrics[name].map { readable($0) } }
    }
    return rows
  }
}
