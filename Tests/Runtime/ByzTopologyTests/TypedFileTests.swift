import ByzSystem
import Testing

@testable import ByzTopology

/// Topologies as people type them, and as their editors save them.
@Suite struct TypedFileTests {
  @Test(arguments: [
    ("steps: 500", "steps: 5e2"), ("steps: 500", "steps: 500.0"), ("aggregation: mda", "aggregation: MDA"),
    ("dataset: mnist", "dataset: MNIST"), ("architecture: mlp", "architecture: MLP"), ("float32", "Float32"),
    ("worker-5: reversed", "Worker-5: Reversed"), ("\n", "\r\n"), ("name: mnist", "\u{FEFF}name: mnist"),
  ])
  func oneMeaningIsAccepted(clean: String, typed: String) throws {
    try #require(Examples.documented.contains(clean))
    let topology = try Examples.read(Examples.documented.replacing(clean, with: typed))
    #expect(topology.yaml == (try Examples.read(Examples.documented).yaml))
  }

  @Test func countsAndPaths() throws {
    let topology = try Examples.read(
      Examples.smallest, set: ["training.steps=12_000", "initial_model=~/m.safetensors"])
    #expect(topology.training.steps == 12_000)
    #expect(topology.initialModel == "\(homeDirectory)/m.safetensors")
  }

  @Test(arguments: [
    ("training:\n\tsteps: 2", "indented with a tab"), ("training:\n  steps:\u{A0}2\n  batch: 8", "(U+00A0)"),
    ("training: {learning_rate: 0,1}", "write a decimal point"), ("training:\n  learning_rate: 0,1", "decimal point"),
    ("training:\n  steps: 1.000", "nothing between thousands"), ("training: {steps: 2.5}", "must be an integer"),
    ("```", "Markdown"), ("training: {steps:10}", "space after the colon"),
    (#"initial_model: "C:\Users""#, "backslash"), ("name: “run”", "typographic quotes"),
    ("security: None", "may also mean the default"),
  ])
  func otherwiseTheCauseIsNamed(line: String, cause: String) {
    let problems = Examples.problems("\(Examples.analytic)\n\(line)\n")
    #expect(problems.count == 1 && problems[0].contains(cause), "\(problems)")
  }

  @Test(arguments: ["training: {learning_rate: -0.001}", "name: 'a\u{A0}b'\ntraining: {steps: 1}}"])
  func otherMistakesGetNoSuchAdvice(line: String) {
    let problems = Examples.problems("\(Examples.analytic)\n\(line)\n")
    #expect(problems.count == 1 && !problems[0].contains(/comma|invisible/), "\(problems)")
  }
}
