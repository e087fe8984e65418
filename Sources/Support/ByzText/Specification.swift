/// A fault or an aggregation rule with its parameters: `reversed:scale=10`.
public struct Specification: Hashable, Sendable {
  public let name: String
  /// The given parameters, by name.
  public let parameters: [String: Double]

  public init(name: String, parameters: [String: Double] = [:]) {
    self.name = name
    self.parameters = parameters
  }
}

extension Specification: CustomStringConvertible {
  public var description: String {
    let shown = parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value.asParameter)" }
    return shown.isEmpty ? name : "\(name):\(shown.joined(separator: ","))"
  }
}

/// A numeric parameter of a fault or an aggregation rule.
public struct Parameter: Sendable {
  public let name: String
  /// The default; nil if the value is required, or depends on other numbers, as `explanation` says.
  public let defaultValue: Double?
  public let isRequired: Bool
  public let explanation: String
  /// The valid values.
  public let range: ClosedRange<Double>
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
  package var defaultText: String? { defaultValue?.asParameter }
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
      return "'\(name)' of '\(owner)' must be \(wanted), not \(value.asParameter)"
    }
    guard range.contains(value) else {
      let low = range.lowerBound.asParameter
      let high = range.upperBound.asParameter
      return "'\(name)' of '\(owner)' must be from \(low) to \(high), not \(value.asParameter)"
    }
    return nil
  }
}

extension Double {
  fileprivate var asParameter: String { Int(exactly: self).map { "\($0)" } ?? "\(self)" }
}
