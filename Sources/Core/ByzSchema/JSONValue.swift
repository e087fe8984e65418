/// A JSON value whose members are ordered.
package indirect enum JSONValue: Sendable, Equatable {
  case null
  case bool(Bool)
  case integer(Int)
  case number(Double)
  case text(String)
  case list([JSONValue])
  case object([Member])

  package struct Member: Sendable, Equatable {
    package let name: String
    package let value: JSONValue

    package init(name: String, value: JSONValue) {
      self.name = name
      self.value = value
    }
  }

  /// An object with these members, in the order of their names.
  package init(_ members: [String: JSONValue]) {
    self = .object(members.sorted { $0.key < $1.key }.map(Member.init))
  }

  package var members: [Member] { if case .object(let members) = self { members } else { [] } }

  package subscript(name: String) -> JSONValue? { members.first { $0.name == name }?.value }

  /// This object with more members; nil values are skipped.
  package func adding(_ members: KeyValuePairs<String, JSONValue?>) -> JSONValue {
    .object(self.members + members.compactMap { name, value in value.map { Member(name: name, value: $0) } })
  }
}

extension JSONValue: ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral, ExpressibleByBooleanLiteral {
  package init(stringLiteral text: String) { self = .text(text) }
  package init(integerLiteral number: Int) { self = .integer(number) }
  package init(booleanLiteral value: Bool) { self = .bool(value) }
}

extension JSONValue: ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral {
  package init(arrayLiteral items: JSONValue...) { self = .list(items) }
  package init(dictionaryLiteral members: (String, JSONValue)...) {
    self = .object(members.map { Member(name: $0.0, value: $0.1) })
  }
}

extension JSONValue: Encodable {
  /// Members lose their order.
  package func encode(to encoder: any Encoder) throws {
    let value: any Encodable =
      switch self {
      case .null: Int?.none
      case .bool(let value): value
      case .integer(let number): number
      case .number(let number): number
      case .text(let text): text
      case .list(let items): items
      case .object(let members): Dictionary(members.map { ($0.name, $0.value) }) { $1 }
      }
    try value.encode(to: encoder)
  }
}

extension JSONValue: CustomStringConvertible {
  package var description: String { text(behind: "") }

  private func text(behind margin: String) -> String {
    func lines(_ items: [String], _ opening: String, _ closing: String) -> String {
      if items.isEmpty { return opening + closing }
      return "\(opening)\n" + items.map { "\(margin)  \($0)" }.joined(separator: ",\n") + "\n\(margin)\(closing)"
    }
    switch self {
    case .null: return "null"
    case .bool(let value): return "\(value)"
    case .integer(let number): return "\(number)"
    case .number(let number): return Int(exactly: number).map { "\($0)" } ?? "\(number)"
    case .text(let text): return Self.quoted(text)
    case .list(let items): return lines(items.map { $0.text(behind: margin + "  ") }, "[", "]")
    case .object(let members):
      return lines(members.map { "\(Self.quoted($0.name)): \($0.value.text(behind: margin + "  "))" }, "{", "}")
    }
  }

  private static func quoted(_ text: String) -> String {
    let escaped = text.unicodeScalars.map { scalar in
      switch scalar {
      case "\"", "\\": "\\\(scalar)"
      case "\n": "\\n"
      default:
        scalar.value < 0x20 ? "\\u00" + (scalar.value < 16 ? "0" : "") + String(scalar.value, radix: 16) : "\(scalar)"
      }
    }
    return "\"\(escaped.joined())\""
  }
}

/// Parts of a JSON Schema (draft 2020-12). Null always means "not given".
extension JSONValue {
  package static func integer(in range: ClosedRange<Int>) -> JSONValue {
    ["type": ["integer", "null"], "minimum": .integer(range.lowerBound), "maximum": .integer(range.upperBound)]
  }

  package static func number(in bounds: NumberBounds) -> JSONValue {
    [
      "type": ["number", "null"],
      (bounds.isOpenBelow ? "exclusiveMinimum" : "minimum"): .number(bounds.range.lowerBound),
      (bounds.isOpenAbove ? "exclusiveMaximum" : "maximum"): .number(bounds.range.upperBound),
    ]
  }

  package static let anyText: JSONValue = ["type": ["string", "null"]]

  package static func choice(of names: [String]) -> JSONValue { ["enum": .list(names.map { .text($0) } + [.null])] }

  package static func items(_ item: JSONValue) -> JSONValue { ["type": ["array", "null"], "items": item] }

  package static func either(_ parts: JSONValue...) -> JSONValue { ["anyOf": .list(parts)] }

  package static func mapping(_ properties: KeyValuePairs<String, JSONValue>, required: [String] = []) -> JSONValue {
    mapping(properties.map { Member(name: $0.key, value: $0.value) }, required: required)
  }

  package static func mapping(_ properties: [Member], required: [String] = []) -> JSONValue {
    let mapping: JSONValue = [
      "type": ["object", "null"], "additionalProperties": false, "properties": .object(properties),
    ]
    return required.isEmpty ? mapping : mapping.adding(["required": .list(required.map { .text($0) })])
  }

  /// A mapping whose keys match `pattern`, a regular expression.
  package static func mapping(from pattern: String, to value: JSONValue) -> JSONValue {
    [
      "type": ["object", "null"], "additionalProperties": false,
      "patternProperties": .object([Member(name: pattern, value: value)]),
    ]
  }

  /// This schema with a `description` in Markdown and, if one is given, a `default`.
  package func described(_ meaning: String, defaultValue: JSONValue? = nil) -> JSONValue {
    adding(["description": .text(meaning), "default": defaultValue])
  }
}
