import ByzSchema

extension AnalyticProblem: WorkloadKind {
  private static let defaultValue = (dimension: 10, noise: 1.0, examples: 1_000)

  /// The maximum number of inputs in all examples of a logistic problem: 400 MB of floats.
  package static let maxInputs = 100_000_000

  package static let keys = ["analytic", "dimension", "noise", "examples"]
  package static let hasData = false

  package static let schema: JSONValue = [
    "analytic": .choice(of: ["quadratic", "logistic"]).described(
      "A synthetic problem for quick experiments. `quadratic` minimises half the squared distance to a random "
        + "point, and has no accuracy. `logistic` separates two classes, with 5 % wrong labels."
        + DigestScope.sentence),
    "dimension": .integer(in: 1...NumberBounds.maxValue).described(
      "The number of parameters of an analytic problem." + DigestScope.sentence,
      defaultValue: .integer(defaultValue.dimension)),
    "noise": .number(in: .notNegative).described(
      "The noise of the problem `quadratic`: the standard deviation of each coordinate of one example's "
        + "gradient." + DigestScope.sentence, defaultValue: .number(defaultValue.noise)),
    "examples": .integer(in: 1...1_000_000).described(
      "The number of training examples of the analytic problem `logistic`, for all workers together. The test "
        + "set has 1000 others."
        + DigestScope.sentence,
      defaultValue: .integer(defaultValue.examples)),
  ]

  package static func read(_ model: Section<String>, data: Field, directory: String) -> AnalyticProblem? {
    let dimension = model["dimension"].integer(in: 1...NumberBounds.maxValue, defaultValue: defaultValue.dimension)
    switch model["analytic"].choice(of: ["quadratic", "logistic"].map { ($0, $0) }) {
    case "quadratic"?:
      if model["examples"].value != nil {
        model["examples"].report("not a field of quadratic, which has dimension and noise")
      }
      return .quadratic(
        dimension: dimension, noise: model["noise"].number(in: .notNegative, defaultValue: defaultValue.noise))
    case "logistic"?:
      if model["noise"].value != nil {
        model["noise"].report("not a field of logistic, which has dimension and examples")
      }
      return .logistic(
        dimension: dimension,
        examples: model["examples"].integer(in: 1...1_000_000, defaultValue: defaultValue.examples))
    default: return nil
    }
  }

  package func check(_ model: Section<String>, workers: Int) {
    guard case .logistic(let dimension, let examples) = self else { return }
    if examples < workers {
      model["examples"].report("must be at least \(workers), one for each worker")
    }
    let count = max(examples, Self.testExamples)
    if dimension > Self.maxInputs / count {
      model["dimension"].report(
        "\(count) examples with \(dimension) inputs each exceed the maximum of \(Self.maxInputs) inputs")
    }
  }
}
