import ByzProtocol
import ByzPython
import ByzWorkload

extension Topology {
  /// Why this run cannot have the `training.balance` that it names, as a sentence; nil if it can.
  var balanceProblem: String? { training.balance == .classes ? balanceObstacle : nil }

  /// How to balance the classes of this run, as a sentence; nil if they are balanced, or cannot be.
  package var balanceAdvice: String? {
    guard training.balance == .none, training.privacy == nil, !(model is AnalyticProblem) else { return nil }
    let field = "'training.balance: classes'" + (model.python == nil ? "" : " with byzsgd.train")
    let remedy = model.loop.drawsOwnBatches ? "a WeightedRandomSampler in the script" : field
    return "\(remedy) makes their momentums more alike, but changes what the model's probabilities mean; see "
      + Self.balanceGuide
  }

  private static let balanceGuide = "Documentation/guides/unequal-data.md"

  private var balanceObstacle: String? {
    if model is AnalyticProblem { return "needs examples with classes, and model.analytic has none; leave it out" }
    if training.privacy != nil {
      return "cannot be combined with training.privacy: examples of rare classes would be drawn more often than "
        + "epsilon assumes; leave out one of the two"
    }
    guard model.loop.drawsOwnBatches else { return nil }
    return "a script with byzsgd.join draws its own batches; leave it out, and give the script's DataLoader a "
      + "WeightedRandomSampler, as \(Self.balanceGuide) shows"
  }
}
