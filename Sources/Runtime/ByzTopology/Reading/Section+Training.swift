import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

struct TrainingValues {
  private(set) var parameters = TrainingParameters()
  let rule: any AggregationRule
  /// The fields, which errors cite.
  let section: Section<String>

  /// Nil, after an error, if the rule is unknown.
  ///
  /// - Parameter directory: the directory to which paths are relative.
  init?(_ field: Field, directory: String) {
    section = Section<String>(field, known: TrainingParameters.fields.map(\.key) + ["aggregation"])
    TrainingParameters.fields.read(section, into: &parameters)
    guard let rule = section["aggregation"].aggregationRule(in: directory) else { return nil }
    self.rule = rule
  }

  /// Reports a cooldown that is longer than the run. It would lower the learning rate of every step.
  func checkCooldown() {
    guard parameters.cooldownSteps > parameters.gradientCount else { return }
    section["cooldown_steps"].report(
      "must be at most the run's \(parameters.gradientCount) gradients (steps times local_steps), not "
        + "\(parameters.cooldownSteps); leave it out, or set it to null, to cool down for half of the run")
  }

  /// Reports a missing learning rate of Adam or Yogi. The defaults are for gradients, and would ruin the model.
  func checkAdaptiveRate() {
    guard let form = parameters.momentum?.form, form.isAdaptive, section["learning_rate"].value == nil else { return }
    section["learning_rate"].reportMissing("about how far \(form.rawValue) moves a parameter in a step, such as 0.01")
  }

  /// Reports the fields that would have to change what an app does in a round, or that only an app can have.
  func check(forFlowerApp isApp: Bool) {
    if !isApp, parameters.examplesPerRound != nil {
      section["examples_per_round"].report(
        "applies only to a Flower app; all other workers take training.local_steps steps, whatever their size")
    }
    guard isApp else { return }
    if parameters.localSteps > 1 {
      section["local_steps"].report("a step is one round of the Flower app; set its local epochs in model.run_config")
    }
    if parameters.privacy != nil {
      section["privacy"].report("a Flower app draws its own batches; let it use LocalDpMod or Opacus instead")
    }
  }
}

extension Field {
  /// Reads a rule: `mda`, `centered-clipping:radius=2`, or `{rule: trimmed-mean, before: [nnm, {clip: 2}]}`. Nil after
  /// an error.
  ///
  /// - Parameter directory: the directory to which the paths of Python files are relative.
  func aggregationRule(in directory: String) -> (any AggregationRule)? {
    guard value != nil else { return GuardedMinimumDiameterAveraging() }
    guard let specification = aggregationSpecification() else { return nil }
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
    let section = Section<String>(self, known: keys)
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
