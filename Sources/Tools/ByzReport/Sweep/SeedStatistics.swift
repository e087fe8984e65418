import ByzRunStore
import Foundation

/// A summary of one result over the seeds of a combination.
struct SeedStatistics {
  let count: Int
  let mean: Double
  /// The sample standard deviation, with count - 1 in the denominator; nil for a single seed.
  let deviation: Double?
  let minimum: Double
  let maximum: Double

  /// Nil without `values`, which must be finite.
  init?(_ values: [Double]) {
    guard let minimum = values.min(), let maximum = values.max() else { return nil }
    // Sums and squares of an attacked model's losses can overflow.
    let mean = min(max(values.reduce(0) { $0 + $1 / Double(values.count) }, minimum), maximum)
    let norm = values.reduce(0) { hypot($0, $1 - mean) }
    count = values.count
    deviation = values.count > 1 ? norm / Double(values.count - 1).squareRoot() : nil
    self.mean = mean
    self.minimum = minimum
    self.maximum = maximum
  }

  /// Such as `0.956 ± 0.008`: three digits of the mean, or four if the deviation would otherwise look like zero.
  func text(isAccuracy: Bool) -> String {
    let exponent = isAccuracy || mean == 0 ? -1 : Int(log10(abs(mean)).rounded(.down))
    guard (-4...4).contains(exponent) else {
      return String(format: "%.2e", mean) + (deviation.map { String(format: " ± %.1e", $0) } ?? "")
    }
    var decimals = max(0, 2 - exponent)
    if let deviation, deviation > 0, deviation * pow(10, Double(decimals)) < 0.5 { decimals += 1 }
    return [mean, deviation].compactMap(\.self).map { String(format: "%.\(decimals)f", $0) }.joined(separator: " ± ")
  }

  /// Counts the outcomes other than `completed`, as in `1 of 3 diverged`, or just `diverged` if all did.
  static func exceptions(among outcomes: [String]) -> [String] {
    Dictionary(grouping: outcomes.filter { $0 != Outcome.completed.rawValue }, by: \.self)
      .sorted { $0.key < $1.key }
      .map { outcome, same in same.count == outcomes.count ? outcome : "\(same.count) of \(outcomes.count) \(outcome)" }
  }

  /// Stands for the outcome of a run that completed, but lacks a finite value of the metric.
  static let noResult = "without result"
}
