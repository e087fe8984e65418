// ByzText has the text utilities that the other modules share.
//
// `Specification` names a fault or an aggregation rule with its parameters, and `Parameter` declares their valid
// values. `Vocabulary` and `NearestName` suggest a replacement for an unknown name. `TextTable` and `CSV` format
// tables. Extensions of `String` wrap, quote and sanitize text, and take paths apart.
//
// Invariants:
// - The module does no I/O, and depends on no other module of the package. Its only global state is `executableName`.
// - Quoting, sanitizing and splitting a path work on bytes or Unicode scalars. In a `Character`, an attacker could hide
//   a quote or a slash by adding a combining mark.

/// The name of a fault, an aggregation rule or a pre-aggregation, with values for its parameters. As text, it looks
/// like `reversed:scale=10`.
public struct Specification: Hashable, Sendable {
  /// The name as a topology spells it, such as `reversed` or `multi-krum`.
  public let name: String
  /// The parameters' values by name. Optional parameters may be missing.
  public let parameters: [String: Double]

  /// Makes a specification without checking that the name and the parameters exist, or that the values are valid.
  public init(name: String, parameters: [String: Double] = [:]) {
    self.name = name
    self.parameters = parameters
  }
}

extension Specification: CustomStringConvertible {
  /// The name, followed by any parameters in alphabetical order: `centered-clipping:iterations=3,radius=0.5`.
  public var description: String {
    let shown = parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value.parameterText)" }
    return shown.isEmpty ? name : "\(name):\(shown.joined(separator: ","))"
  }
}

/// The declaration of a numeric parameter of a fault, an aggregation rule or a pre-aggregation: its meaning, its
/// default and its valid values.
public struct Parameter: Sendable {
  /// The parameter's key in a specification, such as `scale` in `reversed:scale=10`.
  public let name: String
  /// The default; nil if the value is required, or depends on other numbers, as `explanation` says.
  public let defaultValue: Double?
  /// Whether a specification without this parameter is invalid.
  public let isRequired: Bool
  /// What the value means, as a phrase for help and error messages, such as "the maximum norm".
  public let explanation: String
  /// The valid values, including both bounds. A value must also be finite.
  public let range: ClosedRange<Double>
  /// Whether the value must be a whole number that fits into an `Int`.
  public let isInteger: Bool

  /// An optional parameter, unless `isRequired`.
  package init(
    name: String, defaultValue: Double? = nil, isRequired: Bool = false, explanation: String,
    range: ClosedRange<Double>,
    isInteger: Bool = false
  ) {
    self.name = name
    self.defaultValue = defaultValue
    self.isRequired = isRequired
    self.explanation = explanation
    self.range = range
    self.isInteger = isInteger
  }

  /// `defaultValue` as text.
  package var defaultText: String? { defaultValue?.parameterText }

  /// `range` as text, such as `from 0 to 1`; nil if it has no bound.
  package var rangeText: String? {
    let bounds = [("from", range.lowerBound), ("to", range.upperBound)].filter { abs($1) < .greatestFiniteMagnitude }
    return bounds.isEmpty ? nil : bounds.map { "\($0) \($1.parameterText)" }.joined(separator: " ")
  }
}

extension [Parameter] {
  /// Adds the default values of missing parameters to `given`.
  package func completed(_ given: [String: Double]) -> [String: Double] {
    reduce(into: given) { values, parameter in
      if let defaultValue = parameter.defaultValue, values[parameter.name] == nil {
        values[parameter.name] = defaultValue
      }
    }
  }

  /// Why `given` does not match the parameters of `owner`; nil if it does.
  package func violation(of given: [String: Double], for owner: String) -> String? {
    for name in given.keys.sorted() where !contains(where: { $0.name == name }) {
      let known = map(\.name).joined(separator: ", ")
      return "'\(owner)' has no parameter '\(name)'; it has \(known.isEmpty ? "none" : known)"
    }
    for parameter in self {
      if let value = given[parameter.name] {
        if let violation = parameter.violation(of: value, for: owner) { return violation }
      } else if parameter.isRequired {
        return "'\(owner)' needs '\(parameter.name)', \(parameter.explanation), as in '\(owner):\(parameter.name)=10'"
      }
    }
    return nil
  }
}

extension Parameter {
  fileprivate func violation(of value: Double, for owner: String) -> String? {
    guard value.isFinite, !isInteger || Int(exactly: value) != nil else {
      let wanted = isInteger ? "an integer" : "a finite number"
      return "'\(name)' of '\(owner)' must be \(wanted), not \(value.parameterText)"
    }
    guard range.contains(value) else {
      let low = range.lowerBound.parameterText
      let high = range.upperBound.parameterText
      return "'\(name)' of '\(owner)' must be from \(low) to \(high), not \(value.parameterText)"
    }
    return nil
  }
}

extension Double {
  /// This number as text, without `.0` if it is an integer.
  fileprivate var parameterText: String { Int(exactly: self).map { "\($0)" } ?? "\(self)" }
}
