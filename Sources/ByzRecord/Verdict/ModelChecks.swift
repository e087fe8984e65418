import ByzSystem
import ByzWorkload
import Foundation

/// The result of one check. Its text is a sentence without its subject, the model.
enum CheckResult {
  case failed(String)
  case passed(String)
  /// The model may be poor, and more examples would tell.
  case undecided(String)
  /// What was not checked, although nothing points to a failure there.
  case omitted(String)
}

/// Decides whether a model is clearly poor on some data.
///
/// Documentation/guides/verdict.md explains the checks. Attackers can cause each finding, so none may advise a weaker
/// defence.
package struct ModelChecks {
  private let joint: Validation
  private let alone: Validation?
  private let names: ClassNames
  private let lacksLocalLayers: Bool

  /// With fewer examples, only a loss that is not finite makes a model poor.
  private static let fewestToFail = 20
  /// With fewer examples, even a useful model may not be measurably better than guessing.
  static let fewestToPass = 100
  /// Large samples show even the difference that another seed makes. Smaller differences than these do not count.
  private static let accuracyMargin = 0.02
  private static let relativeLossMargin = 0.05

  /// - Parameters:
  ///   - alone: the result of the same training without other sites; nil if there is none.
  ///   - lacksLocalLayers: whether `joint` was measured with untrained local layers, which can explain any failure.
  package init(
    joint: Validation, alone: Validation? = nil, names: ClassNames = ClassNames(), lacksLocalLayers: Bool = false
  ) {
    self.lacksLocalLayers = lacksLocalLayers
    self.names = names
    self.joint = joint
    self.alone = alone
  }

  package var outcome: VerdictOutcome {
    if !findings.isEmpty { return .poor }
    return doubts.isEmpty && !passed.isEmpty ? .noSign : .tooFewExamples
  }

  /// What has led to `outcome`, in the form of `findings`. Never empty.
  package var reasons: [String] {
    switch outcome {
    case .poor: findings + (mayNeedOtherThreshold ? [Self.onThreshold] : [])
    case .noSign: passed + omissions
    case .tooFewExamples: results.isEmpty ? [Self.withoutCheck] : doubts + omissions
    }
  }

  /// Even the true probabilities of a rare event may all be below 0.5.
  private var mayNeedOtherThreshold: Bool {
    (joint.sample?.labels?.indices.map { checks(ofLabel: $0) } ?? [classChecks]).contains(where: \.missesRarerOfTwo)
  }

  private static let onThreshold =
    "is judged at a probability of 0.5, unless the program reports predictions. If it estimates small risks, report "
    + "predictions at your own threshold, or give the rare answer more weight in the loss, as with pos_weight"

  private static let withoutLocalLayers =
    "fails with untrained local layers, so it cannot be judged. Evaluate a launched run with --node and a worker that "
    + "has validation data, or a file of byzsgd export RUN FILE PROGRAM --local"

  private static let withoutCheck =
    "cannot be judged on any example: guessing is known only for classes, for labels and for PyTorch's mean squared "
    + "error, so it needs the comparison with training alone, and the loss of each example. A classifier can report "
    + "its predictions and targets instead"

  /// Why the model is poor, the strongest reason first. Each is a sentence without its subject, the model.
  package var findings: [String] { results.compactMap { if case .failed(let text) = $0 { text } else { nil } } }

  var passed: [String] { results.compactMap { if case .passed(let text) = $0 { text } else { nil } } }

  private var doubts: [String] { results.compactMap { if case .undecided(let text) = $0 { text } else { nil } } }

  private var omissions: [String] { results.compactMap { if case .omitted(let text) = $0 { text } else { nil } } }

  private var results: [CheckResult] {
    let results = resultsAsMeasured
    let hasFailed = results.contains { if case .failed = $0 { true } else { false } }
    return lacksLocalLayers && hasFailed ? [.undecided(Self.withoutLocalLayers)] : results
  }

  private var resultsAsMeasured: [CheckResult] {
    guard let sample = joint.sample else {
      return [.undecided("cannot be judged on any example: no predictions or losses of single examples are reported")]
    }
    var results: [CheckResult] = []
    if let count = sample.overflows, count > 0 {
      results.append(.failed("has an infinite or undefined loss on \(count) of \(sample.examples) examples"))
    }
    if sample.examples < Self.fewestToPass {
      results.append(.undecided("was measured on \(sample.examples) examples, and needs \(Self.fewestToPass)"))
    }
    if sample.examples < Self.fewestToFail { return results }
    if let labels = sample.labels { return results + labels.indices.flatMap { checks(ofLabel: $0).results } }
    if let comparison { results.append(comparison) }
    if !joint.recalls.isEmpty { return results + classChecks.results }
    if sample.examples >= Self.fewestToPass, let guess = guessedMajority ?? guessedNumbers { results.append(guess) }
    return results
  }

  private var classChecks: RecallChecks {
    // A program may report only the classes that it has met, but a model chooses among at least two.
    let count = max(2, joint.sample?.classes?.count ?? 0)
    return RecallChecks(joint: joint.recalls, alone: alone?.recalls ?? [], names: (0..<count).map { names[$0] })
  }

  private func checks(ofLabel index: Int) -> RecallChecks {
    let name = names.label(index, of: joint.sample?.labels?.count ?? 0)
    return RecallChecks(
      joint: joint.recalls(ofLabel: index), alone: alone?.recalls(ofLabel: index) ?? [],
      names: ["the absence of \(name)", name], scope: " for \(name)")
  }

  /// The comparison with training alone on all examples.
  private var comparison: CheckResult? {
    // A classifier's loss also rises when it merely becomes more confident.
    let classifies = joint.accuracy != nil
    guard let own = classifies ? joint.accuracyEstimate : joint.lossEstimate,
      let other = classifies ? alone?.accuracyEstimate : alone?.lossEstimate,
      own.interval != nil, other.interval != nil
    else { return nil }
    let margin = classifies ? Self.accuracyMargin : Self.relativeLossMargin * abs(other.value)
    let isLower = own.isClearlyBelow(other, margin: margin)
    let isWorse = isLower == classifies
    // Always answering the most frequent class can give the higher accuracy.
    let recallsAgree = joint.recalls.isEmpty || classChecks.hasLowerMeanThanAlone == isWorse
    guard isLower || other.isClearlyBelow(own, margin: margin), recallsAgree else {
      return .passed("is not clearly better or worse than training alone")
    }
    let values = "its \(classifies ? "accuracy" : "loss") is \(own.valueText) instead of \(other.valueText)"
    return isWorse
      ? .failed("is worse than training alone: \(values)") : .passed("is better than training alone: \(values)")
  }

  /// For a model with too many classes for recalls.
  private var guessedMajority: CheckResult? {
    guard let majority = joint.sample?.majority, let accuracy = joint.accuracyEstimate else { return nil }
    if accuracy.interval?.lowerBound ?? 0 > majority { return .passed("is better than guessing") }
    let values = String(format: "its accuracy is %.3f, and the most frequent class has %.3f", accuracy.value, majority)
    return accuracy.value <= majority
      ? .failed("is no better than guessing: \(values)") : .undecided("may be no better than guessing: \(values)")
  }

  private var guessedNumbers: CheckResult? {
    guard let loss = joint.loss, let baseline = joint.sample?.baseline, baseline > 0 else { return nil }
    if loss < baseline { return .passed("is better than guessing") }
    let values = "its loss is \(readable(loss)), and always predicting the mean gives \(readable(baseline))"
    return .failed("is no better than guessing: \(values)")
  }
}
