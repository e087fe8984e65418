/// Lets a worker train as if its classes had the shares r of a reference, partly by drawing and partly by the loss.
///
/// A class with n examples is drawn in proportion to n^(1/4) r^(3/4), and the cross-entropy adds log(drawn share / r)
/// to its logit. The model then predicts for r, whatever the worker's own shares are. With the exponent 1/2 in place of
/// 1/4, sites differ so much again that `lock-out` does more harm. With 0, few examples would be drawn too often.
///
/// Source: Menon et al., "Long-tail learning via logit adjustment" (ICLR 2021, arXiv 2007.07314).
package struct LabelAdjustment: Hashable, Sendable {
  /// By class: how many times as often as without adjustment each of its examples is drawn.
  package let weights: [Double]
  /// By class: what the loss adds to its logit.
  package let offsets: [Float]
  /// By class: the part of its offset that only makes up for its weight. The rest is log(own share / r).
  private let samplingOffsets: [Float]
  /// By class: its expected share of a batch.
  let drawnShares: [Double]

  /// The largest weight. The few examples of a class may be wrongly labelled, unless they are public.
  private static let maxWeight = 8.0
  /// At most this part of a class's share in the reference is taken for stray labels.
  private static let maxStrayShare = 0.05
  /// The number of examples that a class without any counts as having.
  private static let minCount = 0.25
  /// The share that a class counts as having if the reference has less.
  private static let minShare = 1e-6
  /// No offset is below this many times the logarithm of the part of the reference that the worker's batches lack. A
  /// site with few classes would otherwise hardly learn to tell them from the others.
  private static let lackingExponent = 5.0
  /// The smallest G at which a site adjusts. Small sites with mild skew differ more by their few examples than by their
  /// classes. And if their features cause the skew, as at four real hospitals, adjusting makes them less alike.
  private static let minG = 300.0
  /// The number of times that the weights are scaled to a mean of 1 and limited.
  private static let rounds = 30

  /// Nil if there is an `obstacle`. So IID data are drawn as without adjustment.
  ///
  /// - Parameter reference: a share for each of the classes in `counts`.
  init?(_ counts: ClassCounts, to reference: [Double]) {
    guard Self.obstacle(for: counts, reference: reference) == nil else { return nil }
    let reference = reference.map { max($0, Self.minShare) }
    let examples = zip(counts.own, counts.public).map { Double($0 + $1) }
    let total = examples.reduce(0, +)
    let counted = examples.map { max($0, Self.minCount) }
    var weights = zip(reference, counted).map { share, count in
      let root = (share / count).squareRoot()
      return root * root.squareRoot()
    }
    let limits = Self.maxWeights(for: counts, reference: reference)
    for _ in 0..<Self.rounds {
      let scale = total / zip(examples, weights).reduce(0) { $0 + $1.0 * $1.1 }
      weights = zip(weights, limits).map { min(scale * $0, $1) }
    }
    self.weights = weights
    samplingOffsets = weights.map { Float(ElementaryFunctions.log($0)) }
    drawnShares = zip(examples, weights).map { $0 * $1 / total }
    let drawn = zip(counted, weights).map { $0 * $1 / total }
    let lacking = zip(reference, drawn).reduce(0) { $0 + max(0, $1.0 - $1.1) }
    let minOffset = Self.lackingExponent * ElementaryFunctions.log(max(lacking, Self.minShare))
    offsets = zip(drawn, reference).map { Float(max(minOffset, ElementaryFunctions.log($0 / $1))) }
  }

  /// The offsets for a value of `OffsetFactor`.
  func offsets(withFactor factor: Int) -> [Float] { factor == 1 ? offsets : samplingOffsets }

  /// The largest weight of each class, which falls to 1 if its examples may all be stray labels.
  ///
  /// Random labels give each class about as many examples. So the site's smallest class shows how many these can be,
  /// and twice that allows for chance. Drawing such examples more often would teach the model mostly wrong labels.
  private static func maxWeights(for counts: ClassCounts, reference: [Double]) -> [Double] {
    let total = Double(counts.own.reduce(0, +))
    let smallest = Double(counts.own.min() ?? 0)
    return reference.indices.map { label in
      if counts.public[label] > 0 { return .infinity }
      let stray = min(2 * smallest, maxStrayShare * total * reference[label])
      return max(1, maxWeight * (1 - stray / max(Double(counts.own[label]), minCount)))
    }
  }

  /// Why a worker's examples differ too little from the reference; nil if they do not, or if there are public ones.
  ///
  /// The G-test: for a random sample of C classes, G has about the mean C - 1 and the variance 2 (C - 1). The limit is
  /// five standard deviations above that mean, and at least `minG`.
  static func obstacle(for counts: ClassCounts, reference: [Double]) -> LabelStatus? {
    if counts.public.contains(where: { $0 > 0 }) { return nil }
    let examples = counts.own.map(Double.init)
    let total = examples.reduce(0, +)
    let terms = zip(examples, reference).filter { $0.0 > 0 }.map { count, share in
      count * ElementaryFunctions.log(count / (total * max(share, minShare)))
    }
    let g = 2 * terms.reduce(0, +)
    let mean = Double(examples.count - 1)
    guard g > mean + 5 * (2 * mean).squareRoot() else { return .alike }
    return g > minG ? nil : .small
  }
}
