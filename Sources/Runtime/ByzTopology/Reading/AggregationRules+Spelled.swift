import ByzAggregation
import ByzSchema
import Foundation

extension AggregationRules {
  /// Parses a rule in YAML, as in `training.aggregation`: `mda`, `{rule: krum, before: [nnm]}`.
  ///
  /// - Parameter option: the option that errors cite, such as `--rule`.
  /// - Throws: a `TopologyError` that lists the known rules.
  package static func rule(spelled text: String, by option: String) throws(TopologyError) -> any AggregationRule {
    let origin = Origin.option(option, text)
    let problems = Problems()
    let field = Field(
      origin: origin, value: try Tree.parse(text, origin: { _ in origin }), problems: problems,
      directory: FileManager.default.currentDirectoryPath)
    let rule = field.required("a rule, such as mda").aggregationRule()
    try problems.throwIfAny()
    guard let rule else { throw origin.error("no rule") }
    return rule
  }
}
