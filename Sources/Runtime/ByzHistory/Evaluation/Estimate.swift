import ByzRunStore
import ByzModels
import ByzSystem
import Foundation

/// A metric that was measured on a sample, and what it may be on all data of that kind.
package struct Estimate: Equatable {
  package let value: Double
  private let spread: Spread?

  private enum Spread: Equatable {
    case share(examples: Int)
    case mean(standardError: Double, isSigned: Bool)
  }

  /// So many standard errors make an interval of 95 %, which is the one that is shown.
  private static let shownErrors = 1.96

  /// - Parameters:
  ///   - share: from 0 to 1.
  ///   - examples: at least 1; nil if unknown.
  init(share: Double, of examples: Int?) {
    value = share
    spread = examples.map { .share(examples: $0) }
  }

  /// - Parameter isSigned: whether some of the averaged values are negative.
  init(mean: Double, standardError: Double?, isSigned: Bool = false) {
    value = mean
    spread = standardError.map { .mean(standardError: $0, isSigned: isSigned) }
  }

  /// The interval of 95 %; nil if the sampling error is unknown.
  /// For a share it is the score interval, which also holds near 0 and 1.
  /// For a mean of non-negative values it is symmetric on a logarithmic scale. Such values have a long upper tail, and
  /// a sample that misses the tail has both a low mean and a low standard error.
  ///
  /// Source: Wilson, "Probable Inference, the Law of Succession, and Statistical Inference" (JASA 22, 1927).
  package var interval: ClosedRange<Double>? {
    let z = Self.shownErrors
    switch spread {
    case nil: return nil
    // The standard error of non-negative values is at most their mean, or a little more if they have weights.
    case .mean(let error, false) where error < 2 * value:
      let factor = exp(z * error / value)
      return (value / factor)...(value * factor)
    case .mean(let error, _): return (value - z * error)...(value + z * error)
    case .share(let examples):
      let n = Double(examples)
      let centre = (n * value + z * z / 2) / (n + z * z)
      let radius = z * (n * value * (1 - value) + z * z / 4).squareRoot() / (n + z * z)
      return max(0, centre - radius)...min(1, centre + radius)
    }
  }

  /// For example `0.264 (0.227 to 0.304)`.
  package var text: String {
    text(of: value) + (interval.map { " (\(text(of: $0.lowerBound)) to \(text(of: $0.upperBound)))" } ?? "")
  }

  private func text(of number: Double) -> String {
    if case .share = spread { String(format: "%.3f", number) } else { readable(number) }
  }
}

extension Validation {
  /// The recall of a class that occurs in the validation data.
  package struct Recall {
    package let label: Int
    package let examples: Int
    package let estimate: Estimate
  }

  package var accuracyEstimate: Estimate? { accuracy.map { Estimate(share: $0, of: sample?.examples) } }

  /// Infinite if the loss of any example is not finite, even if the program has left those out of its mean.
  package var lossEstimate: Estimate? {
    if sample?.overflows ?? 0 > 0 { return Estimate(mean: .infinity, standardError: nil) }
    return loss.map { Estimate(mean: $0, standardError: sample?.error, isSigned: sample?.signed == true) }
  }

  /// In the order of the classes.
  package var recalls: [Recall] {
    (sample?.classes ?? []).enumerated().compactMap { label, examples in
      let counted = sample?.recognised.map { Double($0[label]) / Double(examples) }
      guard examples > 0, let share = counted ?? metrics[ClassRecall.name(of: label)], 0...1 ~= share else {
        return nil
      }
      return Recall(label: label, examples: examples, estimate: Estimate(share: share, of: examples))
    }
  }

  /// The share of the examples with the label `index` in which the model finds it; nil if there are none.
  package func recall(ofLabel index: Int) -> Estimate? {
    guard let label = sample?.labels?.dropFirst(index).first, label.examples[1] > 0 else { return nil }
    return Estimate(share: Double(label.right[1]) / Double(label.examples[1]), of: label.examples[1])
  }

  /// Of several equally low ones, that with the most examples.
  package var lowestRecall: Recall? {
    recalls.min { ($0.estimate.value, -$0.examples) < ($1.estimate.value, -$1.examples) }
  }
}
