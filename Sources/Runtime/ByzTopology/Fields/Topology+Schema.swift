import ByzSchema

extension Topology {
  package static var schema: JSONValue {
    fields.schema(defaultValue: defaults).titled("A ByzSGD topology: the model, the data and the nodes.")
  }

  /// The fields of the root and of its sections, with their paths as in `--set`.
  package static let fieldPaths: [String] = (schema["properties"]?.members ?? []).flatMap { section in
    let fields = (section.value["properties"]?.members ?? []).map { "\(section.name).\($0.name)" }
    return fields.isEmpty ? [section.name] : fields
  }
}

extension JSONValue {
  /// This schema as a document of its own.
  package func titled(_ title: String) -> JSONValue {
    let head: JSONValue = ["$schema": "https://json-schema.org/draft/2020-12/schema", "title": .text(title)]
    return .object(head.members + members)
  }
}
