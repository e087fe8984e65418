import ByzSchema
import ByzText

/// The values of a field such as `run_config`. They reach the app as arguments, in the syntax of `flwr run`, so they
/// are shown and compared wherever arguments are.
package struct FlowerSettings: Hashable, Sendable {
  /// The field that a node can have, too.
  package static let nodeKey = "node_config"

  private struct Setting: Hashable {
    let key: String
    /// Spelled so that YAML and TOML both read it.
    let value: String
  }

  fileprivate let field: String
  private var settings: [Setting] = []

  /// Reads the field called `name`, and reports its errors. Nil if it has no values, except for an empty
  /// `node_config`, which says that clients get no keys.
  fileprivate init?(_ name: String, in field: Field) {
    self.field = name
    add(field, prefix: "")
    if settings.isEmpty, name != Self.nodeKey || field.value == nil { return nil }
  }

  private mutating func add(_ field: Field, prefix: String) {
    for entry in field.entries(wanted: "values by name, such as {learning-rate: 0.1}") {
      let key = prefix + entry.key
      let member = field.member(entry)
      if key.isEmpty || key.hasPrefix("-") || !key.utf8.allSatisfy({ 33...126 ~= $0 && $0 != UInt8(ascii: "=") }) {
        member.report("a name must have printable ASCII characters without spaces and '=', and not begin with '-'")
      } else if entry.value.entries != nil {
        add(member, prefix: "\(key).")
      } else if member.value != nil, let text = member.text() {
        settings.removeAll { $0.key == key }
        settings.append(Setting(key: key, value: entry.value.plainText.flatMap(Self.literal) ?? Self.quoted(text)))
      }
    }
  }

  private static func literal(_ text: String) -> String? {
    if ["true", "false"].contains(text.lowercased()) { return text.lowercased() }
    return Int(text).map(\.description) ?? Field.decimal(text).flatMap { $0.isFinite ? $0.description : nil }
  }

  private static func quoted(_ text: String) -> String { text.yamlScalar == text ? "\"\(text)\"" : text.yamlScalar }

  var arguments: [String] {
    ["--\(field.replacing("_", with: "-"))", settings.map { "\($0.key)=\($0.value)" }.joined(separator: " ")]
  }

  fileprivate var yaml: String { settings.map { "\($0.key.yamlScalar): \($0.value)" }.yamlMapping }
}

extension FieldDeclaration<ProgramOptions> {
  package static func flowerSettings(_ key: String, _ meaning: String) -> Self {
    Self(
      key, meaning, schema: ["type": ["object", "null"]], yaml: { $0.settings.first { $0.field == key }?.yaml },
      read: { field, options in options.settings += [FlowerSettings(key, in: field)].compactMap(\.self) })
  }
}
