import ByzNumerics
import ByzProtocol
import ByzText
import ByzTopology

/// A model from the files of one node. Only that node's own site has a reason to trust it.
package struct OwnModel {
  package let parameters: Vector
  package let step: Int
  package let node: NodeID
  /// Its metric on the worker's validation data, if it was chosen by that.
  package var ranked: RankedStep?
  /// Why this may not be the wanted model, in sentences.
  package var warnings: [String] = []
}

extension RunDirectory {
  /// The final model of the first worker among `nodes` that has one, or else the newest other model of these nodes.
  /// It reads no file of other nodes.
  ///
  /// - Parameter wanted: the step of the model; nil for the newest.
  /// - Throws: if none of them has a model, or only an earlier one than a certificate or a damaged file shows.
  package func lastModel(of nodes: [NodeID], step wanted: Int? = nil, in topology: Topology) throws -> OwnModel {
    let last = topology.training.steps
    var problems: [String] = []
    for worker in nodes where worker.role == .worker && wanted ?? last == last {
      do {
        return OwnModel(parameters: try finalModel(of: worker, in: topology), step: last, node: worker)
      } catch {
        problems.append("\(error)")
      }
    }
    // A worker still has the final model of a run that was then made longer.
    let others = nodes.flatMap { node in
      steps(of: .result(of: node), node, in: topology).filter { $0 == wanted ?? $0 }.map { (node: node, step: $0) }
    }
    for (node, step) in others.sorted(by: { $0.step > $1.step }) where node.role == .server || step < last {
      let parameters: Vector
      do { parameters = try self.parameters(in: .result(of: node), of: node, step: step, in: topology) } catch {
        problems.append("\(error)")
        continue
      }
      let shown = wanted ?? (hasCertificate(in: topology) ? last : others.map(\.step).max() ?? step)
      if step < shown { throw Self.refusal(toFallFrom: shown, to: step, because: problems) }
      if step < last { problems.append("this is not the final model, but that of step \(step) of \(last)") }
      return OwnModel(parameters: parameters, step: step, node: node, warnings: problems)
    }
    if let wanted {
      throw RunDirectoryFailure(
        description: (problems + ["no usable model of step \(wanted) is at \(Self.list(nodes))"]).joined(
          separator: "\n"))
    }
    problems.append(
      "\(path) has no model of \(Self.list(nodes)). A worker gets one at the end of the run, and keeps it on its host. "
        + "So export it on that host, or after \(executableName) collect --kubernetes. "
        + "If the run is still going on, restart a stopped worker with \(executableName) node --resume. "
        + "If it has missed the end, ask the other sites for the archives that \(executableName) collect RUN --pack "
        + "FILE makes, combine them with \(executableName) collect, and export the result")
    throw RunDirectoryFailure(description: problems.joined(separator: "\n"))
  }

  /// - Throws: unless `nodes` have run here, have ended or only serve their result, and have no result
  ///   of another topology.
  package func checkEnded(_ nodes: [NodeID], in topology: Topology) throws {
    func failure(_ reason: String) -> RunDirectoryFailure {
      RunDirectoryFailure(description: "\(Self.shown(path)): \(reason)")
    }
    if nodes.allSatisfy({ names(of: $0).isEmpty }) {
      throw failure("no file of \(Self.list(nodes)) can be read here; name the run directory of these nodes")
    }
    if let node = nodes.first(where: { lock(of: $0).isHeld && readSummary(of: $0, in: topology)?.isServing != true }) {
      throw failure("\(node) still runs; wait until it has ended, or stop it if it has missed the end of the run")
    }
    if let node = nodes.first(where: { hasResultOfOtherTopology($0, than: topology) }) {
      throw failure(
        "\(node) has completed a run of another topology; pass --topology with a file that has what it ran, "
          + "including any values of --set")
    }
  }

  /// What `workers` have measured of `model` at the end of the run, without those that never validate.
  ///
  /// - Returns: nil if one of them has ended with another model, or has validated only an earlier one. That says
  ///   nothing about the final model: attackers can wait for the last steps.
  package func finalValidations(of model: Vector, by workers: [NodeID], in topology: Topology) -> [NodeID: Validation]?
  {
    let hash = topology.hash(ofModel: model)
    var results: [NodeID: Validation] = [:]
    for worker in workers {
      guard let own = try? finalModel(of: worker, in: topology), topology.hash(ofModel: own) == hash else { return nil }
      results[worker] = lastValidation(of: worker, in: topology)?.ofOwnData
    }
    return results.values.allSatisfy { $0.step == topology.training.steps } ? results : nil
  }

  /// The model that was best on the validation data of the one worker among `nodes` that has such data.
  ///
  /// - Throws: if there is no such worker, or more than one.
  package func bestModel(of nodes: [NodeID], in topology: Topology) throws -> OwnModel {
    func failure(_ reason: String) -> RunDirectoryFailure { RunDirectoryFailure(description: "--best: \(reason)") }
    let metric = topology.training.bestBy
    guard topology.training.privacy == nil else {
      throw failure("a private worker validates no model during the run, so it has no best one; leave the option out")
    }
    guard topology.settings.keptBestModels > 0 else {
      throw failure("checkpoint.keep_best is 0, so no best model was kept; leave the option out")
    }
    let choices = nodes.filter { $0.role == .worker }.compactMap { worker in
      validatedCosts(of: worker, in: topology).min { ($0.value, $1.key) < ($1.value, $0.key) }
        .map { (worker: worker, step: $0.key, cost: $0.value) }
    }
    guard let (worker, step, cost) = choices.first else {
      throw failure(
        "no worker among \(Self.list(nodes)) has measured '\(metric.name.sanitized)' (training.best_by) on validation "
          + "data; leave the option out for the last model")
    }
    guard choices.count == 1 else {
      throw failure("each of \(Self.list(choices.map(\.worker))) has its own best model; choose one with --node")
    }
    let parameters =
      try step == topology.training.steps
      ? finalModel(of: worker, in: topology) : parameters(in: .ownBest, of: worker, step: step, in: topology)
    let ranked = RankedStep(step: step, metric: metric.name, value: metric.isMaximized ? -cost : cost)
    let isComplete = lastValidation(of: worker, in: topology)?.step == topology.training.steps
    return OwnModel(
      parameters: parameters, step: step, node: worker, ranked: ranked,
      warnings: isComplete ? [] : ["\(worker) has not validated the final model, which may be better"])
  }

  /// `BestMetric.cost` by step, of the best model that `worker` has kept and of its final one.
  private func validatedCosts(of worker: NodeID, in topology: Topology) -> [Int: Double] {
    var costs = notedCosts(in: .ownBest, of: worker, in: topology)
    if let last = lastValidation(of: worker, in: topology), last.step == topology.training.steps {
      costs[last.step] = topology.training.bestBy.cost(accuracy: last.accuracy, loss: last.loss, metrics: last.metrics)
    }
    return costs
  }

  private static func list(_ nodes: [NodeID]) -> String { nodes.map(\.description).joined(separator: ", ") }
}
