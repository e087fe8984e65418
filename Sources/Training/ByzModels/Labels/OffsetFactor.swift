/// Decides whether a site's loss gets the offsets log(own share / reference), with the factor 1, or not, with 0.
///
/// Under label skew, a class looks alike at all sites, and the global model needs these offsets to predict a site's
/// classes. If features cause the skew, as when older patients are more often ill, it does not. The offsets would then
/// take the place of the age, and the model would learn only a part of its effect.
///
/// The derivative of the cross-entropy by a class's offset is the mean predicted probability minus the class's share of
/// the batches. So the right factor is the one at which predicted and drawn shares agree. That needs no targets, which
/// a script does not show. A site changes its factor if the drawn shares lie within a radius of those that the other
/// factor predicts. The unit of the radius is the distance between the two predictions. With 50 % drawn:
///
/// | predicted with 0 | with 1 | distance from the first | factor |
/// | --- | --- | --- | --- |
/// | 30 % | 50 % | 1 | stays 1: label skew |
/// | 48 % | 68 % | 0.1 | becomes 0: the features explain the shares |
/// | 80 % | 90 % | 3 | stays 1: the model is wrong with both, as under an attack |
/// | 49.8 % | 50.1 % | unknown, since sampling noise is larger | stays 1: the model hardly depends on the offsets |
struct OffsetFactor {
  /// 0 or 1. With a number between, a site would absorb any intercept that attackers have shifted.
  private(set) var value = 1
  /// What has been noted since the last decision: the number of examples, and sums over them by class.
  private var examples = 0.0
  private var classes: [Sums] = []

  private struct Sums {
    /// Of the class's drawn share.
    var drawn = 0.0
    /// By factor: of its probability.
    var predicted = [0.0, 0.0]
    /// Of the squared probability, as the mean of both factors.
    var squares = 0.0
  }

  /// By factor: the radius within which a site changes to it. Both exceed 1/2, since a model adapts to the factors with
  /// which it is trained, and so makes a wrong one look half right. Between them a site alternates, until the model has
  /// moved to one side.
  private static let radii = [0.8, 0.6]
  /// The number of standard errors by which the drawn shares must be inside of the radius.
  private static let margin = 2.0
  /// At this standard error, the evidence suffices to keep the factor. It is then dropped, since the model changes.
  private static let sufficientError = 0.06
  /// Fewer examples do not show how much predictions vary.
  private static let minExamples = 64.0

  /// Notes the global model's `logits`, by example and class, for batches that `adjustment` has drawn.
  ///
  /// Examples with another number of logits, or with one that is not finite, do not count.
  mutating func note(_ logits: [[Float]], of adjustment: LabelAdjustment) {
    let count = adjustment.offsets.count
    if classes.count != count {
      examples = 0
      classes = Array(repeating: Sums(), count: count)
    }
    for example in logits where example.count == count && example.allSatisfy(\.isFinite) {
      examples += 1
      for (label, share) in adjustment.drawnShares.enumerated() { classes[label].drawn += share }
      for factor in 0...1 {
        var shifted = zip(example, adjustment.offsets(withFactor: factor)).map(+)
        let softmax = shifted.withUnsafeMutableBufferPointer { Softmax($0) }
        for (label, probability) in shifted.map(softmax.probability).enumerated() {
          classes[label].predicted[factor] += probability
          classes[label].squares += square(probability) / 2
        }
      }
    }
    if examples >= Self.minExamples { decide() }
  }

  private mutating func decide() {
    let other = 1 - value
    let unit = length { square($0.predicted[1] - $0.predicted[0]) }
    let distance = length { square($0.drawn - $0.predicted[other]) } / unit
    let error = length(variance) / unit
    let isChanging = distance + Self.margin * error < Self.radii[other]
    if isChanging { value = other }
    if isChanging || error < Self.sufficientError { classes = [] }
  }

  /// The length of a vector with these squared elements. As in the chi-squared test, each is divided by the frequency
  /// of its class, so that rare classes count, too.
  private func length(_ squaredElement: (Sums) -> Double) -> Double {
    let terms = classes.map { squaredElement($0) / max($0.drawn, $0.predicted[0], $0.predicted[1], 1) }
    return terms.reduce(0, +).squareRoot()
  }

  /// The sampling variance of a class's `predicted`, as the mean of both factors.
  private func variance(of sums: Sums) -> Double {
    max(0, sums.squares - (square(sums.predicted[0]) + square(sums.predicted[1])) / 2 / examples)
  }

  private func square(_ number: Double) -> Double { number * number }
}
