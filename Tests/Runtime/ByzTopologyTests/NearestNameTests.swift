import ByzProtocol
import ByzSchema
import ByzText
import Testing

@testable import ByzTopology

@Suite struct NearestNameTests {
  static let known = TrainingParameters.fields.map(\.key) + ["aggregation"]

  @Test(arguments: [
    ("momentom", "momentum"), ("lerning_rate", "learning_rate"), ("learningRate", "learning_rate"),
    ("LEARNING_RATE", "learning_rate"), ("btach", "batch"), ("step", "steps"), ("gather_evrey", "gather_every"),
    ("agregation", "aggregation"), ("evaluate-every", "evaluate_every"),
  ])
  func suggestion(key: String, expected: String) {
    #expect(NearestName.nearest(to: key, among: Self.known) == expected)
  }

  @Test(arguments: ["optimizer", "", "x", String(repeating: "steps", count: 100)])
  func nothingNear(key: String) {
    #expect(NearestName.nearest(to: key, among: Self.known) == nil)
  }

  @Test(arguments: [
    ("", "", 0), ("", "abc", 3), ("abc", "", 3), ("abc", "abc", 0), ("abc", "acb", 1), ("kitten", "sitting", 3),
    ("ca", "abc", 3),
  ])
  func distance(left: String, right: String, expected: Int) {
    #expect(NearestName.distance(Array(left), Array(right)) == expected)
  }

  @Test(arguments: [
    ("steps=10", "'training.steps'"), ("stesp=10", "'training.steps'"), ("training.seed=1", "'seed'"),
    ("byzantine=1", "'servers.byzantine' or 'workers.byzantine'"), ("training.aggregation=medain", "'median'"),
    ("training.aggregation=mean", "'average'"), ("faults.worker-0=revesed", "'reversed'"),
  ]) func errorsSayWhatWasMeant(assignment: String, meant: String) {
    #expect(Examples.problems(Examples.documented, set: [assignment]).joined().hasSuffix("did you mean \(meant)?"))
  }
}
