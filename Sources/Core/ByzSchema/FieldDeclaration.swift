/// Whether all nodes of a run must have the same value of a field.
package enum DigestScope: Sendable {
  /// Each node may have its own value.
  case local
  /// The value is part of the topology's digest, which nodes compare when they connect.
  case shared

  /// The last sentence in the description of a field on which nodes must agree.
  package static let sentence = " All nodes must agree on it."
}

/// Declares a field of a topology whose value is stored in an `Owner`. Parsing, YAML output, the digest, the reference
/// documentation and the JSON Schema are all derived from this declaration.
package struct FieldDeclaration<Owner>: Sendable {
  package let key: String
  /// The description for users, in Markdown.
  package let meaning: String
  package var isShared: Bool { scope == .shared }
  fileprivate let scope: DigestScope
  fileprivate let schema: JSONValue
  fileprivate let hasFixedDefault: Bool
  fileprivate let read: @Sendable (Field, inout Owner) -> Void
  /// The value in YAML; nil omits the field.
  fileprivate let yaml: @Sendable (Owner) -> String?
  /// The value in the digest's text; nil if another field covers it.
  fileprivate let digest: @Sendable (Owner) -> String?

  /// A field with its own reader.
  ///
  /// - Parameters:
  ///   - schema: the accepted values, as a part of a JSON Schema.
  ///   - hasFixedDefault: false if the default depends on other fields, and `meaning` states it.
  ///   - yaml: writes the value; nil omits the field.
  ///   - digest: writes the value for the digest, if not as in YAML; nil if another field covers it.
  ///   - read: sets the property from the field, or reports errors.
  package init(
    _ key: String, scope: DigestScope = .local, _ meaning: String, schema: JSONValue,
    hasFixedDefault: Bool = true,
    yaml: @escaping @Sendable (Owner) -> String?, digest: (@Sendable (Owner) -> String?)? = nil,
    read: @escaping @Sendable (Field, inout Owner) -> Void
  ) {
    self.key = key
    self.meaning = meaning
    self.scope = scope
    self.schema = schema
    self.hasFixedDefault = hasFixedDefault
    self.read = read
    self.yaml = yaml
    self.digest = digest ?? yaml
  }
}

extension FieldDeclaration {
  package static func integer(
    _ key: String, _ path: WritableKeyPath<Owner, Int> & Sendable, in range: ClosedRange<Int>,
    scope: DigestScope = .local, hasFixedDefault: Bool = true, _ meaning: String
  ) -> FieldDeclaration {
    FieldDeclaration(
      key, scope: scope, meaning, schema: .integer(in: range), hasFixedDefault: hasFixedDefault,
      yaml: { "\($0[keyPath: path])" },
      read: { field, owner in owner[keyPath: path] = field.integer(in: range, defaultValue: owner[keyPath: path]) })
  }

  package static func number(
    _ key: String, _ path: WritableKeyPath<Owner, Double> & Sendable, in bounds: NumberBounds,
    scope: DigestScope = .local, hasFixedDefault: Bool = true, _ meaning: String
  ) -> FieldDeclaration {
    FieldDeclaration(
      key, scope: scope, meaning, schema: .number(in: bounds), hasFixedDefault: hasFixedDefault,
      yaml: { "\($0[keyPath: path])" },
      read: { field, owner in owner[keyPath: path] = field.number(in: bounds, defaultValue: owner[keyPath: path]) })
  }

  package static func number(
    _ key: String, _ path: WritableKeyPath<Owner, Double?> & Sendable, in bounds: NumberBounds,
    scope: DigestScope = .local, _ meaning: String
  ) -> FieldDeclaration {
    FieldDeclaration(
      key, scope: scope, meaning, schema: .number(in: bounds),
      yaml: { $0[keyPath: path].map { "\($0)" } ?? "null" }, digest: { $0[keyPath: path].map { "\($0)" } ?? "none" },
      read: { field, owner in
        if field.value != nil { owner[keyPath: path] = field.number(in: bounds, defaultValue: 1) }
      })
  }

  /// A field whose value is one of `names`.
  ///
  /// - Parameters:
  ///   - name: returns the current name; nil omits the field.
  ///   - take: sets the property from a name.
  package static func choice(
    _ key: String, of names: [String], scope: DigestScope = .local, hasFixedDefault: Bool = true, _ meaning: String,
    name: @escaping @Sendable (Owner) -> String?, take: @escaping @Sendable (String, inout Owner) -> Void
  ) -> FieldDeclaration {
    FieldDeclaration(
      key, scope: scope, meaning, schema: .choice(of: names), hasFixedDefault: hasFixedDefault, yaml: name,
      read: { field, owner in
        if let name = field.choice(of: names.map { ($0, $0) }) { take(name, &owner) }
      })
  }
}

extension Array {
  /// Reads these fields of a section into `owner`, in order; missing fields leave it unchanged.
  package func read<Owner>(_ section: Section<String>, into owner: inout Owner)
  where Element == FieldDeclaration<Owner> {
    for declaration in self { declaration.read(section[declaration.key], &owner) }
  }

  package func yaml<Owner>(of owner: Owner) -> [String] where Element == FieldDeclaration<Owner> {
    compactMap { declaration in declaration.yaml(owner).map { "\(declaration.key): \($0)" } }
  }

  /// The keys of the fields in which `owner` differs from `defaultValue`.
  package func changes<Owner>(in owner: Owner, from defaultValue: Owner) -> [String]
  where Element == FieldDeclaration<Owner> {
    filter { $0.yaml(owner) != $0.yaml(defaultValue) }.map(\.key)
  }

  /// The fields that all nodes must agree on, a line each, such as `gather every 10`.
  package func digestLines<Owner>(of owner: Owner) -> [String]
  where Element == FieldDeclaration<Owner> {
    filter(\.isShared).compactMap { declaration in
      let value = declaration.digest(owner)
      return value.map { "\(declaration.key.replacing("_", with: " ")) \($0)" }
    }
  }

  /// The fields' part of the JSON Schema, with descriptions, and defaults from `defaultValue`.
  package func schema<Owner>(defaultValue: Owner) -> [JSONValue.Member] where Element == FieldDeclaration<Owner> {
    map { declaration in
      let meaning = declaration.meaning + (declaration.isShared ? DigestScope.sentence : "")
      let value = declaration.hasFixedDefault ? declaration.yaml(defaultValue).map(JSONValue.init(yaml:)) : nil
      return JSONValue.Member(name: declaration.key, value: declaration.schema.described(meaning, defaultValue: value))
    }
  }
}

extension JSONValue {
  /// Parses a number or null in YAML's flow style; any other value is a string.
  init(yaml: String) {
    self = yaml == "null" ? .null : Int(yaml).map { .integer($0) } ?? Double(yaml).map { .number($0) } ?? .text(yaml)
  }
}
