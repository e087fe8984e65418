// ByzSchema has the tools to read, validate and describe a YAML document, such as the topology file of a run. It does
// not parse YAML, and other modules declare the actual fields. A `Tree` is a parsed value in which each part has an
// `Origin`: a line of a file, or a command-line option. A `Field` reads one part as a typed value, and a `Section`
// reads a mapping with known keys. A `FieldDeclaration` defines a field once for reading, writing, the JSON Schema (a
// `JSONValue`) and the digest, which is a hash of the settings that all nodes must share.
//
// Reading a field never throws. It adds any error to a shared `Problems`, and returns nil or a placeholder, so that one
// pass finds all errors. Call `Problems.throwIfAny()`, which throws a `TopologyError`, before you use the values. A
// null value always means the same as a missing field.

import ByzText

/// One field of a document, which may be missing. If its value is invalid, the reading methods add an error to
/// `problems`, and return nil or a placeholder that must not be used.
package struct Field {
  /// The keys from the root, joined by dots, as in `--set`; empty at the root.
  package let path: String
  /// Where the field, or its parent if it is missing, was written.
  package let origin: Origin
  /// Nil if nothing was given, or null.
  package let value: Tree?
  package let problems: Problems
  /// Whether the parent is not a mapping, which has been reported already.
  package let isParentInvalid: Bool

  package init(path: String, origin: Origin, value: Tree?, problems: Problems, isParentInvalid: Bool = false) {
    self.path = path
    self.origin = origin
    self.value = value.flatMap { $0.isNull ? nil : $0 }
    self.problems = problems
    self.isParentInvalid = isParentInvalid
  }

  package func report(_ message: String) { problems.add(line(message), message: message) }

  /// Reports that the field violates a condition on several fields.
  package func reportViolation(_ sentence: String) { problems.add(line(sentence), violation: sentence) }

  private func line(_ message: String) -> String {
    "\(origin.text): " + (path.isEmpty ? message : "\(path): \(message)")
  }

  /// Reports `message`, and returns nil.
  package func fail<Value>(_ message: String) -> Value? {
    report(message)
    return nil
  }

  /// Reports a missing field; `meaning` says what to give.
  package func reportMissing(_ meaning: String) {
    if !isParentInvalid { report("missing; give \(meaning)") }
  }

  /// This field. Reports an error if it is missing.
  package func required(_ meaning: String) -> Field {
    if value == nil { reportMissing(meaning) }
    return self
  }

  /// Parses the value; nil if it is missing. If `parse` fails, reports that the value must be `wanted`, and returns
  /// nil.
  private func read<Value>(_ wanted: @autoclosure () -> String, _ parse: (Tree) -> Value?) -> Value? {
    guard let value else { return nil }
    if let parsed = parse(value) { return parsed }
    // Where a fraction is valid, a point is no separator.
    let pattern =
      wanted().hasPrefix("an integer") ? /-?[0-9]+([,. '][0-9]{3})+/ : /-?[0-9]+(?:\.[0-9]+)*([, '][0-9.e-]+)+/
    let remedy = wanted().hasPrefix("an integer") ? "" : "a decimal point, not a comma, and "
    let advice = value.plainText?.wholeMatch(of: pattern) == nil ? "" : "; write \(remedy)nothing between thousands"
    return fail("must be \(wanted()), not \(value.shown)\(advice)")
  }
}

// MARK: - Single values

extension Field {
  package func integer(in range: ClosedRange<Int>, defaultValue: Int) -> Int {
    let number = read("an integer from \(range.lowerBound) to \(range.upperBound)") { tree -> Int? in
      guard let number = tree.plainText.flatMap(Field.integer), range.contains(number) else { return nil }
      return number
    }
    return number ?? defaultValue
  }

  package func number(in bounds: NumberBounds, defaultValue: Double) -> Double {
    let number = read(bounds.description) { tree -> Double? in
      guard let number = tree.plainText.flatMap(Field.decimal), bounds.contains(number) else { return nil }
      return number
    }
    return number ?? defaultValue
  }

  package func text() -> String? { read("a string", \.text) }

  /// One of `options`, by name in any letter case; nil if nothing is given, and after an error.
  package func choice<Choice>(of options: [(name: String, choice: Choice)]) -> Choice? {
    guard let name = text() else { return nil }
    // In Python, None asks for the default. In `security`, it would switch the protection off.
    if name != "None", let option = options.first(where: { $0.name == name.lowercased() }) { return option.choice }
    let names = options.map(\.name)
    let possible = names.count == 1 ? "only '\(names[0])' is available" : "must be \(names.listed(or: "or"))"
    let advice = name == "None" && names.contains("none") ? ", which may also mean the default; write none" : ""
    return fail("\(possible), not '\(name.shown())'\(advice)")
  }

  package func choice<Choice: RawRepresentable<String> & CaseIterable>(of type: Choice.Type) -> Choice? {
    choice(of: Choice.allCases.map { ($0.rawValue, $0) })
  }

  package func bool() -> Bool { choice(of: [("true", true), ("false", false)]) ?? false }

