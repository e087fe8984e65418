import ByzNumerics
import ByzSystem
import ByzText
import ByzWorkload
import Foundation

/// Judges a model by a site's requirements. Without any, it can only find that the model is plainly useless.
///
/// Documentation/guides/verdict.md has all thresholds in one table. Attackers can cause each finding, so none may
/// advise a weaker defence.
package struct ModelChecks {
  private let global: Validation
  private let alone: Validation?
  private let names: ClassNames
  private let requirements: [Requirement]
  private let lacksLocalLayers: Bool

  /// With fewer examples of a class, a useful model may miss all of them.
  private static let minClassExamples = 20
  /// With fewer examples, a useful model may not be measurably better than guessing.
  private static let minExamples = 100
  /// Large samples show even the difference that another seed makes. Smaller differences than these do not count.
  private static let shareMargin = 0.02
  private static let relativeLossMargin = 0.05

  /// - Parameters:
  ///   - alone: the result of the same training without other sites; nil if there is none.
  ///   - lacksLocalLayers: whether `global` was measured with untrained local layers, which can explain any failure.
  package init(
    global: Validation, alone: Validation? = nil, names: ClassNames = ClassNames(), requirements: [Requirement] = [],
    lacksLocalLayers: Bool = false
  ) {
    self.global = global
    self.alone = alone
    self.names = names
    self.requirements = requirements
    self.lacksLocalLayers = lacksLocalLayers
  }

  package var outcome: VerdictOutcome { .worst(of: judgements.map(\.outcome)) }

  /// What has led to `outcome`, in the form of `findings`. Never empty.
  package var reasons: [String] {
    let overruled = requirements.isEmpty || lacksLocalLayers ? [] : findings
    return judgements.map(\.reason) + overruled.map { "\($0), which does not change the verdict" }
  }

  private var judgements: [Judgement] {
    let all =
      requirements.isEmpty ? findings.map { Judgement(.poor, $0) } : requirements.map { $0.judge(global, names) }
    if lacksLocalLayers, all.contains(where: { $0.outcome == .poor }) { return [Self.withoutLocalLayers] }
    let advice = "has no requirement to meet. State what you need to byzsgd verdict, as in --require \(example)"
    return all.isEmpty ? [Judgement(.notJudged, advice)] : all
  }

  private static let withoutLocalLayers = Judgement(
    .notJudged,
    "fails with untrained local layers, so it cannot be judged. Evaluate a launched run with --node and a worker that "
      + "has validation data, or a file of byzsgd export RUN FILE PROGRAM --local")

  private var example: String {
    if global.sample?.labels != nil || !global.recalls.isEmpty { return "'recall[*]>=0.8'" }
    if global.accuracy == nil { return "'loss<=0.5'" }
    return "'accuracy>=0.9'. An accuracy can hide a rare class that the model never recognises; for recalls, the "
      + "program must report predictions and targets"
  }

  /// Why the model is useless, the strongest reason first. Each is a sentence without its subject, the model.
  package var findings: [String] {
    guard let sample = global.sample else { return [] }
    let overflows = sample.overflows?.ifPositive.map {
      "has an infinite or undefined loss on \($0) of \(sample.examples) examples"
    }
    let ofChoices = choices.flatMap { [$0.comparison, $0.missedClasses, $0.guessing] }
    let guessing = choices.isEmpty && sample.examples >= Self.minExamples ? guessedMajority ?? guessedNumbers : nil
    return ([overflows, sample.labels == nil ? comparison : nil] + ofChoices + [guessing]).compactMap(\.self)
  }

  /// The comparison with training alone on all examples.
  private var comparison: String? {
    // A classifier's loss also rises when it merely becomes more confident.
    if let own = global.accuracyEstimate {
      guard let other = alone?.accuracyEstimate, own.isClearlyBelow(other, margin: Self.shareMargin),
        choices.allSatisfy(\.hasLowerMeanThanAlone)
      else { return nil }
      return "is worse than training alone: its accuracy is \(own.valueText) instead of \(other.valueText)"
    }
    guard let own = global.lossEstimate, let other = alone?.lossEstimate,
      other.isClearlyBelow(own, margin: Self.relativeLossMargin * abs(other.value))
    else { return nil }
    return "is worse than training alone: its loss is \(own.valueText) instead of \(other.valueText)"
  }

  private var guessedMajority: String? {
    guard let majority = global.sample?.majority, let accuracy = global.accuracy, accuracy <= majority else {
      return nil
    }
    return String(
      format: "is no better than guessing: its accuracy is %.3f, and the most frequent class has %.3f", accuracy,
      majority)
  }

  private var guessedNumbers: String? {
    guard let loss = global.loss, let baseline = global.sample?.baseline, baseline > 0, loss >= baseline else {
      return nil
    }
    let values = "its loss is \(readable(loss)), and always predicting the mean gives \(readable(baseline))"
    return "is no better than guessing: \(values)"
  }

  private var choices: [Choice] {
    guard let labels = global.sample?.labels else {
      return global.recalls.isEmpty ? [] : [Choice(global: global.recalls, alone: alone?.recalls ?? []) { names[$0] }]
    }
    return labels.indices.map { index in
      let name = names.label(index, of: labels.count)
      return Choice(
        global: global.recalls(ofLabel: index), alone: alone?.recalls(ofLabel: index) ?? [], scope: " for \(name)",
        name: { $0 == 0 ? "the absence of \(name)" : name })
    }
  }

  /// The recalls of one choice that a model makes: among its classes, or whether an example has one of its labels.
  private struct Choice {
    let global: [Validation.Recall]
    /// Empty without training alone.
    let alone: [Validation.Recall]
    /// Names the choice in a sentence if the model makes several, as in ` for label 'edema'`.
    var scope = ""
    let name: (Int) -> String

    private var frequent: [Validation.Recall] { global.filter { $0.examples >= minClassExamples } }

    /// A model that always predicts ill has the best recall of the ill, and may have the best accuracy. So training
    /// alone only counts as better with a higher mean recall.
    var hasLowerMeanThanAlone: Bool { Self.meanRecall(of: global) < Self.meanRecall(of: alone) }

    /// Only the lowest recalls are compared, since each class would be a chance for a false alarm.
    var comparison: String? {
      guard let own = Self.lowest(of: global), let other = Self.lowest(of: alone),
        own.estimate.isClearlyBelow(other.estimate, margin: shareMargin), hasLowerMeanThanAlone
      else { return nil }
      return "is worse than training alone: its lowest recall is \(own.estimate.valueText), for \(name(own.label)), "
        + "instead of \(other.estimate.valueText)"
    }

    private static func lowest(of recalls: [Validation.Recall]) -> Validation.Recall? {
      recalls.filter { $0.examples >= minClassExamples }.min { $0.estimate.value < $1.estimate.value }
    }

    var missedClasses: String? {
      let missed = frequent.filter { $0.estimate.value == 0 }.map { "\(name($0.label)) (\($0.examples) examples)" }
      return missed.isEmpty ? nil : "never recognises \(shortList(missed))"
    }

    /// Guessing among k classes has a mean recall of 1 / k, however unequal their frequencies are.
    var guessing: String? {
      let counts = global.map { Double($0.examples) }
      let total = counts.reduce(0, +)
      guard total >= Double(minExamples), total - (counts.max() ?? 0) >= Double(minClassExamples) else { return nil }
      // The error of a rare class can hide that a model is useful.
      if Self.beatGuessing(global) || Self.beatGuessing(frequent) { return nil }
      let values = String(
        format: "its mean recall is %.3f, and guessing gives %.3f", Self.meanRecall(of: global),
        1 / Double(global.count))
      return "is not measurably better than guessing\(scope): \(values)"
    }

    private static func beatGuessing(_ recalls: [Validation.Recall]) -> Bool {
      let sum = recalls.map(\.estimate.value).reduce(0, +)
      let variances = recalls.map { $0.estimate.value * (1 - $0.estimate.value) / Double($0.examples) }
      return sum - Estimate.shownErrors * variances.reduce(0, +).squareRoot() > 1
    }

    private static func meanRecall(of recalls: [Validation.Recall]) -> Double {
      mean(of: recalls.map(\.estimate.value)) ?? 0
    }
  }
}
