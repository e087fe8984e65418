import ByzText

/// How a topology spells one kind of value: its JSON Schema, its writer and its reader. Forms of lists and mappings are
/// made of other forms.
package struct Form<Value>: Sendable {
  package var schema: JSONValue
  /// The value in YAML; nil omits the field.
  package var yaml: @Sendable (Value) -> String?
  /// Reads a field that has a value. Returns nil after it has reported an error.
  package let read: @Sendable (Field) -> Value?

  package init(
    _ schema: JSONValue, yaml: @escaping @Sendable (Value) -> String? = { "\($0)" },
    read: @escaping @Sendable (Field) -> Value?
  ) {
    self.schema = schema
    self.yaml = yaml
    self.read = read
  }

  /// The form of another type, which is spelled as this one. `convert` may report errors.
  package func converted<New>(
    by convert: @escaping @Sendable (Value, Field) -> New?, back: @escaping @Sendable (New) -> Value
  ) -> Form<New> {
    Form<New>(schema, yaml: { yaml(back($0)) }, read: { field in read(field).flatMap { convert($0, field) } })
  }

  /// This form with a further condition. `check` reports its errors.
  package func checked(by check: @escaping @Sendable (Value, Field) -> Void) -> Form {
    converted(
      by: { value, field in
        check(value, field)
        return value
      }, back: { $0 })
  }

  /// This form with a default in its schema.
  package func withDefault(_ value: Value) -> Form {
    Form(schema.adding(["default": yaml(value).map(JSONValue.init(yaml:))]), yaml: yaml, read: read)
  }

  /// This form for a field that is not written if it has `value`.
  package func omitting(_ value: Value) -> Form where Value: Equatable & Sendable {
    Form(schema, yaml: { $0 == value ? nil : yaml($0) }, read: read)
  }
}

extension Form {
  package static func integer(in range: ClosedRange<Int>) -> Form where Value == Int {
    Form(.integer(in: range)) { $0.integer(in: range) }
  }

  package static func number(in bounds: NumberBounds) -> Form where Value == Double {
    Form(.number(in: bounds)) { $0.number(in: bounds) }
  }

  /// A string that `read` checks or parses.
  package static func text(_ read: @escaping @Sendable (Field) -> Value?) -> Form {
    Form(.anyText, yaml: { "\($0)".yamlScalar }, read: read)
  }

  /// The name of a case.
  package static func choice() -> Form where Value: RawRepresentable<String> & CaseIterable & SendableMetatype {
    Form(.choice(of: Value.allCases.map(\.rawValue)), yaml: { $0.rawValue }, read: { $0.choice(of: Value.self) })
  }

  /// - Parameters:
  ///   - meaning: what to give for an item that is null.
  ///   - isBlock: whether each item gets a line. An empty list is then omitted.
  package static func list<Item>(of item: Form<Item>, _ meaning: String, isBlock: Bool = false) -> Form
  where Value == [Item] {
    Form(
      .items(item.schema),
      yaml: { values in
        let items = values.compactMap(item.yaml)
        guard isBlock else { return "[\(items.joined(separator: ", "))]" }
        return items.isEmpty ? nil : items.map { "- \($0)" }.yamlBlock
      },
      read: { $0.items()?.compactMap { $0.required(meaning).value == nil ? nil : item.read($0) } })
  }

  /// A mapping on one line, whose missing fields are as in `defaultValue`.
  package static func mapping(from defaultValue: Value, _ fields: [FieldDeclaration<Value>]) -> Form
  where Value: Sendable {
    Form(
      fields.schema(), yaml: { fields.yaml(of: $0).yamlMapping },
      read: { field in
        var value = defaultValue
        fields.read(field, into: &value)
        return value
      })
  }
}

extension Form<Bool> {
  package static var flag: Form { Form(["type": ["boolean", "null"]]) { $0.bool() } }
}

extension [String] {
  /// These entries, such as `steps: 5`, as a mapping on one line.
  package var yamlMapping: String { "{\(joined(separator: ", "))}" }

  /// These entries or items as what follows a key, each on an indented line.
  package var yamlBlock: String { map { "\n\($0)".replacing("\n", with: "\n  ") }.joined() }
}
