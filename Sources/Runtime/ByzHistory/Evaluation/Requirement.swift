import ByzRunStore
import ByzModels
import ByzSystem
import ByzText
import Foundation

/// What a site needs of a model, such as `recall[ill]>=0.8`: a metric, a comparison and a bound.
package struct Requirement: Sendable {
  /// The raw value is the name in JSON.
  package enum Outcome: String, Encodable {
    /// It holds in the whole confidence interval of its metric.
    case met
    /// It holds nowhere in that interval.
    case failed
    /// It holds in a part of the interval, or the metric was not measured on all examples.
    case undecided

    /// Nil if there are no `outcomes`.
    package static func worst(of outcomes: [Outcome]) -> Outcome? {
      [.failed, .undecided, .met].first(where: outcomes.contains)
    }
  }

  package struct Judgement: Encodable {
    package let requirement: String
    package let outcome: Outcome
    /// What was measured, as in `the accuracy is 0.264 (0.227 to 0.304)`.
    package let reason: String
  }

  private let text: String
  private let metric: String
  private let comparison: String
  private let bound: Double

  /// - Throws: if `text` is no requirement.
  package init(_ text: String) throws(Failure) {
    guard let match = text.wholeMatch(of: /\s*(\S.*?)\s*([<>]=?)\s*([-+.\deE]+)\s*/), let bound = Double(match.3) else {
      throw Failure(description: "must be like 'recall[ill]>=0.8', 'accuracy>=0.9' or 'loss<=0.3', in quotes")
    }
    self.text = text.sanitized
    metric = String(match.1)
    comparison = String(match.2)
    self.bound = bound
    guard metric != "accuracy" && className == nil || 0...1 ~= bound else {
      throw Failure(description: "\(metric) is a number from 0 to 1")
    }
  }

  /// The name or the number of a class or label, or `*` for all; nil unless this is about a recall.
  private var className: String? { metric.wholeMatch(of: /recall\[(.+)\]/).map { String($0.1) } }

  private func holds(for value: Double) -> Bool {
    if value == bound { return comparison.hasSuffix("=") }
    return comparison.hasPrefix(">") ? value > bound : value < bound
  }

  /// With `recall[*]`, the class with the worst outcome decides.
  package func judge(_ result: Validation, _ names: ClassNames, hasUntrainedLayers: Bool = false) -> Judgement {
    let judgements = estimates(in: result, names).map { name, estimate in
      guard let estimate else { return judgement(.undecided, "there is no \(name)") }
      let range = estimate.interval ?? estimate.value...estimate.value
      let measured = "the \(name) is \(estimate.text)"
      if let skipped = result.sample?.skipped, metric != "accuracy" || comparison.hasPrefix("<") {
        return judgement(.undecided, "\(measured), but \(skipped) examples could not be used: repair or remove them")
      }
      return switch [range.lowerBound, range.upperBound].count(where: holds) {
      case 2: judgement(.met, measured)
      case 0 where hasUntrainedLayers: judgement(.undecided, "\(measured), but the local layers are untrained")
      case 0: judgement(.failed, measured)
      default: judgement(.undecided, "\(measured), so more examples are needed")
      }
    }
    let worst = Outcome.worst(of: judgements.map(\.outcome))
    return judgements.first { $0.outcome == worst } ?? judgement(.undecided, "it was not measured")
  }

  private func judgement(_ outcome: Outcome, _ reason: String) -> Judgement {
    Judgement(requirement: text, outcome: outcome, reason: reason)
  }

  /// What is compared with the bound, the lowest first. Nil stands for something that was not measured.
  private func estimates(in result: Validation, _ names: ClassNames) -> [(name: String, estimate: Estimate?)] {
    if let className { return Self.recalls(of: className, in: result, names) }
    if metric == "accuracy" { return [(metric, result.accuracyEstimate)] }
    if metric == "loss" { return [(metric, result.lossEstimate)] }
    return [("metric '\(metric.shown())'", result.metrics[metric].map { Estimate(mean: $0, standardError: nil) })]
  }

  private static func recalls(of wanted: String, in result: Validation, _ names: ClassNames) -> [(
    name: String, estimate: Estimate?
  )] {
    let labelCount = result.sample?.labels?.count
    let byClass = Dictionary(result.recalls.map { ($0.label, $0.estimate) }) { first, _ in first }
    if labelCount == nil, byClass.isEmpty {
      return [("recall, unless the program reports predictions and targets", nil)]
    }
    let known = names.all(labelCount: labelCount)
    let count = labelCount ?? max(2, known.count, result.sample?.classes?.count ?? 0)
    let named = known.firstIndex(of: wanted) ?? Int(wanted).flatMap { 0..<count ~= $0 ? $0 : nil }
    guard let indices = wanted == "*" ? Array(0..<count) : named.map({ [$0] }) else {
      let others = known.isEmpty ? "the numbers 0 to \(count - 1)" : shortList(known.map { $0.shown() })
      return [("class '\(wanted.shown())', only \(others)", nil)]
    }
    let recalls = indices.map { index in
      let name = labelCount.map { names.label(index, of: $0) } ?? names[index]
      let estimate = labelCount == nil ? byClass[index] : result.recall(ofLabel: index)
      return (name: "\(estimate == nil ? "example" : "recall") of \(name)", estimate: estimate)
    }
    return recalls.sorted { $0.estimate?.value ?? 0 < $1.estimate?.value ?? 0 }
  }
}
