import ByzCommandLine
import ByzProtocol
import ByzRecord
import ByzReport
import ByzSystem
import ByzTopology
import ByzWorkload
import Foundation

extension EvaluateCommand {
  /// A model's result on one kind of data.
  struct Measurement {
    let result: Evaluation
    /// What it was measured on, such as `500 test examples`; nil if that is unknown.
    let data: String?
    /// The worker whose validation data these are; nil unless the user trusts it.
    var worker: NodeID?
    /// Training alone on the same data, if the site has measured that.
    var alone: Validation?
    /// Whether the model has local layers that were not loaded, and so are untrained.
    var lacksLocalLayers = false
  }

  /// Prints the measurement with its verdict, and returns the exit status.
  ///
  /// - Parameters:
  ///   - step: that of the model; nil for a file.
  ///   - details: the lines that describe the model.
  ///   - hash: the model hash.
  ///   - hashOfAllTensors: that of a file with added tensors.
  func report(
    _ measured: Measurement, in topology: Topology, step: Int?, details: String, hash: String,
    hashOfAllTensors: String? = nil
  ) throws
    -> Int32
  {
    let global = Validation(measured.result, step: step ?? 0)
    let checks = ModelChecks(
      global: global, alone: measured.alone, names: ClassNames(in: topology), requirements: needs.requirements,
      lacksLocalLayers: measured.lacksLocalLayers)
    let reasons = checks.reasons.map { "It \($0)." }
    if json {
      let measurement = VerdictJSON.Measurement(
        worker: measured.worker?.description, global: global, alone: measured.alone)
      var verdict = VerdictJSON(outcome: checks.outcome, reasons: reasons, measurements: [measurement], modelHash: hash)
      verdict.hashOfAllTensors = hashOfAllTensors
      note(details)
      try StandardOutput.write(JSON.text(of: verdict))
    } else {
      let subject = step.map { "step \($0)" } ?? model
      let headline = "Verdict: \(checks.outcome.statement(about: "the model")) on these data."
      let result = measured.result.text(naming: topology.classNames)
      let data = measured.data.map { ", on \($0)" } ?? ""
      let hasVerdict = !needs.requirements.isEmpty || !checks.findings.isEmpty
      let verdict = hasVerdict ? [headline] + reasons.map { "  \($0)" } : []
      let lines = ["\(subject): \(result)\(data)"] + verdict + [details]
      try StandardOutput.write(Data(lines.joined(separator: "\n").utf8))
    }
    return needs.requirements.isEmpty ? ExitStatus.completed : checks.outcome.exitStatus
  }
}
