import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzWorkload
import Foundation

extension RunSummary {
  /// Prints the summary on standard output, as JSON or text.
  public func print(asJSON: Bool, directory: RunDirectory) throws {
    try StandardOutput.write(asJSON ? JSON.text(of: self) : Data("\(text(directory: directory))\n".utf8))
  }

  package func text(directory: RunDirectory) -> String {
    var lines = [headline] + ([site.map(viewSentence)].compactMap(\.self) + reasons).map { "  \($0)" } + [""]
    lines += (servers + workers).map(row) + [""] + validationLines(in: directory) + outageLines + recoveryLines
    if let pulled { lines += [pullsText(pulled)] + workers.flatMap(\.rejectionTexts) + [""] }
    lines += (convicted ?? []).map { $0.sentence + ($0.proof.map { "; proof: \($0)" } ?? "") }
    lines += fallbackLines + agreementLines
    if let best, best.step != steps {
      lines.append(
        "the best kept model is of step \(best.step), with \(best.valueText): byzsgd export --best writes it")
    }
    lines += warnings.map { "warning: \($0)" }
    if !lost.isEmpty { lines.append("lost: \(lost.joined(separator: ", "))") }
    if let traceDigest { lines.append("trace digest: \(traceDigest)") }
    lines += outputLines(in: directory)
    lines.append("run directory: \(RunDirectory.shown(directory.path))")
    // Untrusted text may come from another organisation's run.
    return lines.flatMap { $0.split(separator: "\n", omittingEmptySubsequences: false) }
      .map { String($0).harmless(atMost: 4_000) }.joined(separator: "\n")
  }

  /// Where a Flower app has written its files; empty if no honest worker has such files here.
  package func outputLines(in directory: RunDirectory) -> [String] {
    let paths = workers.filter(\.honest).compactMap { NodeID($0.id) }.map(directory.output)
      .filter { (try? FileManager.default.contentsOfDirectory(atPath: $0))?.isEmpty == false }
    guard let first = paths.first else { return [] }
    return [
      "the app's files: \(RunDirectory.shown(first))" + (paths.count > 1 ? ", and likewise for other workers" : "")
    ]
  }

  /// What honest workers have skipped or reset, a sentence each.
  package var fallbackLines: [String] {
    // The reasons of a run that has ended early name the cause.
    let cause = outcome == .completed ? "; its data may contain such values, or training diverged" : ""
    return workers.flatMap { [$0.nonfiniteText?.appending(cause), $0.unusableExamplesText, $0.resetsText] }.compactMap(
      \.self)
  }

  private func pullsText(_ pulled: [String: Double]) -> String {
    func share(_ source: ModelSource) -> String { String(format: "%.1f %%", 100 * (pulled[source.rawValue] ?? 0)) }
    return (modelsPerStep.map { String(format: "%.2f models sent per step; ", $0) } ?? "")
      + "honest workers used \(share(.certified)) certified, \(share(.filtered)) filtered and \(share(.median)) median "
      + "models"
  }

  /// For example `completed: 500 steps in 7.1 s (70.4 steps/s), accuracy 0.9602, loss 0.126`.
  var headline: String {
    ([outcomeText] + metricTexts).joined(separator: ", ")
  }

  /// For example `completed: 500 steps, the last 200 in 2.8 s (70.4 steps/s)`.
  var outcomeText: String {
    let start = "\(outcome.rawValue): \(steps) steps"
    guard let seconds, let stepsPerSecond else { return start }
    let part = timedSteps.map { ", the last \($0)" } ?? ""
    let clock = traceDigest == nil ? "" : " of virtual time"
    return "\(start)\(part) in \(timeText(seconds))\(clock) (\(speedText(stepsPerSecond)))"
  }

  /// How far the honest servers' models were equal. Empty if they have ended with the same one, without agreed inputs.
  var agreementLines: [String] {
    let lines = agreement?.sentences(after: steps) ?? []
    guard let modelSpread, modelSpread > 0 else { return lines }
    return lines + ["the honest servers' final models differ by \(multipleText(modelSpread)) their norm"]
  }

  /// The results of the final models, such as `accuracy 0.9612` and `loss 0.1295`, and the most that an honest worker
  /// has spent on them.
  public var metricTexts: [String] {
    let epsilon = workers.filter(\.honest).compactMap(\.epsilon).max().map { String(format: "epsilon %.3f", $0) }
    return Evaluation.texts(accuracy: accuracy, loss: loss, metrics: metrics ?? [:], naming: classes ?? [])
      + [epsilon].compactMap(\.self)
  }

  /// The workers that have shared how good the common model is on their own data.
  var validations: [(worker: String, result: Validation)] {
    workers.compactMap { worker in worker.validation.map { (worker.id, $0) } }
  }

  private func validationLines(in directory: RunDirectory) -> [String] {
    let rows = validations.map { worker, result in
      let site = result.site ?? ""
      return "  \(column(worker))\(column("step \(result.step)"))\(site.isEmpty ? "" : column(site))"
        + result.text(naming: classes ?? [])
    }
    // One site's directory has a verdict, which also knows the result of training alone.
    let judged = validations.filter { site == nil && $0.result.isPossible && $0.result.step == steps }
    let names = ClassNames(in: judged.isEmpty ? nil : try? directory.readTopology())
    let findings = judged.compactMap { worker, result in
      ModelChecks(joint: result, names: names).findings.first.map { "  the model is poor for \(worker): it \($0)" }
    }
    return rows.isEmpty ? [] : ["the common model on each site's own data:"] + rows + findings + [""]
  }

