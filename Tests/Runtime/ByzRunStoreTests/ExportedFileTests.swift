import ByzModels
import ByzNumerics
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

/// Tests/Integration/integrations/test_model_files.py compares this reader with others, and runs programs.
@Suite struct ExportedFileTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["model.safetensors"] }
  private let parameters = Vector([1, 2, 3])

  private func topology(_ assignments: String...) throws -> Topology {
    try Topology(
      yaml: """
        model: {python: m.py, tensors: {a: [1], b: [1]}, statistics: {"frozen:c": [1]}, columns: [[x, z]], \
        classes: [ill, "well\\e[2J"]}
        servers: {count: 1}
        workers: {count: 1}
        """, file: "test.yaml", overriding: assignments)
  }

  private func refusal(_ body: () throws -> Any) -> String {
    #expect(throws: Safetensors.Malformed.self) { try body() }?.reason ?? ""
  }

  @Test func aFileSaysWhatItHasAndLacks() throws {
    try ExportedFile.write(parameters, of: topology(), to: path)
    let lines = try ExportedFile(path: path).text().split(separator: "\n")
    try #require(lines.count == 4)
    #expect(lines[0] == "columns: 'x', 'z'")
    #expect(lines[1] == "classes: 'ill', 'well\u{FFFD}[2J'")
    #expect(lines[2].hasPrefix("the file lacks the frozen tensors 'c',"))
    #expect(try lines[3] == "model hash: \(topology("name=elsewhere").hash(ofModel: parameters))")
  }

  @Test(arguments: [
    "seed=2", "model.tensors={b: [1], a: [1]}", "model.tensors.a=[1, 1]", "model.columns=[[z, x]]",
    "model.columns=[[x], [z]]", "model.classes=[ill, well]", "model.statistics={'local:c': [1]}",
  ])
  func theHashCovers(change: String) throws {
    #expect(try topology(change).hash(ofModel: parameters) != topology().hash(ofModel: parameters))
  }

  @Test(arguments: [[1, 0, 3], [1, 2, 0]] as [[Float]]) func theHashCoversNumbersAndSamples(other: [Float]) throws {
    #expect(try topology().hash(ofModel: Vector(other)) != topology().hash(ofModel: parameters))
  }

  @Test func aFileWithoutAVersionIsRefused() throws {
    try Safetensors.write(
      [.init(vector: parameters, tensors: topology().model.tensors)], metadata: ["seed": "1"], to: path)
    #expect(refusal { try ExportedFile(path: path) }.hasPrefix("it has no export_version"))
  }

  @Test(arguments: [
    ("model.columns=[[z, x]]", "its columns are 'x', 'z'"), ("model.classes=[well, ill]", "its classes are 'ill'"),
    ("model.tensors.c=[1]", "it lacks 'c'; write it again"),
    ("model.tensors={a: [1]}", "it has a tensor 'b', which the model lacks"),
  ])
  func anotherModelIsRefused(change: String, reason: String) throws {
    try ExportedFile.write(parameters, of: topology(), to: path)
    #expect(refusal { try ExportedFile(path: path).checkFit(to: topology(change).model) }.hasPrefix(reason))
  }
}
