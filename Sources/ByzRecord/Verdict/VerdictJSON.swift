/// What `verdict --json` and `evaluate --json` print. Documentation/guides/verdict.md describes the fields.
package struct VerdictJSON: Encodable {
  package struct Measurement: Encodable {
    let worker: String?
    let global: Validation?
    let alone: Validation?

    package init(worker: String?, global: Validation?, alone: Validation?) {
      self.worker = worker
      self.global = global
      self.alone = alone
    }
  }

  let outcome: VerdictOutcome
  let reasons: [String]
  let measurements: [Measurement]
  let modelHash: String?
  /// Only for a file with added tensors, for which `modelHash` does not vouch.
  package var hashOfAllTensors: String?

  package init(outcome: VerdictOutcome, reasons: [String], measurements: [Measurement], modelHash: String?) {
    self.outcome = outcome
    self.reasons = reasons
    self.measurements = measurements
    self.modelHash = modelHash
  }
}
