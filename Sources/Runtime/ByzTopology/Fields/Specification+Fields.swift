import ByzAdversary
import ByzAggregation
import ByzModels
import ByzPythonBridge
import ByzSchema
import ByzText

extension FieldDeclaration<Topology> {
  static var aggregation: Self {
    let rule = JSONValue.named(
      AggregationRules.all.map { ($0.name, $0.summary, $0.parameters) } + [
        (CustomFunction.prefix, "is a function of yours, see Documentation/experiments.md", [])
      ], separator: ":", sole: AggregationRules.soleParameter)
    let step = JSONValue.named(
      AggregationRules.preAggregations.map { ($0.name, $0.summary, $0.parameters) }, separator: ":",
      sole: AggregationRules.soleParameter)
    return Self(
      "aggregation", scope: .shared,
      "The [aggregation rule](../rules.md) by which a server combines the workers' momentums, such as "
        + "`median`. It is the defence against Byzantine workers. To prepare the momentums first, write `{rule: "
        + "trimmed-mean, before: [nnm]}`. For [your own rule](../experiments.md#your-own-rules-and-attacks), "
        + "write `{python: rules.py:name}`. For a Flower app with `workers.byzantine: 0`, the default is `fedavg`.",
      schema: .either(rule, .mapping(["rule": rule, "before": .items(step)], required: ["rule"])),
      yaml: { $0.aggregation.yaml }, digest: { "\($0.portableRule)" },
      read: { $1.rule = $0.aggregationRule() ?? $1.rule })
  }
}

extension Field {
  /// Reads a rule: `mda`, `centered-clipping:radius=2`, or `{rule: trimmed-mean, before: [nnm, {clip: 2}]}`. Nil if it
  /// is missing, and after an error.
  func aggregationRule() -> (any AggregationRule)? {
    guard value != nil, let specification = aggregationSpecification() else { return nil }
    do {
      return try AggregationRules.rule(specification) { CustomRule($0.resolved(in: directory)) }
    } catch {
      return fail(error.description)
    }
  }

  private func aggregationSpecification() -> AggregationSpecification? {
    let keys = ["rule", "before"]
    guard value?.entries?.contains(where: { keys.contains($0.key) }) == true else {
      return namedRule().map { AggregationSpecification(rule: $0) }
    }
    let section = expect(keys: keys)
    let rule = section["rule"].required("the rule that comes last, such as mda")
    let steps = (section["before"].items() ?? []).map {
      $0.required("what comes before the rule, such as nnm").specification(
        called: "pre-aggregation", example: "clip", "norm", soleParameter: AggregationRules.soleParameter)
    }
    guard let rule = rule.namedRule(), !steps.contains(nil) else { return nil }
    return AggregationSpecification(rule: rule, preAggregations: steps.compactMap(\.self))
  }

  private func namedRule() -> Specification? {
    specification(called: "rule", example: "centered-clipping", "radius", soleParameter: AggregationRules.soleParameter)
  }
}

extension AggregationSpecification {
  var yaml: String {
    if preAggregations.isEmpty { return rule.description.yamlScalar }
    let steps = preAggregations.map(\.description.yamlScalar).joined(separator: ", ")
    return "{rule: \(rule.description.yamlScalar), before: [\(steps)]}"
  }
}

extension FaultSpecification {
  static var schema: JSONValue {
    let one = JSONValue.named(
      FaultCatalogue.all.map { ($0.name, $0.summary, $0.parameters) } + [("none", "is honest", [])],
      separator: ":| \\+ ")
    return .either(one, .items(one))
  }

  /// A list if a function's path contains ` + `, which would separate faults.
  var yaml: String {
    let texts = parts.map(\.description)
    guard texts.contains(where: { $0.contains(" + ") }) else { return description.yamlScalar }
    return "[\(texts.map(\.yamlScalar).joined(separator: ", "))]"
  }
}

extension JSONValue {
  /// A name, a name with parameters after a colon, or a mapping from one name to its parameters.
  fileprivate static func named(
    _ things: [(name: String, summary: String, parameters: [Parameter])], separator: String,
    sole: (String) -> String? = { _ in nil }
  ) -> JSONValue {
    let names = things.map { "(\($0.name))" }.joined(separator: "|")
    let mappings = things.compactMap { name, summary, parameters -> JSONValue.Member? in
      if name == CustomFunction.prefix {
        return .init(name: name, value: .anyText.described("`FILE.py:NAME`: \(summary)"))
      }
      if parameters.isEmpty { return nil }
      let numbers = JSONValue.mapping(parameters.map { JSONValue.Member(name: $0.name, value: $0.schema) })
      let value: JSONValue = sole(name) == nil ? numbers : .either(numbers, .number(in: .finite))
      return .init(name: name, value: value.described(summary))
    }
    return .either(
      .choice(of: things.map(\.name)), ["type": "string", "pattern": .text("^(\(names))($|\(separator))")],
      JSONValue.mapping(mappings).adding(["minProperties": 1, "maxProperties": 1]))
  }
}

extension Parameter {
  fileprivate var schema: JSONValue {
    .number(in: NumberBounds(range)).described(explanation, defaultValue: defaultValue.map { .number($0) })
  }
}
