import ByzModels
import ByzPythonBridge
import ByzReport
import ByzSchema
import Testing

@testable import ByzTopology

@Suite struct DescriptionDraftTests {
  private static let rest = "servers: {count: 5}\nworkers: {count: 3}"
  private static let fields = "loss: mse, tensors: {w: [2, 3], \"a b\": []}, statistics: {m: [4]}"

  /// A model with known tensors.
  private func described() throws -> PythonModel {
    try #require(
      Topology(yaml: "model: {python: my model.py, \(Self.fields)}\n\(Self.rest)", file: "/t/x.yaml").model.python)
  }

  @Test(arguments: [
    ("model: {python: my model.py}  # mine\n", "model: {python: my model.py, \(fields)}  # mine\n"),
    ("model: {'python': 'my model.py', }\r\n", "model: {'python': 'my model.py', \(fields), }\r\n"),
    (
      "# first\nmodel:\n  python: my model.py # mine\n",
      "# first\n"
        + "model:\n  python: my model.py # mine\n  "
        + "\(fields.replacing(", tensors", with: "\n  tensors").replacing(", stat", with: "\n  stat"))\n"
    ),
    ("\u{FEFF}model: {python: \"my model.py\"}\n", "\u{FEFF}model: {python: \"my model.py\", \(fields)}\n"),
  ])
  func isWrittenBehindTheProgram(model: String, expected: String) throws {
    let draft = try TopologyDraft(yaml: model + Self.rest, file: "/t/x.yaml")
    let text = try draft.inserting(described())
    #expect(text == expected + Self.rest)
    // A second insertion changes nothing.
    #expect(try TopologyDraft(yaml: text, file: "/t/x.yaml").inserting(described()) == text)
  }

  @Test func aModelMayOutgrowItsPrecision() throws {
    let small = try TopologyDraft(yaml: "model: {python: my model.py}\n" + Self.rest, file: "/t/x.yaml")
      .inserting(described())
    let large = try Topology(
      yaml: "model: {python: my model.py, tensors: {v: [2000]}}\n\(Self.rest)", file: "/t/x.yaml")
    let text = try TopologyDraft(yaml: small, file: "/t/x.yaml").inserting(large.model)
    #expect(try TopologyDraft(yaml: text, file: "/t/x.yaml").topology.training.precision == .int8)
  }

  @Test func unsupportedStylesAreRejected() throws {
    for model in [
      "model: {python: \"my\\x20model.py\"}\n", "model:\n  ? python\n  : my model.py\n",
      "model: {python: >-\n  my\n  model.py\n  }\n",
    ] {
      guard let draft = try? TopologyDraft(yaml: model + Self.rest, file: "/t/x.yaml") else { continue }
      let error = #expect(throws: TopologyError.self) { try draft.inserting(described()) }
      #expect(error?.description.contains("write only the program there, as model: {python: FILE.py}") == true)
    }
  }

  @Test func anotherProgramReplacesWhatIsThere() throws {
    for separator in [", ", "\n  "] {
      let model = separator == ", " ? "model: {python: my model.py}\n" : "model:\n  python: my model.py\n"
      let first = try TopologyDraft(yaml: model + Self.rest, file: "/t/x.yaml").inserting(described())
      let other = try #require(
        Topology(yaml: "model: {python: my model.py, loss: l1, tensors: {v: [7]}}\n\(Self.rest)", file: "/t/x.yaml")
          .model.python)
      let second = try TopologyDraft(yaml: first, file: "/t/x.yaml").inserting(other)
      #expect(second.contains(["loss: l1", "tensors: {v: [7]}", "statistics: {}"].joined(separator: separator)))
      // Adding and removing an optimizer.
      let moving = try #require(
        Topology(
          yaml: "model: {python: my model.py, optimizer: own, loss: l1, tensors: {v: [7]}}\n\(Self.rest)",
          file: "/t/x.yaml"
        ).model.python)
      let third = try TopologyDraft(yaml: second, file: "/t/x.yaml").inserting(moving)
      #expect(third.contains("optimizer: own\(separator)loss: l1"))
      #expect(try TopologyDraft(yaml: third, file: "/t/x.yaml").inserting(other) == second)
    }
  }

  /// Keys are made after the topology was proposed.
  @Test func keysMayComeLater() throws {
    let text = """
      model: {python: my model.py}
      servers: {nodes: [{id: server-0, address: "tcp://alpha:7000"}]}
      workers: {count: 3}
      """
    let draft = try TopologyDraft(yaml: text, file: "/t/x.yaml")
    #expect(try draft.inserting(described()).contains("my model.py, loss: mse"))
  }

  @Test func aReportWithoutADescription() throws {
    let topology = try Topology(yaml: "model: {python: my model.py}\n\(Self.rest)", file: "/t/x.yaml")
    let report = TopologyReport(topology, file: "/t/x.yaml").text
    #expect(
      report.hasSuffix(
        "digest: not known: the topology does not describe the program's model; byzsgd describe /t/x.yaml runs the "
          + "program and adds the description. Add --sandbox if others have written the program"))
    #expect(!report.contains("d = 0") && report.contains("\n  /t/my model.py (model.python): missing"))
  }
}
