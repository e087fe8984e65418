import ByzSystem
import ByzProtocol
import ByzRecord
import ByzText
import ByzWorkload
import Foundation

extension VerdictOutcome {
  /// For example `the model is POOR`.
  package func statement(about model: String) -> String {
    switch self {
    case .poor: "\(model) is POOR"
    case .accepted: "\(model) meets the requirements"
    case .notJudged: "\(model) is not judged"
    }
  }
}

extension SiteVerdict {
  /// The verdict for a terminal.
  package var text: String {
    let tables = workers.flatMap { [""] + TextTable($0.table).lines + ["  \($0.usage)"] }
    let body = reasons.map { "  \($0)" } + tables + [""] + notes.map { "  \($0)" }
    return ([headline] + body).map { $0.sanitized(atMost: 4_000) }.joined(separator: "\n")
  }

  package func json(modelHash: String) -> VerdictJSON {
    let measurements = workers.map { VerdictJSON.Measurement(worker: "\($0.id)", global: $0.global, alone: $0.alone) }
    return VerdictJSON(outcome: outcome, reasons: reasons, measurements: measurements, modelHash: modelHash)
  }

  var headline: String { "Verdict for \(site): \(outcome.statement(about: "the global model")) for this site." }

  /// What has led to the outcome, in sentences.
  var reasons: [String] {
    if workers.isEmpty { return ["This site has no worker. Measure the model on its data with byzsgd evaluate."] }
    let results = workers.flatMap { worker -> [String] in
      guard let checks = worker.checks, checks.outcome == outcome else { return [] }
      let subject = workers.count == 1 ? "It" : "On the data of \(worker.id), it"
      return checks.reasons.map { "\(subject) \($0)." }
    }
    return results + workers.compactMap(\.gap)
  }

  /// How to read the verdict, in sentences.
  var notes: [String] {
    var notes: [String] = []
    let measured = workers.filter { $0.global != nil }
    if measured.contains(where: { $0.global?.sample != nil }) {
      notes.append("The ranges in brackets are 95 % confidence intervals.")
    }
    if measured.contains(where: { $0.alone == nil }) {
      notes.append("To compare with training alone, pass --compare-alone to byzsgd launch or byzsgd verdict.")
    }
    if isPrivate && !measured.isEmpty {
      notes.append("These numbers have no noise, and the run's epsilon does not cover them. Keep them at this site.")
    }
    return notes + ["A verdict cannot see a backdoor. Documentation/guides/verdict.md explains what it shows."]
  }
}

extension SiteVerdict.Worker {
  /// The global model, and that of training alone if there is one. Empty without a global model.
  var models: [(name: String, result: Validation)] {
    guard let global else { return [] }
    return [("global model", global)] + (alone.map { [("training alone", $0)] } ?? [])
  }

  /// The headings, and a row for each metric with a cell for each of `models`.
  var table: [[String]] {
    guard let global else { return [] }
    func row(_ name: String, _ cell: (Validation) -> String?) -> [String]? {
      cell(global) == nil ? nil : [name] + models.map { cell($0.result) ?? "" }
    }
    let usual = [
      row("accuracy") { $0.accuracyEstimate?.text },
      row("lowest recall") { $0.lowestRecall.map { "\($0.estimate.text), \(classNames[$0.label])" } },
      row("loss") { $0.lossEstimate?.text },
    ]
    let labelCount = global.sample?.labels?.count ?? 0
    let labels = (0..<labelCount).map { index in
      row("recall of \(classNames.label(index, of: labelCount))") { $0.recall(ofLabel: index)?.text }
    }
    let others = global.metrics.keys.filter { !ClassRecall.isName($0) }.sorted().map { name in
      row(name) { $0.metrics[name].map { readable($0) } }
    }
    let data = global.sample.map { "\($0.examples) examples of \(id)" } ?? "data of \(id)"
    let headings = [data] + models.map(\.name)
    let rows = usual + labels + others
    return [headings] + rows.compactMap(\.self)
  }

  /// How much of its work the rule has used.
  var usage: String {
    guard let momentums else { return "The servers have not told \(id) how much of its work they used." }
    // A full weight says nothing: a worker that the rule always leaves out has one, too.
    let reducedWeight = relativeWeight.flatMap { $0 < 0.9 ? $0 : nil }
    return momentums.sentence(about: id).asSentence
      + (reducedWeight.map { " When it was used, it had \(percent($0)) of the median weight." } ?? "")
  }

  /// Why the final model was not measured; nil if it was.
  fileprivate var gap: String? {
    if global != nil { return nil }
    if let lastValidatedStep { return "\(id) has last validated step \(lastValidatedStep), and not the final model." }
    return "\(id) has validated nothing. Give it data with validate= in a program, or with data.validation."
  }
}
