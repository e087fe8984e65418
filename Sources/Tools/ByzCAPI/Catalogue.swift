import ByzAdversary
import ByzAggregation
import ByzNumerics
import ByzSchema
import ByzText

/// Writes the rules, pre-aggregations and attacks, as JSON.
///
/// - Parameters:
///   - n: the number of vectors, for which each rule says what is proven; negative for none.
///   - f: how many of the vectors may be Byzantine.
///   - d: the number of elements of a vector.
///   - steps: pre-aggregations that come before each rule, one a line.
///   - text: where to write the JSON text, or the reason of a failure.
///   - capacity: the number of bytes there.
/// - Returns: 0, 1 after a failure, or 2 if the text is longer.
@_cdecl("byzsgd_catalogue")
public func catalogue(
  n: Int, f: Int, d: Int, steps: UnsafePointer<CChar>?, text: UnsafeMutablePointer<CChar>?, capacity: Int
) -> Int32 {
  answer(in: text, of: capacity) {
    let steps = try string(steps, "steps")
    guard n < 0 || (1...maxVectors).contains(n) && (0..<n).contains(f) && d >= 1 else {
      throw CallFailure(
        "n must be from 1 to \(maxVectors), f from 0 to n - 1 and d at least 1, but n = \(n), f = \(f) and d = \(d)"
      )
    }
    let rules = try AggregationRules.all.filter { $0.name != FederatedAveraging.name }.map { entry in
      let plain = try entry.make()
      let described = JSONValue(entry.name, entry.summary, entry.parameters).adding([
        "condition": .text(entry.condition), "coordinatewise": .bool(plain.isCoordinatewise),
        "remembers": plain.memorySize.map { .text($0.savesVector ? "aggregate" : "senders") } ?? .null,
      ])
      if n < 0 { return described }
      let rule = try AggregationRules.rule(spelled: steps.isEmpty ? entry.name : "\(entry.name)\n\(steps)")
      return described.adding(proven(of: rule, n, f, d))
    }
    let preAggregations = AggregationRules.preAggregations.map {
      JSONValue($0.name, $0.summary, $0.parameters).adding(["condition": .text($0.condition)])
    }
    let attacks = Attack.all.map {
      JSONValue($0.name, $0.summary, Attack.parameters(of: $0)).adding([
        "formula": $0.formula.map { .text($0) } ?? .null, "source": $0.source.map { .text($0) } ?? .null,
      ])
    }
    let catalogue: JSONValue = [
      "rules": .list(rules), "pre_aggregations": .list(preAggregations), "attacks": .list(attacks),
    ]
    return "\(catalogue)"
  }
}

private func proven(
  of rule: any AggregationRule, _ n: Int, _ f: Int, _ d: Int
) -> KeyValuePairs<String, JSONValue?> {
  func number(_ value: Double?) -> JSONValue { value.flatMap { $0.isFinite ? .number($0) : nil } ?? .null }
  let violation = rule.violation(inputs: n, tolerating: f)
  let guarantee = violation == nil ? rule.guarantee(inputs: n, tolerating: f, dimension: d) : nil
  return [
    "violation": violation.map { .text($0) } ?? .null, "lambda": number(guarantee?.lambda),
    "kappa": number(guarantee?.kappa), "remark": guarantee.map { .text($0.remark) } ?? .null,
  ]
}

extension JSONValue {
  fileprivate init(_ name: String, _ summary: String, _ parameters: [Parameter]) {
    self = [
      "name": .text(name), "summary": .text(summary),
      "parameters": .list(
        parameters.map { parameter in
          [
            "name": .text(parameter.name), "explanation": .text(parameter.explanation),
            "default": parameter.defaultValue.map { .number($0) } ?? .null, "required": .bool(parameter.isRequired),
            "minimum": .number(parameter.range.lowerBound), "maximum": .number(parameter.range.upperBound),
            "integer": .bool(parameter.isInteger),
          ]
        }),
    ]
  }
}
