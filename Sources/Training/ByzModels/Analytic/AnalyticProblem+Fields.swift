import ByzSchema

extension AnalyticProblem: WorkloadKind {
  /// The values of its fields. Each problem has either `noise` or `examples`.
  private struct Values {
    var isLogistic = false
    var dimension = 10
    var noise = 1.0
    var examples = 1_000
  }

  /// The maximum number of inputs in all examples of a logistic problem: 400 MB of floats.
  package static let maxInputs = 100_000_000

  private var values: Values {
    get {
      switch self {
      case .quadratic(let dimension, let noise): Values(dimension: dimension, noise: noise)
      case .logistic(let dimension, let examples): Values(isLogistic: true, dimension: dimension, examples: examples)
      }
    }
    set {
      self =
        newValue.isLogistic
        ? .logistic(dimension: newValue.dimension, examples: newValue.examples)
        : .quadratic(dimension: newValue.dimension, noise: newValue.noise)
    }
  }

  package static let dataFields: [FieldDeclaration<Self>] = []

  package static let fields: [FieldDeclaration<Self>] =
    [
      FieldDeclaration<Self>(
        "analytic", scope: .shared,
        "A synthetic problem for quick experiments. `quadratic` minimises half the squared distance to a random "
          + "point, and has no accuracy. `logistic` separates two classes, with 5 % wrong labels.",
        schema: .choice(of: ["quadratic", "logistic"]), yaml: { $0.values.isLogistic ? "logistic" : "quadratic" }),
      FieldDeclaration<Self>(
        "dimension", \.values.dimension, .integer(in: 1...NumberBounds.maxValue).withDefault(Values().dimension),
        scope: .shared, "The number of parameters of an analytic problem."
      ).inDigest { problem, _ in ["\(problem.dimension)"] },
    ]
    + [
      FieldDeclaration<Values>(
        "noise", \.noise, .number(in: .notNegative).withDefault(Values().noise), scope: .shared,
        "The noise of the problem `quadratic`: the standard deviation of each coordinate of one example's gradient.")
    ].within(\.values, unless: { $0.values.isLogistic })
    + [
      FieldDeclaration<Values>(
        "examples", \.examples, .integer(in: 1...1_000_000).withDefault(Values().examples), scope: .shared,
        "The number of training examples of the analytic problem `logistic`, for all workers together. The test "
          + "set has 1000 others.")
    ].within(\.values, unless: { !$0.values.isLogistic })

  /// All settings on one line.
  package var digestInput: [String] { [(["model"] + Self.fields.digestLines(of: self)).joined(separator: " ")] }

  package init?(namedIn model: Field) {
    guard let isLogistic = model["analytic"].choice(of: [("quadratic", false), ("logistic", true)]) else { return nil }
    self = .quadratic(dimension: 1, noise: 0)
    values = Values(isLogistic: isLogistic)
  }

  package func complete(model: Field, data: Field) {
    if values.isLogistic {
      model.refuse(["noise"], "not a field of logistic, which has dimension and examples")
    } else {
      model.refuse(["examples"], "not a field of quadratic, which has dimension and noise")
    }
  }

  package func check(_ model: Field, workers: Int) {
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
