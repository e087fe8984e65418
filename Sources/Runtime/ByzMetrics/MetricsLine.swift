// ByzMetrics writes and reads `metrics.jsonl`, the file in which a node records its progress. Each `MetricsLine` is a
// JSON object with one `MetricsEvent`. `MetricsLog` appends lines, and `MetricsFollower` reads them, also while the
// node still writes. `NodeHistory` condenses them for summaries and charts.
//
// The file may come from a Byzantine node. So readers skip impossible numbers (`Bounds`), and a history has a bounded
// size however long the file is (`Downsampled`). A number that passes may still be false, but it is safe to sum and to
// show.

import ByzModels
import ByzProtocol
import ByzSchema
import ByzSystem
import Foundation

/// A line of a node's `metrics.jsonl`, a JSON object.
package struct MetricsLine: Equatable, Sendable {
  /// Since the start of the node's process.
  package var seconds: Double
  package var event: MetricsEvent

  package init(seconds: Double, event: MetricsEvent) {
    self.seconds = seconds
    self.event = event
  }
}

/// Steps are numbers of completed steps.
package enum MetricsEvent: Equatable, Sendable {
  /// A process of the node started at this time, in seconds since 1970, also after an earlier process ended.
  case started(at: Double)
  /// As `started`, after the whole run was stopped and resumed.
  case continued(at: Double)
  /// The process is ready for its first step.
  case ready
  /// What the release of a server's process has proven of the rule: the highest variance to norm that it tolerates.
  case proven(bound: Double)
  /// A server resumed from its checkpoint of this step. It may have reached later steps before.
  case resumed(step: Int)
  /// The node entered a generation at `step`, after `claimants` had claimed a restart.
  case entered(generation: Int, step: Int, claimants: [NodeID])
  /// The steps that a server has computed again since the run's start. Written when they have changed.
  case repeated(RepeatedSteps)
  /// A server completed a step with the momentums of `workers`, of which its rule used `selected`. The distance
  /// between two servers' projections estimates that between their models (`Vector.projection`). `noise`, in some
  /// steps, is the variance to norm of honest momentums, and then that of gradients if it is known. For
  /// `hasFewInputs`, see `InputReport.few`.
  case updated(
    step: Int, workers: [NodeID], selected: Selection, projection: [Float] = [], noise: [Double] = [],
    hasFewInputs: Bool = false)
  /// A lagging server adopted the median of `servers`' models.
  case adopted(step: Int, servers: [NodeID])
  /// A worker computed a gradient at a model from `servers`. No loss if it was not finite. After gathers, `distances`
  /// are those of the servers' models from the median, divided by the median's norm.
  case estimated(step: Int, loss: Double?, servers: [NodeID], source: ModelSource, distances: [Double] = [])
  /// The loss or the gradient of a worker was not finite, and it sent its previous momentum again.
  case nonFinite(step: Int)
  /// A worker's fallbacks since the run's start. Written when they have changed.
  case fellBack(Fallbacks)
  /// What a private worker has spent on the run, including repeated steps and a few that it has paid in advance.
  /// Nil if its ledger lacks the beginning of the run. Earlier values are then no total either.
  case spent(step: Int, epsilon: Double?)
  /// A worker rejected a server's model. `value` is what a filter measured, and `bound` the highest value that it
  /// accepts.
  case rejected(step: Int, server: NodeID, reason: String, value: Double?, bound: Double?)
  /// A faulty worker forged a momentum from `samples` others, which it overheard or estimated.
  case forged(step: Int, samples: Int, areOverheard: Bool)
  /// What has become of the workers' momentums so far: as counted by a server, or, for a worker's own, the median of
  /// its servers' counts.
  case counted(step: Int, [NodeID: MomentumCounts])
  /// A server evaluated its model, or a worker validated the common one. Only a validation has a `sample`.
  case evaluated(
    step: Int, accuracy: Double?, loss: Double?, metrics: [String: Double] = [:], sample: ValidationSample? = nil)
  /// Messages that the process has sent, by kind. Written in steps with an evaluation.
  case sent([String: TrafficCounters.Sent])
  /// The counts of the steps up to `step` that have no line, since the last such event. The process's highest
  /// accuracy follows if it has risen.
  case omitted(step: Int, Tally, bestAccuracy: Double?)
}

// MARK: - Writing

