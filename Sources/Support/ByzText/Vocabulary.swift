/// A category of names that users type, such as commands or rules. It gives advice when a name does not exist.
package enum Vocabulary: String {
  case command, field, rule, fault, attack, partition
  case preAggregation = "pre-aggregation"

  /// Maps the names that other tools use to ours.
  private var synonyms: [String: String] {
    switch self {
    case .command:
      ["run": "launch", "start": "launch", "train": "launch", "kill": "inject", "pause": "inject", "ps": "status"]
    case .rule: ["mean": "average"]
    case .field:
      [
        "lr": "learning_rate", "batch_size": "batch", "rounds": "steps", "num_rounds": "steps", "max_steps": "steps",
        "rule": "aggregation",
      ]
    case .fault, .attack:
      [
        "alie": "little-is-enough", "ipm": "fall-of-empires", "gaussian": "random", "noise": "random",
        "badnets": "backdoor", "kill": "crash", "reboot": "restart", "cut": "partition", "delay": "slow",
        "straggler": "slow",
      ]
    default: [:]
    }
  }

  private static let samplingFields = [
    "sample", "sampling", "fraction", "fraction_fit", "fraction_train", "clients_per_round", "per_round",
    "participation",
  ]

  /// What to do instead of setting a field that other tools have, and for which there is no synonym.
  private static func replacement(ofField path: String) -> String? {
    switch path {
    case "epochs", "training.epochs", "training.num_epochs", "training.max_epochs", "training.num_train_epochs":
      "a run counts steps: set training.steps to epochs x examples of one worker / (batch x local_steps). For a script "
        + "with its own loop, \(executableName) describe prints the steps"
    case "training.local_epochs":
      "a run counts steps: set training.local_steps to local epochs x examples of one worker / batch"
    case "training.optimizer", "training.scheduler":
      "a Python program chooses this itself: pass optimizer= and scheduler= to byzsgd.train"
    case _ where samplingFields.contains { path.split(separator: ".").last == $0[...] }:
      "ByzSGD has no client sampling, since attackers could be the majority of a sample; all workers take part in "
        + "each step"
    default: nil
    }
  }

  /// What to do instead of `name`, or else a question about the nearest of `known`; nil if there is neither.
  package func advice(about name: String, at path: String? = nil, among known: [String]) -> String? {
    path.flatMap(Self.replacement)
      ?? NearestName.nearest(to: synonyms[name.lowercased()] ?? name, among: known).map { "did you mean '\($0)'?" }
  }

  /// The error message for an unknown name, such as `there is no rule 'medain'; did you mean 'median'?`.
  ///
  /// - Parameter fallback: what to say if there is no advice; by default a list of `known`.
  package func problem(withUnknown name: String, among known: [String], otherwise fallback: String? = nil) -> String {
    let advice = advice(about: name, among: known) ?? fallback ?? "there are: \(known.joined(separator: ", "))"
    return "there is no \(rawValue) '\(name)'; \(advice)"
  }
}
