import ByzProtocol
import ByzSchema
import Foundation

/// What becomes of the learning rate and of the defaults when a run with this topology is resumed.
extension Topology {
  /// The assignments, as in `--set`, that continue the run unless the user chooses others. A field that has the default
  /// of the run's length follows another length, and any other keeps its value. So does the momentum, which the
  /// workers' checkpoints continue.
  package var continuedFields: [String] {
    let fitted = ProgramDefault.ofLength.filter { field in
      field != .momentumCoefficient && with { $0.leftToProgram.insert(field) }.with { $0.fitDefaultsToLength() } == self
    }
    let cooldown = training.cooldownSteps == defaultCooldownSteps ? "null" : "\(training.cooldownSteps)"
    return fitted.map { "\($0.rawValue)=null" } + ["training.cooldown_steps=\(cooldown)"]
  }

  /// The assignments for the fields that a user's topology omits if it continues this run, or is compared with it. They
  /// keep their values, whatever the defaults are by now, unless they follow from the run's length, its members or its
  /// program.
  package var keptFields: [String] {
    var lines = ["seed: \(seed)", "run_id: \(runID?.yamlScalar ?? "null")", "protocol: \(protocolKind)"]
    lines += Role.allCases.map { "\($0.rawValue)s.byzantine: \(quorums.group(of: $0).byzantine)" }
    lines += trainingLines.map { "training.\($0)" } + [FieldDeclaration.disclose].yaml(of: self)
    if format < Self.formatVersion { lines.append("format: \(max(format, EarlierReleases.unmarkedFormat))") }
    lines += ProtocolSettings.fields.yaml(of: settings).map { "quorum.\($0)" }
    lines += ProtocolSettings.checkpointFields.yaml(of: settings).map { "checkpoint.\($0)" }
    // An app gets a robust rule once a worker may be Byzantine.
    if !(model.hasOwnRounds && rule.isWeighted) { lines.append("training.aggregation: \(aggregation.yaml)") }
    let free = continuedFields.filter { $0.hasSuffix("=null") }.map { String($0.dropLast("null".count)) }
    let ofProgram = model.loop.mayEndEarly ? ["training.steps="] : []
    return lines.map { $0.replacing(": ", with: "=", maxReplacements: 1) }
      .filter { !(free + ofProgram).contains(where: $0.hasPrefix) }
  }

  /// The `keptFields` and the format that `other` needs to equal this topology.
  package func assignments(beyond other: Topology) -> [String] {
    let fields = keptFields.filter { !$0.hasPrefix("format=") && !other.keptFields.contains($0) }
    return fields + (format == other.format ? [] : ["format=\(format)"])
  }

  /// Says what the learning rate does if the run continues with `next`; nil if its schedule stays the same.
  ///
  /// - Parameter step: the number of steps that the run has completed; nil if that is unknown.
  package func scheduleChange(to next: Topology, after step: Int?) -> String? {
    let new = next.training
    guard new.gradientCount != training.gradientCount || new.cooldownSteps != training.cooldownSteps else { return nil }
    if model.hasOwnOptimizer {
      return "the program's own optimizer decides the learning rate; a schedule that depends on the number of steps "
        + "now spans \(new.steps) steps instead of \(training.steps)"
    }
    let cooldown =
      new.cooldownSteps == 0
      ? "has no cooldown"
      : "falls towards 0 from step \((new.gradientCount - new.cooldownSteps) / new.localSteps) to step \(new.steps)"
    let field = "(training.cooldown_steps: \(new.cooldownSteps))"
    guard let step, 1..<new.steps ~= step else { return "the learning rate now \(cooldown) \(field)" }
    return "the learning rate was \(training.rateText(at: step - 1)) before step \(step); it continues with "
      + "\(new.rateText(at: step)), and \(cooldown) \(field)"
  }
}

extension TrainingParameters {
  fileprivate func rateText(at step: Int) -> String { String(format: "%.3g", rate(at: step) / Double(localSteps)) }
}