extension MetricsLine {
  /// Appends the line, with its line feed, to `text`. A `JSONEncoder` would be slow.
  package func write(to text: inout String) {
    text += "{\"seconds\":"
    text += seconds.description
    func add(_ key: String, _ value: String) {
      text += ",\""
      text += key
      text += "\":"
      text += value
    }
    func add(_ key: String, _ number: Double?) {
      add(key, number.map { $0.isFinite ? $0.description : "null" } ?? "null")
    }
    func add(_ key: String, _ nodes: [NodeID]) {
      add(key, "[")
      for (index, node) in nodes.enumerated() {
        text += index > 0 ? ",\"" : "\""
        text += node.description
        text += "\""
      }
      text += "]"
    }
    /// Omits lists with numbers that JSON cannot represent.
    func add(_ key: String, _ numbers: [Float]) {
      if !numbers.isEmpty, numbers.allSatisfy(\.isFinite) {
        add(key, "[\(numbers.map(\.description).joined(separator: ","))]")
      }
    }
    switch event {
    case .started(let time): add("started", time)
    case .continued(let time): add("continued", time)
    case .entered(let generation, let step, let claimants):
      add("generation", generation.description)
      add("at_step", step.description)
      add("claimed_by", claimants)
    case .repeated(let steps):
      add("repeated_steps", steps.count.description)
      add("highest_step", steps.highestStep.description)
    case .ready: add("ready", "true")
    case .proven(let bound): add("proven_bound", bound)
    case .resumed(let step): add("resumed", step.description)
    case .updated(let step, let workers, let selected, let projection, let noise, let hasFewInputs):
      add("step", step.description)
      add("workers", workers)
      add("selected", selected.workers)
      if selected.weights.contains(where: { $0 < 1 }) { add("weights", selected.weights.map { Float($0) }) }
      if !selected.demoted.isEmpty { add("demoted", selected.demoted) }
      add("projection", projection)
      add("noise", noise.map { Float($0) })
      if hasFewInputs { add("few_inputs", "1") }
    case .adopted(let step, let servers):
      add("step", step.description)
      add("adopted", servers)
    case .estimated(let step, let loss, let servers, let source, let distances):
      add("step", step.description)
      add("loss", loss)
      add("servers", servers)
      if source != .median { add("source", "\"\(source.rawValue)\"") }
      add("distances", distances.map { Float($0) })
    case .rejected(let step, let server, let reason, let value, let bound):
      add("rejected", step.description)
      add("server", "\"\(server)\"")
      add("reason", JSONValue.text(reason).description)
      if value != nil || bound != nil {
        add("value", value)
        add("bound", bound)
      }
    case .nonFinite(let step): add("nonfinite", step.description)
    case .fellBack(let counts):
      add("nonfinite_steps", counts.nonfinite.description)
      add("unusable_examples", counts.unusableExamples.description)
      add("resets", counts.resets.description)
    case .spent(let step, let epsilon):
      add("spent", step.description)
      add("epsilon", epsilon)
    case .forged(let step, let samples, let areOverheard):
      add("forged", step.description)
      add(areOverheard ? "overheard" : "estimated", samples.description)
    case .counted(let step, let workers):
      add("counted", step.description)
      let objects = workers.sorted { $0.key < $1.key }.map { worker, counts in
        let fields = MomentumCounts.fields.map { "\"\($0.name)\":\(counts[keyPath: $0.path])" }
        let sums = MomentumCounts.sums.map { "\"\($0.name)\":\(counts[keyPath: $0.path])" }
        return "\"\(worker)\":{\((fields + sums).joined(separator: ","))}"
      }
      add("momentums", "{\(objects.joined(separator: ","))}")
    case .evaluated(let step, let accuracy, let loss, let metrics, let sample):
      add("evaluated", step.description)
      if let accuracy { add("accuracy", accuracy) }
      add("loss", loss)
      let finite = metrics.filter { $0.value.isFinite }
      if !finite.isEmpty, let object = try? JSONEncoder().encode(finite) {
        add("metrics", String(decoding: object, as: UTF8.self))
      }
      if let sample, let object = try? JSONEncoder().encode(sample) {
        add("sample", String(decoding: object, as: UTF8.self))
      }
    case .omitted(let step, let tally, let bestAccuracy):
      add("omitted", step.description)
      add("steps", tally.steps.description)
      if !tally.arrived.isEmpty { add("arrived", "[\(tally.arrived.map(\.description).joined(separator: ","))]") }
      if !tally.used.isEmpty { add("used", "[\(tally.used.map(\.description).joined(separator: ","))]") }
      if tally.demoted.contains(where: { $0 > 0 }) {
        add("demoted_steps", "[\(tally.demoted.map(\.description).joined(separator: ","))]")
      }
      if tally.fewInputs > 0 { add("few_inputs", tally.fewInputs.description) }
      if let bestAccuracy { add("best_accuracy", bestAccuracy) }
    case .sent(let kinds):
      let objects = kinds.sorted { $0.key < $1.key }.map {
        "\(JSONValue.text($0.key)):{\"messages\":\($0.value.messages),\"bytes\":\($0.value.bytes)}"
      }
      add("sent", "{\(objects.joined(separator: ","))}")
    }
    text += "}\n"
  }
}

extension MetricsEvent {
  /// Nil for a report that only the node's summary counts.
  ///
  /// - Parameters:
  ///   - seed: the run's seed, for the projections of models.
  ///   - fewInputsAt: the last step that a server has reached, or will reach, with few inputs.
  package init?(_ report: Report, seed: UInt64, fewInputsAt: Int? = nil) {
    let event: MetricsEvent? =
      switch report {
      case .inputs: nil
      case .resumed(let step, _): .resumed(step: step)
      case .updated(let step, let model, let contributors, let selected, let sample):
        .updated(
          step: step, workers: contributors, selected: selected, projection: model.projection(seed: seed),
          noise: sample?.noise() ?? [], hasFewInputs: step == fewInputsAt)
      case .adopted(let step, _, let contributors): .adopted(step: step, servers: contributors)
      case .estimated(let step, let loss, let contributors, let source, let distances):
        .estimated(step: step + 1, loss: loss, servers: contributors, source: source, distances: distances)
      case .rejected(let step, let server, let refusal):
        .rejected(
          step: step + 1, server: server, reason: refusal.name, value: refusal.measurement?.value,
          bound: refusal.measurement?.bound)
      case .forged(let step, let samples, let areOverheard):
        .forged(step: step + 1, samples: samples, areOverheard: areOverheard)
      case .nonFinite(let step): .nonFinite(step: step + 1)
      case .counted(let step, let counts): .counted(step: step, counts)
      case .compared: nil
      }
    guard let event else { return nil }
    self = event
  }
}
