// ByzSchema has the tools to read, validate and describe a YAML document, such as the topology file of a run. It does
// not parse YAML, and other modules declare the actual fields. A `Tree` is a parsed value in which each part has an
// `Origin`: a line of a file, or a command-line option. A `Field` reads one part as a typed value, and a `Form`
// also writes and describes that type. A `FieldDeclaration` defines a field once for reading, writing, the JSON Schema
// (a `JSONValue`) and the digest, which is a hash of the settings that all nodes must share.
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
  package private(set) var isParentInvalid = false
  /// The absolute path of the directory to which the document's paths are relative.
  package let directory: String

  package init(path: String = "", origin: Origin, value: Tree?, problems: Problems, directory: String = "/") {
    self.path = path
    self.origin = origin
    self.value = value.flatMap { $0.isNull ? nil : $0 }
    self.problems = problems
    self.directory = directory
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
  package func integer(in range: ClosedRange<Int>) -> Int? {
    read("an integer from \(range.lowerBound) to \(range.upperBound)") { tree in
      tree.plainText.flatMap(Field.integer).flatMap { range.contains($0) ? $0 : nil }
    }
  }

  package func number(in bounds: NumberBounds) -> Double? {
    read(bounds.description) { tree in tree.plainText.flatMap(Field.decimal).flatMap { bounds.contains($0) ? $0 : nil }
    }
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

extension Field {
  /// Reports a value that is no mapping, and keys that are not `known`. Returns this field.
  @discardableResult package func expect(keys known: [String]) -> Field {
    let list = known.joined(separator: ", ")
    for entry in entries(wanted: "a mapping with the keys \(list)") where !known.contains(entry.key) {
      // Advice takes long to find, and only the first problems are shown.
      let advice = problems.lines.count < TopologyError.maxShown ? advice(about: entry, among: known) : nil
      member(entry).report("unknown key; \(advice ?? "known keys: \(list)")")
    }
    return self
  }

  private func advice(about entry: Tree.Entry, among known: [String]) -> String? {
    if entry.key.contains(":") { return "put a space after the colon" }
    return Vocabulary.field.advice(about: entry.key, at: member(entry).path, among: known)
      ?? problems.misplacement(of: entry.key)
  }

  /// The field `key` of this mapping.
  package subscript(key: String) -> Field {
    if let entry = value?.entries?.last(where: { $0.key == key }) { return member(entry) }
    var missing = child(key, at: origin, nil)
    missing.isParentInvalid = value.map { $0.entries == nil } ?? isParentInvalid
    return missing
  }

  /// Reports `message` for each of `keys` that this mapping has.
  package func refuse(_ keys: [String], _ message: String) {
    for key in keys where self[key].value != nil { self[key].report(message) }
  }

  /// The entries of a mapping, in order; empty if not given, and after an error.
  package func entries(wanted: String) -> [Tree.Entry] { read(wanted, \.entries) ?? [] }

  /// The items of a list, in order; nil if not given, and after an error.
  package func items() -> [Field]? {
    read("a list", \.items)?.enumerated().map { child("\($0)", at: $1.origin, $1) }
  }

  package func member(_ entry: Tree.Entry) -> Field { child(entry.key.shown(), at: entry.origin, entry.value) }

  private func child(_ key: String, at origin: Origin, _ value: Tree?) -> Field {
    Field(
      path: path.isEmpty ? key : "\(path).\(key)", origin: origin, value: value, problems: problems,
      directory: directory)
  }
}
