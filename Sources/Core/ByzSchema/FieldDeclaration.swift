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
  package let isShared: Bool
  /// The field's part of the JSON Schema, with the default that an owner has.
  fileprivate var schema: @Sendable (Owner?) -> JSONValue
  /// What to give; nil if the field may be missing.
  fileprivate var requirement: String?
  /// Gets the mapping that has the field.
  fileprivate var read: @Sendable (Field, inout Owner) -> Void
  fileprivate let yaml: @Sendable (Owner) -> String?
  fileprivate var digestLines: @Sendable (Owner) -> [String]
  fileprivate var digestRank = 0
}

extension FieldDeclaration {
  /// A field with its own writer and reader.
  ///
  /// - Parameters:
  ///   - meaning: the description for users, in Markdown.
  ///   - schema: the accepted values, as a part of a JSON Schema.
  ///   - hasFixedDefault: false if the default depends on other fields, and `meaning` states it.
  ///   - yaml: writes the value; nil omits the field.
  ///   - digest: writes the value for the digest, if not as in YAML; nil if another field covers it.
  ///   - read: sets the property from the field, which may be missing, or reports errors. Without it, the reader of
  ///     another field must do so.
  package init(
    _ key: String, scope: DigestScope = .local, _ meaning: String, schema: JSONValue, hasFixedDefault: Bool = true,
    yaml: @escaping @Sendable (Owner) -> String?, digest: (@Sendable (Owner) -> String?)? = nil,
    read: @escaping @Sendable (Field, inout Owner) -> Void = { _, _ in }
  ) {
    let meaning = meaning + (scope == .shared ? DigestScope.sentence : "")
    self.init(
      key: key, isShared: scope == .shared,
      schema: { owner in
        let value = hasFixedDefault ? owner.flatMap(yaml).map(JSONValue.init(yaml:)) : nil
        return meaning.isEmpty ? schema : schema.described(meaning, defaultValue: value)
      },
      read: { read($0[key], &$1) }, yaml: yaml,
      digestLines: { owner in
        guard scope == .shared, let value = (digest ?? yaml)(owner) else { return [] }
        return ["\(key.replacing("_", with: " ")) \(value)"]
      })
  }

  /// A field whose value is the property at `path`.
  ///
  /// - Parameter required: what to give, if the field must not be missing.
  package init<Value>(
    _ key: String, _ path: WritableKeyPath<Owner, Value> & Sendable, _ form: Form<Value>, scope: DigestScope = .local,
    hasFixedDefault: Bool = true, required: String? = nil, _ meaning: String = ""
  ) {
    self.init(
      key, scope: scope, meaning, schema: form.schema, hasFixedDefault: hasFixedDefault,
      yaml: { form.yaml($0[keyPath: path]) },
      read: { field, owner in
        if field.value != nil, let value = form.read(field) { owner[keyPath: path] = value }
      })
    requirement = required
  }

  /// A field that is omitted while its property is nil.
  package init<Value>(
    _ key: String, optional path: WritableKeyPath<Owner, Value?> & Sendable, _ form: Form<Value>,
    scope: DigestScope = .local, _ meaning: String = ""
  ) {
    let optional = Form<Value?>(form.schema, yaml: { $0.flatMap(form.yaml) }, read: { form.read($0) })
    self.init(key, path, optional, scope: scope, meaning)
  }

  package static func integer(
    _ key: String, _ path: WritableKeyPath<Owner, Int> & Sendable, in range: ClosedRange<Int>,
    scope: DigestScope = .local, hasFixedDefault: Bool = true, _ meaning: String
  ) -> Self {
    Self(key, path, .integer(in: range), scope: scope, hasFixedDefault: hasFixedDefault, meaning)
  }

  package static func number(
    _ key: String, _ path: WritableKeyPath<Owner, Double> & Sendable, in bounds: NumberBounds,
    scope: DigestScope = .local, hasFixedDefault: Bool = true, _ meaning: String
  ) -> Self {
    Self(key, path, .number(in: bounds), scope: scope, hasFixedDefault: hasFixedDefault, meaning)
  }

  /// A number that is written as `null` while it is nil.
  package static func number(
    _ key: String, _ path: WritableKeyPath<Owner, Double?> & Sendable, in bounds: NumberBounds,
    scope: DigestScope = .local, _ meaning: String
  ) -> Self {
    Self(
      key, scope: scope, meaning, schema: .number(in: bounds),
      yaml: { $0[keyPath: path].map { "\($0)" } ?? "null" }, digest: { $0[keyPath: path].map { "\($0)" } ?? "none" },
      read: { $1[keyPath: path] = $0.number(in: bounds) })
  }