  /// The integer that `text` spells, also as `1e3`, `1_000` or `1000.0`. But `1.000` may mean a thousand.
  package static func integer(_ text: String) -> Int? {
    if let number = Int(text) { return number }
    if text.wholeMatch(of: /[0-9]{1,3}(_[0-9]{3})+/) != nil { return Int(text.replacing("_", with: "")) }
    // Larger numbers would be rounded.
    guard !text.hasSuffix(".000"), let number = decimal(text), abs(number) < 0x1p53 else { return nil }
    return Int(exactly: number)
  }

  /// The finite number that `text` spells in decimal. Returns zero for negative zero.
  package static func decimal(_ text: String) -> Double? {
    // Double(_:) also accepts hexadecimal numbers, "nan" and "infinity".
    guard text.utf8.allSatisfy({ "0123456789+-.eE".utf8.contains($0) }), let number = Double(text), number.isFinite
    else { return nil }
    return number + 0
  }
}

/// The interval of valid numbers for a field. `description` completes the error message "must be ...".
package struct NumberBounds: CustomStringConvertible, Sendable {
  package let range: ClosedRange<Double>
  /// Whether the lower bound of `range` is excluded.
  package let isOpenBelow: Bool
  /// Whether the upper bound of `range` is excluded.
  package let isOpenAbove: Bool
  package let description: String

  package init(
    _ range: ClosedRange<Double>, isOpenBelow: Bool = false, isOpenAbove: Bool = false, description: String = ""
  ) {
    self.range = range
    self.isOpenBelow = isOpenBelow
    self.isOpenAbove = isOpenAbove
    self.description = description
  }

  package func contains(_ number: Double) -> Bool {
    range.contains(number) && !(isOpenBelow && number == range.lowerBound)
      && !(isOpenAbove && number == range.upperBound)
  }

  package static let finite = NumberBounds(
    -Double.greatestFiniteMagnitude...Double.greatestFiniteMagnitude, description: "a finite number")

  /// Exactly representable as a 32-bit float, and larger than any sensible value.
  package static let maxValue = 1_000_000_000

  package static let positive = NumberBounds(
    0...Double(maxValue), isOpenBelow: true, description: "a number above 0 and at most \(maxValue)")

  package static let notNegative = NumberBounds(0...Double(maxValue), description: "a number from 0 to \(maxValue)")

  package static let belowOne = NumberBounds(0...1, isOpenAbove: true, description: "a number from 0 to below 1")
}

extension [String] {
  /// Joins the strings as an English list, with `word` before the last one: `a`, `a or b`, `a, b or c`.
  package func listed(or word: String) -> String {
    count < 2 ? joined() : dropLast().joined(separator: ", ") + " \(word) " + self[count - 1]
  }
}

// MARK: - Mappings and lists

/// A mapping with known keys: the cases of `Key`, or strings.
package struct Section<Key> {
  package let field: Field
  private let entries: [Tree.Entry]
  private let isParentInvalid: Bool

  /// Reads `field` as a mapping. Reports any other kind of value, and unknown keys.
  package init(_ field: Field, known: [String]) {
    self.field = field
    entries = field.entries(wanted: "a mapping with the keys \(known.joined(separator: ", "))")
    isParentInvalid = field.value.map { $0.entries == nil } ?? field.isParentInvalid
    for entry in entries where !known.contains(entry.key) {
      let member = field.member(entry)
      // Advice takes long to find, and only the first problems are shown.
      guard field.problems.lines.count < TopologyError.maxShown else {
        member.report("unknown key")
        continue
      }
      let advice =
        entry.key.contains(":")
        ? "put a space after the colon"
        : Vocabulary.field.advice(about: entry.key, at: member.path, among: known)
          ?? field.problems.misplacement(of: entry.key)
      member.report("unknown key; \(advice ?? "known keys: \(known.joined(separator: ", "))")")
    }
  }

  fileprivate func member(_ name: String) -> Field {
    guard let entry = entries.last(where: { $0.key == name }) else {
      return Field(
        path: field.memberPath(name), origin: field.origin, value: nil, problems: field.problems,
        isParentInvalid: isParentInvalid)
    }
    return field.member(entry)
  }
}

extension Section where Key: RawRepresentable<String> & CaseIterable {
  package init(_ field: Field) { self.init(field, known: Key.allCases.map(\.rawValue)) }

  package subscript(key: Key) -> Field { member(key.rawValue) }
}

extension Section<String> {
  package subscript(key: String) -> Field { member(key) }
}

extension Field {
  /// The entries of a mapping, in order; empty if not given, and after an error.
  package func entries(wanted: String) -> [Tree.Entry] { read(wanted, \.entries) ?? [] }

  /// The items of a list, in order; nil if not given, and after an error.
  package func items() -> [Field]? {
    read("a list", \.items)?.enumerated().map { index, item in
      Field(path: memberPath("\(index)"), origin: item.origin, value: item, problems: problems)
    }
  }

  package func member(_ entry: Tree.Entry) -> Field {
    Field(path: memberPath(entry.key.shown()), origin: entry.origin, value: entry.value, problems: problems)
  }

  package func memberPath(_ key: String) -> String { path.isEmpty ? key : "\(path).\(key)" }
}
