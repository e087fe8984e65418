import ByzProtocol
import ByzSchema
import Foundation
import Testing

@testable import ByzGrid
@testable import ByzTopology

@Suite struct DeclarationTests {
  struct Declared: CustomTestStringConvertible {
    let path: String
    let isShared: Bool
    let schema: JSONValue

    var testDescription: String { path }
  }

  /// Every field that is declared, with its part of the schema.
  static let all =
    declared(TrainingParameters.fields, in: "training", TrainingParameters())
    + declared(ProtocolSettings.fields, in: "quorum", ProtocolSettings())
    + declared(ProtocolSettings.checkpointFields, in: "checkpoint", ProtocolSettings())

  private static func declared<Owner>(_ fields: [FieldDeclaration<Owner>], in section: String, _ defaults: Owner)
    -> [Declared]
  {
    zip(fields, fields.schema(defaultValue: defaults)["properties"]?.members ?? []).map {
      Declared(path: "\(section).\($0.key)", isShared: $0.isShared, schema: $1.value)
    }
  }

  /// A value that a field can have besides its default.
  private func otherValue(_ schema: JSONValue) throws -> String {
    if case .list(let parts)? = schema["anyOf"] { return try otherValue(parts[0]) }
    // The defaults of `balance` and `precision` depend on other fields, so the schema does not have them.
    let defaults = [schema["default"], .text("adjusted"), .text("float32")]
    if case .list(let choices)? = schema["enum"],
      case .text(let name)? = choices.first(where: { !defaults.contains($0) })
    {
      return name
    }
    if case .object(let members)? = schema["properties"] {
      return "{\(members[0].name): \(try otherValue(members[0].value))}"
    }
    if case .integer(let defaultValue)? = schema["default"] {
      return "\(defaultValue > 1 ? defaultValue - 1 : defaultValue + 1)"
    }
    try #require(schema["minimum"] != nil || schema["exclusiveMinimum"] != nil, "\(schema)")
    return "\(schema["type"] ?? .null)".contains("integer") ? "30" : "0.375"
  }

  /// Only fields that all nodes must agree on change the digest. Privacy needs a program: see `PrivacyTests`.
  @Test(arguments: all.filter { $0.path != "training.privacy" })
  func theDigestHasWhatAllMustAgreeOn(field: Declared) throws {
    let app = field.path == "training.examples_per_round" ? ["model={flower: app}", "data=null"] : []
    let rate = field.path == "training.server_learning_rate" ? ["training.learning_rate=null"] : []
    let common = (field.path == "training.precision" ? [] : ["protocol=synchronous"]) + app + rate
    let assignment = "\(field.path)=\(try otherValue(field.schema))"
    let previous = try Examples.read(Examples.documented, set: common)
    let other = try Examples.read(Examples.documented, set: common + [assignment])
    #expect(previous != other, "\(assignment) changes nothing")
    #expect((previous.digest != other.digest) == field.isShared, "\(assignment)")
    #expect(try Examples.read(other.yaml) == other)
  }

  @Test(arguments: [Topology.schema, Grid.schema]) func schemasAreJSON(schema: JSONValue) throws {
    let object = try JSONSerialization.jsonObject(with: Data(schema.description.utf8)) as? [String: Any]
    #expect(object?["$schema"] as? String == "https://json-schema.org/draft/2020-12/schema")
  }

  @Test func textsAreEscaped() throws {
    let text = "a \"b\" \\ \n \u{1}\u{1F} é 🦉"
    let value = JSONValue.object([.init(name: text, value: [1, .number(2.5), true, .null, [:], []])])
    let object = try JSONSerialization.jsonObject(with: Data(value.description.utf8)) as? [String: [Any]]
    #expect(object?[text]?.count == 6)
  }
}
