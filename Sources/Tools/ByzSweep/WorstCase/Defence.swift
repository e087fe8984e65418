import ByzSchema
import ByzSystem
import ByzText

/// A rule with settings, whose worst case `byzsgd attack` compares with those of others.
package struct Defence: Hashable, Sendable {
  /// A value of `training.aggregation`; nil for that of the topology.
  let rule: String?
  /// Arguments of `--set`.
  let settings: [String]

  var assignments: [String] { (rule.map { ["training.aggregation=\($0)"] } ?? []) + settings }

  /// Other sections would change the model, the data or the attackers, whose results cannot be compared.
  private static let comparedSections = ["training.", "quorum."]
  private static let maxCount = 100

  /// Every rule with every combination of the fields' values.
  ///
  /// - Parameters:
  ///   - rules: values of `training.aggregation`; empty for the topology's rule.
  ///   - fields: the fields to compare, each with at least one value in YAML.
  /// - Throws: if a field cannot be compared or is repeated, or there are too many combinations.
  package static func all(of rules: [String], with fields: [(name: String, values: [String])]) throws -> [Defence] {
    let rules: [String?] = rules.isEmpty ? [nil] : rules
    var all = rules.map { Defence(rule: $0, settings: []) }
    for (name, values) in fields {
      func refusal(_ problem: String) -> Failure { Failure(description: "--settings \(name.shown()): \(problem)") }
      if name.hasPrefix("training.aggregation") { throw refusal("compare rules with --rules") }
      guard comparedSections.contains(where: name.hasPrefix) else {
        throw refusal(
          "only fields of training and quorum can be compared, such as training.gather_every; for others, use --set")
      }
      if fields.count(where: { $0.name == name }) > 1 { throw refusal("name the field once, with all its values") }
      all = all.flatMap { defence in
        values.map { Defence(rule: defence.rule, settings: defence.settings + ["\(name)=\($0)"]) }
      }
      if all.count > maxCount { throw refusal("there are more than \(maxCount) combinations; compare fewer") }
    }
    return all
  }
}
