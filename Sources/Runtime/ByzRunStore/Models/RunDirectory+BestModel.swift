import ByzMetrics
import ByzProtocol
import ByzText
import ByzTopology

/// What `byzsgd export --best` has found.
package struct BestModel {
  package let model: MedianModel
  /// Nil if no measured step has enough models. Then `model` is the last one.
  package let ranked: RankedStep?
  /// Why this may not be the best model of the run, in sentences.
  package let warnings: [String]
}

extension RunDirectory {
  /// The median model of the best step for which 2 f + 1 servers have a model, or else the last model.
  ///
  /// Byzantine servers can withhold their models, but not those of steps that 2 f + 1 honest servers have.
  ///
  /// - Throws: as `lastModel`, and if too few servers have measured the metric.
  package func bestModel(in topology: Topology) throws -> BestModel {
    let ranked = ranking(in: topology).steps
    let needed = topology.modelsNeeded
    // If a step was repeated, its checkpoint may not be the model that was ranked.
    let files = modelFiles([.best, .checkpoint], in: topology)
    var warnings = [topology.skippedEvaluations(among: ranked)].compactMap(\.self)
    var problems: [String] = []
    for candidate in ranked {
      guard let model = medianModel(of: candidate.step, files, in: topology, problems: &problems) else { continue }
      if candidate != ranked[0] {
        warnings.append(
          "step \(ranked[0].step) was better, with \(ranked[0].valueText), but fewer than \(needed) servers have its "
            + "model; with a higher checkpoint.keep_best, they keep more models")
      }
      if candidate.step == ranked.map(\.step).max(), let last = lastStep(of: files, in: topology), last > candidate.step
      {
        warnings.append(
          "the model of step \(last) was not measured, and is probably better than that of the last measured step; "
            + "export writes it without --best")
      }
      return BestModel(model: model, ranked: candidate, warnings: warnings + problems)
    }
    let metric = topology.training.bestBy.name
    let last = try lastModel(in: topology)
    guard !ranked.isEmpty else {
      throw RunDirectoryFailure(
        description:
          "--best: at no step have \(needed) servers measured '\(metric.sanitized)' (training.best_by) on test "
          + "data. Leave the option out for the last model, or add --node with a worker for the best model on its "
          + "validation data")
    }
    warnings.append(
      "this is the last model, not the best: at no step have \(needed) servers measured '\(metric)' (training.best_by)"
        + " and kept a model")
    return BestModel(model: last, ranked: nil, warnings: warnings + problems)
  }

  /// The newest step of which enough servers have a model.
  private func lastStep(of files: [Int: some Collection], in topology: Topology) -> Int? {
    files.filter { $0.value.count >= topology.modelsNeeded }.keys.max()
  }

  /// The step that `bestModel` takes if all files are intact, and whether any step has the metric.
  package func bestStep(in topology: Topology) -> (best: RankedStep?, isRanked: Bool) {
    let ranked = ranking(in: topology).steps
    let files = modelFiles([.checkpoint, .best], in: topology)
    let best = ranked.first { files[$0.step, default: []].count >= topology.modelsNeeded }
    // A run that stops between two evaluations has a newer model than the last measured one.
    let isOutdated = best?.step == ranked.map(\.step).max() && best?.step != lastStep(of: files, in: topology)
    return (isOutdated ? nil : best, !ranked.isEmpty)
  }
}

extension Topology {
  /// A warning if most of the steps that were due are not in `ranked`.
  fileprivate func skippedEvaluations(among ranked: [RankedStep]) -> String? {
    let due = Thinning.count(upTo: (ranked.map(\.step).max() ?? 0) / training.evaluateEvery)
    guard 2 * ranked.count < due else { return nil }
    return "only \(ranked.count) of \(due) steps were compared, since busy servers skip evaluations; with a higher "
      + "training.evaluate_every, they evaluate the same steps"
  }
}
