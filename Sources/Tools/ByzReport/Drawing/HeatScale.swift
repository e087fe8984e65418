import Foundation

/// The colours of all heat maps: none for the best result, and stronger for a worse one.
struct HeatScale {
  private let isAccuracy: Bool
  private let best: Double

  /// The share of the colour in the worst cells, in percent. Text stays readable on it.
  private static let maxShare = 60.0
  /// The colour is strongest from this loss of accuracy on, or from this multiple of the lowest loss.
  private static let maxDrop = 0.5
  private static let maxFactor = 100.0

  /// - Parameters:
  ///   - values: all results on the page.
  ///   - isAccuracy: whether they are accuracies. Otherwise, lower values are better.
  init(for values: [Double], isAccuracy: Bool) {
    self.isAccuracy = isAccuracy
    // Every other value would be infinitely many times a lowest one of 0.
    best = (isAccuracy ? values.max() : values.filter { $0 != 0 }.min()) ?? 0
  }

  /// - Parameter value: nil for a diverged model.
  func cell(_ content: Markup, for value: Double?) -> Markup {
    let harm = value.map(harm) ?? 1
    let share = Self.maxShare * (harm < 1 ? max(harm, 0) : 1)
    return "<td style=\"--share:\(Int(share.rounded()))%\">\(content)</td>"
  }

  private func harm(of value: Double) -> Double {
    if isAccuracy { return (best - value) / Self.maxDrop }
    // For positive numbers, this is the logarithm of value / best.
    return value <= best ? 0 : log1p((value - best) / abs(best)) / log(Self.maxFactor)
  }

  var explanation: String {
    let worst =
      isAccuracy ? "an accuracy \(Self.maxDrop) below the best one" : "\(Int(Self.maxFactor)) times the lowest value"
    return "The redder a cell, the worse its result. Full colour means \(worst) on this page, or worse, or a "
      + "diverged model."
  }
}
