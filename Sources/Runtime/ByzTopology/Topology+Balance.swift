import ByzModels
import ByzProtocol
import ByzPythonBridge

/// The settings that make the updates of different sites alike.
extension Topology {
  private static let nonIIDDataGuide = "Documentation/non-iid-data.md"

  /// The field of `training` that makes workers draw their examples by class.
  var balanceKey: String { training.publicExamples == nil ? "balance" : "public_examples" }

  /// Why this run cannot have that field, as a sentence; nil if it can.
  var balanceProblem: String? { (training.balance == .none ? nil : balanceObstacle) ?? publicExamplesObstacle }

  /// The value of an omitted `training.balance`. Workers reveal their class shares only if some may be Byzantine.
  var defaultBalance: Balance {
    if withheld.contains(.classShares) { return training.publicExamples == nil ? .none : .classes }
    if training.publicExamples != nil { return .adjusted }
    let isUseful = quorums.workers.byzantine > 0 && !rule.isWeighted && !(model is SwiftModel && !model.isDescribed)
    return isUseful && with { $0.training.balance = .adjusted }.balanceObstacle == nil ? .adjusted : .none
  }

  /// What `training.examples_per_round` costs a site, as a sentence; nil if that repeats nothing.
  package var equalWorkCaveat: String? {
    guard let examples = training.examplesPerRound, examples > 1 else { return nil }
    return "training.examples_per_round lets a site with at most \(examples / 2) examples train 2 to "
      + "\(TrainingParameters.maxTrainCalls) times in a round; if the app adds noise for privacy, each time spends "
      + "its budget again"
  }

  /// `training.balance`, with the condition on which it has an effect.
  package var balanceText: String {
    training.balance.rawValue + (training.balance == .adjusted && drawsOwnBatches ? " if the program calls adjust" : "")
  }

  /// For an app, that is known before it has described itself.
  private var drawsOwnBatches: Bool { model.hasOwnRounds || model.loop.drawsOwnBatches }

  private var balanceObstacle: String? {
    if model is AnalyticProblem { return "needs examples with classes, and model.analytic has none; leave it out" }
    if model is SwiftModel, training.publicExamples != nil { return "a Swift model has none; leave it out" }
    if model is SwiftModel, model.isDescribed, model.names.classes.isEmpty {
      return "needs a Swift model that conforms to TrainableClassifier; leave it out"
    }
    if training.privacy != nil {
      return "cannot be combined with training.privacy: examples of rare classes would be drawn more often than "
        + "epsilon assumes; leave out one of the two"
    }
    let isLeftToScript = training.balance == .adjusted && training.publicExamples == nil
    guard drawsOwnBatches, !isLeftToScript else { return nil }
    return
      "\(model.hasOwnRounds ? "a Flower app" : "a script with byzsgd.join") draws its own batches; leave it out, "
      + "and let "
      + (training.publicExamples == nil ? "it " : "it add them to its data and ")
      + "adjust its labels, as \(Self.nonIIDDataGuide) shows"
  }

  private var publicExamplesObstacle: String? {
    guard let examples = training.publicExamples else { return nil }
    if training.balance == .none { return "would hardly ever be drawn with 'balance: none'; leave that out" }
    let classes = (model as? NeuralNetwork)?.classes
    switch examples {
    case .file:
      return classes == nil ? nil : "a built-in network draws them from its training set; give a number, such as 100"
    case .drawn where model.partition.kind == .own:
      return "a number needs one training set for all workers, and with data.partition: own each has another; name a "
        + "file that public= of byzsgd.train reads, as \(Self.nonIIDDataGuide) shows"
    case .drawn(let count):
      guard let classes, count < classes else { return nil }
      return "must be at least \(classes), one for each class, not \(count)"
    }
  }
}