  private var recoveryLines: [String] {
    guard let recovery else { return [] }
    return ["restarts: \(recovery.headline)"] + recovery.details.map { "  \($0)" } + [""]
  }

  private var outageLines: [String] {
    guard let outages else { return [] }
    let maxCount = 20
    let heading =
      outages.count > maxCount ? "the last \(maxCount) outages (summary.json has \(outages.count)):" : "outages:"
    return [heading] + outages.suffix(maxCount).map { "  \($0.sentence)" } + [""]
  }

  /// For example `worker-5    step 500    Byzantine (reversed): used in 0 % of the steps, arrived in time in 98 %`.
  private func row(_ node: Node) -> String {
    let name = column(node.id)
    let steps = column("step \(node.step)")
    let again = node.restarts == 1 ? "restarted once" : "restarted \(node.restarts) times"
    let state = (lost.contains(node.id) ? ["lost"] : node.metricTexts) + (node.restarts == 0 ? [] : [again])
    let fault = node.fault.map { "Byzantine (\($0))" + (state.isEmpty ? "" : ": ") }
    return "  \(name)\(steps)\(fault ?? "")\(state.joined(separator: ", "))"
  }
}

func viewSentence(of site: String) -> String {
  "This is the view of the site \(site.shown()): it shows only what that site's own nodes have seen."
}

private func column(_ text: String) -> String { text + String(repeating: " ", count: max(1, 12 - text.count)) }

extension RunSummary.Node {
  /// An honest server's result. For other nodes, how often their vectors were used, and what they forged from.
  var metricTexts: [String] {
    let isServer = NodeID(id)?.role == .server
    if isServer && fault == nil { return Array(Evaluation.texts(accuracy: accuracy, loss: loss).prefix(1)) }
    let admission = arrived.map {
      isServer ? "its models were in \(percent($0)) of the workers' quorums" : "arrived in time in \(percent($0))"
    }
    let reduction = work.map { "did \(percent($0)) of the work" }
    return [selected.map { "used in \(percent($0)) of the steps" }, admission, reduction, forged?.text].compactMap(
      \.self)
  }

  fileprivate var unusableExamplesText: String? {
    guard honest, let unusableExamples, unusableExamples > 0 else { return nil }
    return "\(id): \(unusableExamples) of its examples could not be used; its log names them"
  }

  fileprivate var resetsText: String? {
    guard honest, let resets, resets > 0 else { return nil }
    return "\(id): its optimizer was reset \(resets == 1 ? "once" : "\(resets) times"); its log says why"
  }

  /// Nil for attackers, whose gradients don't matter.
  fileprivate var nonfiniteText: String? {
    guard honest, let nonfinite, nonfinite > 0 else { return nil }
    return
      "\(id): the loss or the gradient was not finite in \(nonfinite) step\(nonfinite == 1 ? "" : "s"), and was "
      + "skipped"
  }

  /// For example `worker-2 rejected 31 models of server-4: 31 Lipschitz (1.8 times the bound on average)`.
  fileprivate var rejectionTexts: [String] {
    (rejected ?? [:]).sorted { $0.key < $1.key }.map { server, reasons in
      let total = reasons.values.reduce(0) { $0 + $1.models }
      let parts = reasons.sorted { $0.key < $1.key }.map { reason, rejections in
        "\(rejections.models) \(Self.names[reason] ?? reason)"
          + (rejections.meanExcess.map { " (\(readable($0, digits: 3)) times the bound on average)" } ?? "")
      }
      return "  \(id) rejected \(total) model\(total == 1 ? "" : "s") of \(server): \(parts.joined(separator: ", "))"
    }
  }

  private static let names = ["lipschitz": "Lipschitz", "digest": "with a different digest", "absent": "late"]
}

extension Validation {
  package func text(naming classes: [String]) -> String {
    // Of equally low recalls, this shows the one that a verdict shows.
    let lowest = lowestRecall.map { ClassRecall.name(of: $0.label) }
    let shown = metrics.filter { lowest == nil || $0.key == lowest || !ClassRecall.isName($0.key) }
    return Evaluation.texts(accuracy: accuracy, loss: loss, metrics: shown, naming: classes).joined(separator: ", ")
  }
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

/// For example `7.1 s`, `12.5 min` or `3.2 h`.
private func timeText(_ seconds: Double) -> String {
  switch seconds {
  case 7_200...: String(format: "%.1f h", seconds / 3_600)
  case 600...: String(format: "%.1f min", seconds / 60)
  case ..<0.1: String(format: "%.0f ms", 1_000 * seconds)
  default: String(format: "%.1f s", seconds)
  }
}

/// For example `30 % of` or `100 times`.
func multipleText(_ ratio: Double) -> String {
  ratio < 2 ? "\(percent(ratio)) of" : "\(readable(ratio, digits: 2)) times"
}

/// For example `70.4 steps/s`, or `15.2 s/step` if steps are slow.
func speedText(_ stepsPerSecond: Double) -> String {
  stepsPerSecond < 0.5
    ? String(format: "%.1f s/step", 1 / stepsPerSecond) : String(format: "%.1f steps/s", stepsPerSecond)
}
