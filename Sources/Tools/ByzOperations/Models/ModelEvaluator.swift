import ByzModels
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSimulation
import ByzSystem
import ByzTopology

/// Measures a model on this host. The results have no noise, so it neither sends nor stores them.
package struct ModelEvaluator {
  let parameters: Vector
  let step: Int
  /// With a program that may run.
  let topology: Topology
  /// The absolute path of `--data`.
  let dataPath: String?
  /// The nodes whose data are meant; nil for the common test data, or the first worker's validation data.
  let ownNodes: [NodeID]?
  /// Where the workers have kept their local layers; nil to use none.
  let directory: RunDirectory?

  package init(
    parameters: Vector, step: Int, topology: Topology, dataPath: String?, ownNodes: [NodeID]?, directory: RunDirectory?
  ) {
    self.parameters = parameters
    self.step = step
    self.topology = topology
    self.dataPath = dataPath
    self.ownNodes = ownNodes
    self.directory = directory
  }

  private var workers: [NodeID] { ownNodes?.filter { $0.role == .worker } ?? [topology.quorums.workerIDs[0]] }

  /// The results on the first of `kinds` that gives any.
  package func measure(on kinds: [ModelMeasurement.DataKind]) throws -> [ModelMeasurement] {
    try require(dataPath == nil || !(topology.model is AnalyticProblem), "--data: this model needs no data")
    for kind in kinds {
      let results = try kind == .test ? test() : workers.compactMap(validate)
      if results.isEmpty { continue }
      try ProgramInputs.requireUse(of: dataPath, from: "--data", by: topology.model.python)
      return results
    }
    try require(
      !(topology.model is SwiftModel),
      kinds.contains(.test)
        ? "the model has no test examples, or they give no finite result"
        : "a Swift model has only test examples; leave out --validation")
    throw UsageFailure(
      description: "there are no \(kinds.map(\.rawValue).sorted().joined(separator: " or ")) data, or they give no "
        + "finite result. A program passes test= or validate= to byzsgd.train or byzsgd.join; a built-in data set has "
        + "data.validation")
  }

  /// Repeats the run's training with only the own workers, and validates that model on the same data.
  package func addingTrainingAlone(to measurements: [ModelMeasurement], _ display: Display) throws -> [ModelMeasurement]
  {
    try require(measurements.contains { $0.worker != nil }, "--compare-alone: none of your workers has validation data")
    let steps = topology.training.steps
    try requireSimulable(steps, of: "training.steps")
    // A new process has no optimizer and no local layers of an earlier measurement.
    topology.model.release()
    let interruption = Interruption()
    defer { interruption.cancel() }
    defer { display.finish() }
    let results = try TrainingAlone(topology, workers: workers).run { step in
      if interruption.isRaised { throw Failure(description: "training alone was interrupted") }
      let isMilestone = step.isMultiple(of: max(1, steps / 4))
      if isMilestone || step.isMultiple(of: max(1, steps / 1000)) {
        display.show(progress: "training alone: step \(step) of \(steps)", isMilestone: isMilestone)
      }
    }
    return measurements.map { measurement in
      var compared = measurement
      compared.alone = measurement.worker.flatMap { results[$0] }.map { Validation($0, step: steps) }
      return compared
    }
  }

  private func test() throws -> [ModelMeasurement] {
    let node = ownNodes?.first { $0.role == .server && topology.hasData($0) } ?? ownNodes?.first
    var run = WorkloadRun(
      seed: topology.seed, workers: topology.quorums.workers.indexLimit, batch: topology.training.batch,
      dataPath: dataPath ?? node.flatMap { topology.nodes[$0]?.dataPath })
    run.staysAtSite = true
    run.targetedPoison = topology.targetedPoison
    let evaluator = try checkingUsage { try topology.model(of: node).evaluator(in: run) }
    let result = try evaluator.evaluate(parameters)
    return result.isEmpty ? [] : [ModelMeasurement(Validation(result, step: step), on: .test)]
  }

  private func validate(at worker: NodeID) throws -> ModelMeasurement? {
    // The previous worker's process has its local layers.
    if worker != workers.first { topology.model.release() }
    var state: String?
    // A new directory would hide from a resumed worker that its local layers are lost.
    if topology.model.hasProcess, let directory, !topology.hasLocalLayers || directory.hasSavedState(of: worker) {
      try directory.makeDirectory(of: worker)
      state = try directory.makeProgramState(of: worker, isKept: true)
    }
    let source = try checkingUsage {
      try GradientPlan.source(of: worker, in: topology, keepingIn: state, staysAtSite: true)
    }
    do {
      guard let result = try source.finish(with: parameters) else {
        if ownNodes != nil { note("note: \(worker) has no validation data") }
        return nil
      }
      return ModelMeasurement(Validation(result, step: step), on: .validation, of: ownNodes == nil ? nil : worker)
    } catch  where topology.model.loop == .script {
      throw Failure(
        description: "\(error.inWords)\nA script validates at its first step. If you have no training data, let your "
          + "validation data stand in for them, or pass --test to use the script's test=")
    }
  }
}