  /// A mapping whose `fields` get a line each.
  ///
  /// - Parameter lines: writes them; nil omits the section.
  package static func section(
    _ key: String, _ meaning: String, _ fields: [Self], lines: @escaping @Sendable ([Self], Owner) -> [String]?
  ) -> Self {
    Self(
      key: key, isShared: false, schema: { fields.schema(defaultValue: $0).described(meaning) },
      read: { fields.read($0[key], into: &$1) }, yaml: { lines(fields, $0)?.yamlBlock },
      digestLines: { fields.digestLines(of: $0) })
  }

  /// This field with other lines in the digest's text. Signatures cover that text, so it keeps its spelling and order.
  ///
  /// - Parameters:
  ///   - rank: the lines of fields with a lower rank come first.
  ///   - lines: gets the owner and the usual lines.
  package func inDigest(rank: Int = 0, _ lines: @escaping @Sendable (Owner, [String]) -> [String] = { $1 }) -> Self {
    var field = self
    field.digestRank = rank
    field.digestLines = { lines($0, digestLines($0)) }
    return field
  }

  /// This field with its line of YAML in the digest's text.
  package var inDigestAsYAML: Self { inDigest { owner, _ in [self].yaml(of: owner) } }

  /// This field with a reader that also needs its neighbours, and so gets the whole mapping.
  package func withNeighbours(_ read: @escaping @Sendable (Field, inout Owner) -> Void) -> Self {
    var field = self
    field.read = read
    return field
  }
}

extension Array {
  /// The same fields in the part of an `Outer` at `path`.
  ///
  /// - Parameter isAbsent: whether an `Outer` lacks that part, so that none of the fields is written.
  package func within<Outer, Owner>(
    _ path: WritableKeyPath<Outer, Owner> & Sendable,
    unless isAbsent: @escaping @Sendable (Outer) -> Bool = { _ in false }
  ) -> [FieldDeclaration<Outer>] where Element == FieldDeclaration<Owner> {
    map { field in
      FieldDeclaration<Outer>(
        key: field.key, isShared: field.isShared, schema: { field.schema($0?[keyPath: path]) },
        requirement: field.requirement, read: { field.read($0, &$1[keyPath: path]) },
        yaml: { isAbsent($0) ? nil : field.yaml($0[keyPath: path]) },
        digestLines: { isAbsent($0) ? [] : field.digestLines($0[keyPath: path]) }, digestRank: field.digestRank)
    }
  }

  /// Reads these fields of `mapping` into `owner`, in order. Missing fields leave it unchanged.
  ///
  /// - Parameter isComplete: whether other keys are errors.
  package func read<Owner>(_ mapping: Field, into owner: inout Owner, isComplete: Bool = true)
  where Element == FieldDeclaration<Owner> {
    if isComplete { mapping.expect(keys: map(\.key)) }
    for field in self {
      if let requirement = field.requirement { _ = mapping[field.key].required(requirement) }
      field.read(mapping, &owner)
    }
  }

  /// An entry for each field that is not omitted, such as `steps: 500`.
  package func yaml<Owner>(of owner: Owner) -> [String] where Element == FieldDeclaration<Owner> {
    compactMap { field in field.yaml(owner).map { "\(field.key):\($0.isEmpty || $0.hasPrefix("\n") ? "" : " ")\($0)" } }
  }

  /// By key, the values that are numbers or words.
  package func scalars<Owner>(of owner: Owner) -> [String: JSONValue] where Element == FieldDeclaration<Owner> {
    reduce(into: [:]) { values, field in
      guard let text = field.yaml(owner), text != "null", !text.contains(where: "{[\"".contains) else { return }
      values[field.key] = JSONValue(yaml: text)
    }
  }

  /// The keys of the fields in which `owner` differs from `defaultValue`.
  package func changes<Owner>(in owner: Owner, from defaultValue: Owner) -> [String]
  where Element == FieldDeclaration<Owner> {
    filter { $0.yaml(owner) != $0.yaml(defaultValue) }.map(\.key)
  }

  /// The lines of the fields that all nodes must agree on, such as `gather every 10`.
  package func digestLines<Owner>(of owner: Owner) -> [String] where Element == FieldDeclaration<Owner> {
    sorted { $0.digestRank < $1.digestRank }.flatMap { $0.digestLines(owner) }
  }

  /// The JSON Schema of a mapping with these fields, and with the defaults in `defaultValue`.
  package func schema<Owner>(defaultValue: Owner? = nil) -> JSONValue where Element == FieldDeclaration<Owner> {
    .mapping(
      map { JSONValue.Member(name: $0.key, value: $0.schema(defaultValue)) },
      required: filter { $0.requirement != nil }.map(\.key))
  }
}

extension JSONValue {
  /// Parses a number, a flag or null in YAML's flow style; any other value is a string.
  init(yaml: String) {
    let number: JSONValue? = Int(yaml).map { .integer($0) } ?? Field.decimal(yaml).map { .number($0) }
    self = yaml == "null" ? .null : number ?? Bool(yaml).map { .bool($0) } ?? .text(yaml)
  }
}
