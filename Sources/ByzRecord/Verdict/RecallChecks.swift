import ByzText
import Foundation

/// The checks of one choice that a model makes: among its classes, or whether an example has one of its labels.
struct RecallChecks {
  typealias Recall = Validation.Recall

  /// Of the classes that have examples.
  let joint: [Recall]
  /// Empty without training alone.
  let alone: [Recall]
  /// Of all classes among which the model chooses, by `Recall.label`.
  let names: [String]
  /// Names the choice in a sentence if the model makes several, as in ` for label 'edema'`.
  var scope = ""

  /// More standard errors than are shown, since each class is a chance for a false alarm.
  private static let errors = 3.0
  /// With fewer examples, not even a recall of 0 is `errors` below one half.
  private static let fewestOfClass = 10
  /// With fewer examples of a class, a useful model may not be measurably better than guessing.
  private static let fewestForGuessing = 20
  /// Another seed can change a recall by so much.
  private static let margin = 0.05
  /// A recall that is so far below that of training alone raises a doubt already at `errorsForDoubt`.
  private static let marginForDoubt = 0.2
  private static let errorsForDoubt = 2.5
  /// A good model often misses the only one or two examples of some class.
  private static let fewestForDoubt = 3

  var results: [CheckResult] { [comparison, weakClasses, guessing, rareClasses].compactMap(\.self) }

  var hasLowerMeanThanAlone: Bool { Self.meanRecall(of: joint) < Self.meanRecall(of: alone) }

  /// Whether there are two classes, and the model misses most examples of the rarer one.
  var missesRarerOfTwo: Bool {
    guard names.count == 2, let rarer = joint.min(by: { $0.examples < $1.examples }) else { return false }
    return rarer.estimate.value < 0.5
  }

  private func recallAlone(of recall: Recall) -> Estimate? { alone.first { $0.label == recall.label }?.estimate }

  /// A model that calls everybody ill has the best recall of the ill. So the mean recall must be lower, too.
  private var comparison: CheckResult? {
    guard hasLowerMeanThanAlone else { return nil }
    if let worse = classesBelowAlone(by: Self.margin, errors: Self.errors) {
      return .failed("is worse than training alone on \(worse)")
    }
    return classesBelowAlone(by: Self.marginForDoubt, errors: Self.errorsForDoubt).map {
      .undecided("may be worse than training alone on \($0)")
    }
  }

  /// A list for a sentence; nil if there are none.
  private func classesBelowAlone(by margin: Double, errors: Double) -> String? {
    let worse = joint.compactMap { recall -> String? in
      guard let other = recallAlone(of: recall), other.value - recall.estimate.value > margin,
        recall.estimate.isBelow(other, errors: errors)
      else { return nil }
      return "\(names[recall.label]) (recall \(recall.estimate.valueText) instead of \(other.valueText))"
    }
    return worse.isEmpty ? nil : shortList(worse)
  }

  private var weakClasses: CheckResult? {
    let suspects = joint.filter { $0.estimate.value < limit(of: $0) / 2 }
    // Each of eight classes may have too few examples to fail, although none of them is ever recognised.
    let failedTogether = areClearlyBelowLimit(suspects) ? suspects.map(\.label) : []
    let failed = joint.filter { failedTogether.contains($0.label) || areClearlyBelowLimit([$0]) }
    if !failed.isEmpty { return .failed("fails on \(text(of: failed))") }
    let doubtful = joint.filter { recall in
      let highestShown = recall.estimate.interval?.upperBound ?? 1
      let isSuspect = suspects.contains { $0.label == recall.label }
      return highestShown < limit(of: recall) || isSuspect && recall.examples >= Self.fewestForDoubt
    }
    return doubtful.isEmpty ? nil : .undecided("may fail on \(text(of: doubtful))")
  }

  /// The lowest acceptable recall: that of a random choice, or half of what is usual for this model. So a task that is
  /// hard throughout causes no alarm, and neither does a class that is as hard for training alone.
  private func limit(of recall: Recall) -> Double {
    let chance = 1 / Double(names.count)
    if let other = recallAlone(of: recall), other.value <= recall.estimate.value { return chance }
    let others = mean(of: joint.filter { $0.label != recall.label }.map(\.estimate.value)) ?? 1
    // If the model knows only the most frequent classes, the mean is low, and the accuracy is not.
    let accuracy = Self.meanOverExamples(of: joint) { $0.estimate.value }
    return max(chance, others / 2, accuracy / 2)
  }

  private func areClearlyBelowLimit(_ recalls: [Recall]) -> Bool {
    if recalls.isEmpty { return false }
    let share = Self.meanOverExamples(of: recalls) { $0.estimate.value }
    let highest = Estimate(share: share, of: Self.examples(of: recalls)).interval(errors: Self.errors)?.upperBound ?? 1
    return highest < Self.meanOverExamples(of: recalls, limit)
  }

  /// Whoever guesses among k classes has a mean recall of 1 / k, however unequal their frequencies are.
  private var guessing: CheckResult? {
    let examples = Self.examples(of: joint)
    guard examples - (joint.map(\.examples).max() ?? 0) >= Self.fewestOfClass else {
      // A model with several labels can still be judged by the others.
      return scope.isEmpty
        ? .undecided("cannot be compared with guessing, since nearly all examples have one class") : nil
    }
    let frequent = joint.filter { $0.examples >= Self.fewestForGuessing }
    // The error of a rare class can hide that a model is useful.
    if Self.beatGuessing(joint) || Self.beatGuessing(frequent) { return .passed("is better than guessing\(scope)") }
    let values = String(
      format: "its mean recall is %.3f, and guessing gives %.3f", Self.meanRecall(of: joint), 1 / Double(joint.count))
    let hasFewOthers = frequent.count == 1 && Self.examples(of: frequent) > examples - Self.fewestForGuessing
    return examples < ModelChecks.fewestToPass || hasFewOthers
      ? .undecided("may be no better than guessing\(scope): \(values)")
      : .failed("is not measurably better than guessing\(scope): \(values)")
  }

  private var rareClasses: CheckResult? {
    let judged = joint.filter { $0.examples >= Self.fewestOfClass }.map(\.label)
    let rare = names.indices.filter { !judged.contains($0) }.map { names[$0] }
    if rare.isEmpty { return nil }
    return .omitted("is not judged on \(shortList(rare)): there are fewer than \(Self.fewestOfClass) such examples")
  }

  private func text(of recalls: [Recall]) -> String {
    shortList(recalls.map { "\(names[$0.label]) (recall \($0.estimate.valueText) on \($0.examples) examples)" })
  }

  private static func beatGuessing(_ recalls: [Recall]) -> Bool {
    let sum = recalls.map(\.estimate.value).reduce(0, +)
    let variances = recalls.map { $0.estimate.value * (1 - $0.estimate.value) / Double($0.examples) }
    return sum - Estimate.shownErrors * variances.reduce(0, +).squareRoot() > 1
  }

  private static func examples(of recalls: [Recall]) -> Int { recalls.map(\.examples).reduce(0, +) }

  private static func meanRecall(of recalls: [Recall]) -> Double { mean(of: recalls.map(\.estimate.value)) ?? 0 }

  private static func meanOverExamples(of recalls: [Recall], _ value: (Recall) -> Double) -> Double {
    min(1, recalls.map { value($0) * Double($0.examples) }.reduce(0, +) / Double(examples(of: recalls)))
  }
}
