import ByzAggregation
import ByzText

extension Field {
  /// Parses `name`, `name:parameter=number,...` or `{name: {parameter: number}}`; nil if nothing is given, and after an
  /// error.
  ///
  /// - Parameters:
  ///   - kind: what is specified, for errors, such as `fault`.
  ///   - example: a name and one of its parameters, for errors.
  ///   - soleParameter: the parameter of a name that `{name: number}` sets, if any.
  package func specification(
    called kind: String, example name: String, _ parameter: String, soleParameter: (String) -> String? = { _ in nil }
  ) -> Specification? {
    guard let value else { return nil }
    let previous = problems.lines.count
    let example = "\(name):\(parameter)=10"
    let read: Specification?
    switch value.content {
    case .scalar(let text, _): read = specification(spelled: text, as: example)
    case .mapping(let entries) where entries.count == 1 && entries[0].key == CustomFunction.prefix:
      guard let text = member(entries[0]).text() else {
        return fail("must name a function, as in {\(CustomFunction.prefix): FILE.py:NAME}")
      }
      read = specification(spelled: "\(CustomFunction.prefix):\(text)", as: example)
    case .mapping(let entries) where entries.count == 1:
      read = specification(
        member(entries[0]), named: entries[0].key, parameter, soleParameter(entries[0].key.lowercased()))
    default: return fail("must be one \(kind), such as \(name), \(example) or {\(name): {\(parameter): 10}}")
    }
    // After an error, some numbers are placeholders.
    return problems.lines.count == previous ? read?.inLowerCase : nil
  }

  private func specification(
    _ parameters: Field, named name: String, _ example: String, _ sole: String?
  ) -> Specification {
    if let sole, parameters.value?.text != nil {
      return Specification(name: name.shown(), parameters: [sole: parameters.number(in: .finite) ?? 0])
    }
    var values: [String: Double] = [:]
    for entry in parameters.entries(wanted: "a mapping from parameters to numbers, such as {\(example): 10}") {
      values[entry.key.shown()] = parameters.member(entry).number(in: .finite) ?? 0
    }
    return Specification(name: name.shown(), parameters: values)
  }

  private func specification(spelled text: String, as example: String) -> Specification? {
    // In `python:FILE.py:NAME`, the first two colons are part of the name. Only a later one can begin the parameters.
    let isOwn = text == CustomFunction.prefix || text.hasPrefix("\(CustomFunction.prefix):")
    let colons = text.indices.filter { text[$0] == ":" }
    let colon = isOwn ? colons.dropFirst(2).last.flatMap { text[$0...].contains("=") ? $0 : nil } : colons.first
    let name = String(text[..<(colon ?? text.endIndex)])
    guard !isOwn || CustomFunction(Specification(name: name)) != nil else {
      return fail(
        "'\(text.shown())' is not a function; write \(CustomFunction.prefix):FILE.py:NAME; of installed modules, only "
          + "\(CustomFunction.module) is permitted: \(CustomFunction.prefix):\(CustomFunction.module):NAME")
    }
    if !isOwn, name.hasSuffix(".py") {
      return fail("'\(text.shown())' names a file; write \(CustomFunction.prefix):FILE.py:NAME for a function in it")
    }
    var values: [String: Double] = [:]
    let assignments = colon.map { text[$0...].dropFirst() }
    for assignment in assignments?.split(separator: ",", omittingEmptySubsequences: false) ?? [] {
      let sides = assignment.split(separator: "=", omittingEmptySubsequences: false)
      guard sides.count == 2, let number = Field.decimal(String(sides[1])),
        values.updateValue(number, forKey: String(sides[0]).shown()) == nil
      else {
        let advice = Field.decimal(String(assignment)) == nil ? "" : "; write a decimal point, not a comma"
        return fail("'\(String(assignment).shown())' is not PARAMETER=NUMBER, as in \(example)\(advice)")
      }
    }
    return Specification(name: isOwn ? name : name.shown(), parameters: values)
  }
}

extension Specification {
  /// The names in a user's function keep their case, and so do two parameters that differ in nothing else.
  fileprivate var inLowerCase: Specification {
    let lowered = Dictionary(parameters.map { ($0.lowercased(), $1) }) { first, _ in first }
    guard !name.hasPrefix(CustomFunction.prefix), lowered.count == parameters.count else { return self }
    return Specification(name: name.lowercased(), parameters: lowered)
  }

  /// A copy in which the path of the Python file, if there is one, is replaced by `relocate(path)`.
  package func movingCode(_ relocate: (String) -> String) -> Specification {
    guard let own = CustomFunction(self), own.isInFile else { return self }
    return Specification(name: "\(CustomFunction.prefix):\(relocate(own.location)):\(own.name)", parameters: parameters)
  }
}
